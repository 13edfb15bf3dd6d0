import { messageOf } from '../../../src/base/index.js';
import { loadEngine } from '../../../src/transport/quic/index.js';
import type { BenchOptions, SuiteNames } from '../../harness/arguments.js';
import { selected } from '../../harness/suite.js';

/**
 * The systems of a run. Those that are named after a QUIC engine which does not load are skipped with a message.
 */
export async function runnableSystems(suite: SuiteNames, { systems: requested }: BenchOptions): Promise<string[]> {
  let systems =
    requested.length === 0 ? [...suite.systems] : selected([...(suite.onRequest ?? []), ...suite.systems], requested);
  for (const engine of ['addon', 'matrixai'] as const) {
    if (!systems.some((system) => system.startsWith(engine))) continue;
    await loadEngine(engine).catch((error: unknown) => {
      process.stdout.write(`skipped: ${engine}, because ${messageOf(error)}\n\n`);
      systems = systems.filter((system) => !system.startsWith(engine));
    });
  }
  return systems;
}
