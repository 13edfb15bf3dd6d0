import { FlotillaError, type Logger, messageOf } from '../../base/index.js';
import { loadAddon } from './addon.js';
import { addonPlatform } from './addon-files.js';
import { loadMatrixai } from './matrixai.js';
import type { Engine, EngineName } from './native.js';

const loading = new Map<EngineName | 'auto', Promise<Engine>>();

/**
 * Loads a QUIC engine, once per thread. `auto` prefers the addon, and warns if one was built but cannot be used.
 *
 * @throws FlotillaError `NATIVE_UNAVAILABLE`, with one line that gives the cause and the remedy
 */
export function loadEngine(choice: EngineName | 'auto' = 'auto', logger?: Logger): Promise<Engine> {
  return loading.getOrInsertComputed(choice, () => load(choice, logger));
}

async function load(choice: EngineName | 'auto', logger: Logger | undefined): Promise<Engine> {
  const addon = choice === 'matrixai' ? undefined : loadAddon();
  if (addon?.engine !== undefined) return addon.engine;
  const causes = [...(addon?.problems ?? [])];
  let cause: unknown;
  try {
    if (choice !== 'addon') {
      const engine = await loadMatrixai();
      if (causes.length > 0) logger?.warn({ cause: causes.join('; '), remedy: BUILD }, 'QUIC uses @matrixai/quic');
      return engine;
    }
  } catch (error) {
    cause = error;
  }
  if (addon?.problems.length === 0) causes.push(`the addon is not built for ${addonPlatform()}`);
  if (cause !== undefined) causes.push(messageOf(cause));
  const remedy = choice === 'matrixai' ? 'set transport.engine to "auto" and use the addon' : BUILD;
  const message = areAddonsDisabled() ? DISABLED : `${causes.join('; ')}; for QUIC, ${remedy}`;
  throw new FlotillaError('NATIVE_UNAVAILABLE', `no QUIC engine loads: ${message}`, { cause });
}

/** With `--no-addons` or the permission model, `dlopen` fails before it checks its arguments. */
function areAddonsDisabled(): boolean {
  try {
    (process.dlopen as () => void)();
    return false;
  } catch (error) {
    return (error as { code?: unknown }).code === 'ERR_DLOPEN_DISABLED';
  }
}

const BUILD = 'build the addon with `flotilla engine build`';
const DISABLED =
  'native addons are disabled; for QUIC, start Node.js without --no-addons, and with --allow-addons if it has --permission';
