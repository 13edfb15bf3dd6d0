/** The module of `flotilla worker --setup`. Runners load it too, because each thread needs its own tracer provider. */
import { isRecord } from '../../base/index.js';
import { importModule } from './import-module.js';
import { onRunnerExit } from './teardown.js';

/** Returns the named exports and the fields of a default export, which is how `module.exports` appears. */
export async function importSetup(url: string): Promise<Readonly<Record<string, unknown>>> {
  const exports = await importModule(url);
  return isRecord(exports.default) ? { ...exports.default, ...exports } : exports;
}

/** Makes the runners of this process load the module before their handlers. */
export function shareSetupWithRunners(url: string): void {
  process.env[SETUP_VARIABLE] = url;
}

/** Loads the worker's setup module, if it has one. Its teardown runs after those of the handlers. */
export async function setUpRunner(): Promise<void> {
  const url = process.env[SETUP_VARIABLE];
  if (url === undefined) return;
  const { teardown } = await importSetup(url);
  if (typeof teardown === 'function') onRunnerExit(() => teardown());
}

const SETUP_VARIABLE = 'FLOTILLA_RUNNER_SETUP';
