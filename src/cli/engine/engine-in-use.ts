import { messageOf } from '../../base/index.js';
import { parseTransportOptions } from '../../config/index.js';
import { type EngineName, loadAddon, loadEngine } from '../../transport/quic/index.js';

/** The QUIC engine that a node gets with this installation, user and environment. */
export interface EngineInUse {
  readonly engine: EngineName | 'none';
  /** The engine, with the path of the addon or the reason why the addon is not used. */
  readonly description: string;
  /** How to get the addon; missing if it is used, or if the options select something else. */
  readonly todo?: string;
}

/** @throws FlotillaError `OPTION_INVALID` */
export async function engineInUse(options?: Parameters<typeof parseTransportOptions>[0]): Promise<EngineInUse> {
  const { engine: choice, protocol } = parseTransportOptions(options);
  if (protocol === 'tcp') {
    return { engine: 'none', description: 'no QUIC engine, because transport.protocol or FLOTILLA_PROTOCOL is "tcp"' };
  }
  try {
    await loadEngine(choice);
  } catch (error) {
    return { engine: 'none', description: `no QUIC engine (${messageOf(error)})`, todo: BUILD };
  }
  if (choice === 'matrixai') {
    return { engine: choice, description: '@matrixai/quic, because transport.engine or FLOTILLA_ENGINE selects it' };
  }
  const { file, problems } = loadAddon();
  if (file !== undefined) return { engine: 'addon', description: `the addon ${file}` };
  const why = problems.join('; ') || 'the addon is not built';
  return { engine: 'matrixai', description: `@matrixai/quic, because ${why}`, todo: BUILD };
}

const BUILD =
  'run `flotilla engine build`: the addon uses less CPU time and lacks the known vulnerabilities of @matrixai/quic';
