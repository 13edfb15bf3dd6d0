import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describeThrown } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { addLocation, importModule } from '../../worker/index.js';
import { CommandFailure } from '../failure.js';

/** One iteration of a load test. It fails if it throws. */
export type LoadScript = (
  client: ClusterClient,
  context: {
    /** Counts from 0, including the warm-up. */
    readonly iteration: number;
    /** From `--input`, or the next line of `--input-file`. */
    readonly input: unknown;
    /** Aborted when the load ends. */
    readonly signal: AbortSignal;
  },
) => unknown;

/**
 * Loads the module of `--script`. Its function is the default export, or the only exported function.
 *
 * @throws CommandFailure when the module cannot be loaded or has no such function
 */
export async function loadScript(file: string): Promise<LoadScript> {
  const exports = await importModule(pathToFileURL(resolve(file)).href).catch((error: unknown) => {
    addLocation(error);
    throw new CommandFailure(`--script ${file} cannot be loaded: ${describeThrown(error)}`);
  });
  // These have a meaning in k6.
  const ignored = ['options', 'setup', 'teardown'].find((name) => name in exports);
  if (ignored !== undefined) {
    throw new CommandFailure(
      `--script ${file} exports ${ignored}, which would have no effect: set the load and thresholds with flags, and prepare data at the top level of the module or before the test`,
    );
  }
  const functions = new Set(Object.values(exports).filter((value) => typeof value === 'function'));
  const script = typeof exports.default === 'function' ? exports.default : functions.size === 1 && [...functions][0];
  if (typeof script === 'function' && !script.constructor.name.includes('Generator')) return script as LoadScript;
  throw new CommandFailure(
    `--script ${file} must export the function of one iteration, as in \`export default async function (client) { ... }\``,
  );
}
