import { FlotillaError, type Logger, messageOf } from '../../base/index.js';
import { addonPlatform, loadAddon } from './addon.js';
import { loadMatrixai } from './matrixai.js';
import type { Engine, EngineName } from './native.js';

const loading = new Map<EngineName | 'auto', Promise<Engine>>();

/**
 * Loads a QUIC engine, once per thread. `auto` prefers the addon, and warns if its binary exists but does not load.
 *
 * @throws FlotillaError `NATIVE_UNAVAILABLE`, with one line that gives the cause and the remedy
 */
export function loadEngine(choice: EngineName | 'auto' = 'auto', logger?: Logger): Promise<Engine> {
  const engine = loading.get(choice) ?? load(choice, logger);
  loading.set(choice, engine);
  return engine;
}

async function load(choice: EngineName | 'auto', logger: Logger | undefined): Promise<Engine> {
  const errors: unknown[] = [];
  try {
    const addon = choice === 'matrixai' ? undefined : loadAddon();
    if (addon !== undefined) return addon;
  } catch (error) {
    errors.push(error);
  }
  const isAddonMissing = choice !== 'matrixai' && errors.length === 0;
  try {
    if (choice !== 'addon') {
      const engine = await loadMatrixai();
      if (errors.length > 0) logger?.warn({ cause: messageOf(errors[0]), remedy: BUILD }, 'QUIC uses @matrixai/quic');
      return engine;
    }
  } catch (error) {
    errors.push(error);
  }
  const causes = errors.map(messageOf);
  if (isAddonMissing) causes.unshift(`the addon is not built for ${addonPlatform()}`);
  const remedy = choice === 'matrixai' ? 'set transport.engine to "auto" and use the addon' : BUILD;
  const message = areAddonsDisabled() ? DISABLED : `${causes.join('; ')}; for QUIC, ${remedy}`;
  throw new FlotillaError('NATIVE_UNAVAILABLE', `no QUIC engine loads: ${message}`, { cause: errors.at(-1) });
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

const BUILD = 'build the addon with `npm run build:engine` in a checkout of Flotilla';
const DISABLED =
  'native addons are disabled; for QUIC, start Node.js without --no-addons, and with --allow-addons if it has --permission';
