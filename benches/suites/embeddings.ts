import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { BenchOptions } from '../harness/arguments.js';
import { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { installEmbeddings } from '../systems/embeddings/install.js';

/** Measures the handler of `examples/embeddings` with and without batching, alongside the model without Flotilla. */
export const embeddingsSuite: Suite = {
  cases: ['1-caller', '64-callers'],
  systems: ['batched', 'unbatched', 'bare-model'],
  goals: [
    {
      case: '64-callers',
      system: 'batched',
      metric: 'callsPerSecond',
      against: { system: 'unbatched' },
      atLeast: 1.15,
    },
  ],
  describe: ({ rounds, seconds }) =>
    `all-MiniLM-L6-v2 (fp32) in one child process, queries of 4 to 7 words, batches of up to 32 or of 1; ${rounds} rounds of ${seconds} s`,
  run: async (options, progress) => {
    const folder = await mkdtemp(join(tmpdir(), 'flotilla-bench-'));
    const children = new Map<string, Child>();
    try {
      installEmbeddings(folder);
      for (const system of selected(embeddingsSuite.systems, options.systems)) {
        progress.show(`starting ${system}`);
        const child = new Child(system, '../systems/embeddings/embeddings-process.js', import.meta.url);
        children.set(system, child);
        await child.request('start', { system, folder });
      }
      const rows: Row[] = [];
      for (const name of selected(embeddingsSuite.cases, options.cases))
        rows.push(...(await runCase(name, children, options, progress)));
      return rows;
    } finally {
      for (const child of children.values()) await child.stop();
      await rm(folder, { recursive: true });
    }
  },
};

async function runCase(
  name: string,
  children: ReadonlyMap<string, Child>,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const load = {
    concurrency: Number.parseInt(name, 10),
    warmupMs: 1_000,
    measureMs: 1_000 * Math.max(1, options.seconds),
  };
  const systems = Array.from(children, ([system, child]) => ({ system, child, rounds: [] as Figure[][] }));
  const measured = systems.map(({ rounds }) => rounds);
  for (let round = 1; needsRound(round, options, measured); round += 1) {
    for (const { system, child, rounds } of systems) {
      progress.show(`${name}: ${system}, round ${round} of ${options.rounds}`);
      rounds.push(await child.request('measure', load));
    }
  }
  return systems.flatMap(({ system, rounds }) => medianRows({ suite: 'embeddings', case: name, system }, rounds));
}
