/**
 * `npm run sim -- [groups|clusters|disasters|actors|partitions|families|tenants|programs|outages|recovery] [--seeds N] [--first SEED]`
 * simulates Raft groups, whole clusters, restores and other disasters, actors, partitions, families of jobs, tenants in an overload or
 * generated programs, one per seed, and stops at the first that violates a guarantee. Without a kind it simulates all eight.
 *
 * The same seed always gives the same run. `clusters`, `disasters` and `programs` have more options: `--log` prints
 * what the nodes log, and `--all` continues after failures, which it prints. `clusters --faults 0,3` injects only these
 * faults of a seed, and `programs --episodes drain,pause` or `disasters --episodes restore,cut` plays only these episodes.
 * `outages` injects each kind of fault in isolation, `--seeds` times, and prints what users notice. `recovery` overloads clusters
 * that have a CPU quota, and prints how each recovers. It accepts `--log` and `--all`, and `--with trigger=pause,workers=12`
 * overrides what the seeds choose.
 *
 * Exit code 0: all guarantees held, 1: one was violated, 2: usage.
 */
import { parseArgs } from 'node:util';
import { runDisasters } from './disasters/command.js';
import { simulatePrograms } from './programs/command.js';
import { Progress } from './progress.js';
import { addCounts, NO_COUNTS, type SimCounts } from './raft/sim-counts.js';
import { simulate } from './raft/simulate.js';
import { simulateRecoveries } from './recovery/command.js';
import { simulateSeeds } from './seeds-command.js';
import { printOutages, simulateClusters } from './whole/command.js';

const KINDS = [
  'both',
  'groups',
  'clusters',
  'disasters',
  'actors',
  'partitions',
  'families',
  'tenants',
  'programs',
  'outages',
  'recovery',
];
const OUTAGES_DEFAULT = '20';
const RECOVERIES_DEFAULT = '20';
const GROUPS_DEFAULT = '1000';
const CLUSTERS_DEFAULT = '100';

async function main(): Promise<number> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      seeds: { type: 'string' },
      first: { type: 'string', default: '1' },
      faults: { type: 'string' },
      episodes: { type: 'string' },
      with: { type: 'string' },
      log: { type: 'boolean', default: false },
      all: { type: 'boolean', default: false },
    },
  });
  const [kind = 'both'] = positionals;
  if (!KINDS.includes(kind))
    throw new Error(
      `${JSON.stringify(kind)} cannot be simulated; choose groups, clusters, disasters, actors, partitions, families, tenants, programs, outages or recovery`,
    );
  const first = wholeNumber('--first', values.first);
  const faults = values.faults
    ?.split(',')
    .filter((text) => text !== '')
    .map(Number);
  const { log, all } = values;
  if (kind !== 'clusters' && faults !== undefined) throw new Error('--faults is for clusters');
  const episodes = values.episodes?.split(',');
  const hasEpisodes = kind === 'programs' || kind === 'disasters';
  if (!hasEpisodes && episodes !== undefined) throw new Error('--episodes is for programs and disasters');
  if (kind === 'recovery') {
    const seeds = wholeNumber('--seeds', values.seeds ?? RECOVERIES_DEFAULT);
    return await simulateRecoveries({ seeds, first, log, all, overrides: values.with });
  }
  if (values.with !== undefined) throw new Error('--with is for recovery');
  if (kind !== 'clusters' && !hasEpisodes && (log || all))
    throw new Error('--log and --all are for clusters, disasters, programs and recovery');
  if (kind === 'outages') return await printOutages(wholeNumber('--seeds', values.seeds ?? OUTAGES_DEFAULT));
  if (kind === 'programs' || kind === 'both') {
    const seeds = wholeNumber('--seeds', values.seeds ?? CLUSTERS_DEFAULT);
    const code = await simulatePrograms({ seeds, first, log, all, episodes });
    if (code !== 0 || kind === 'programs') return code;
  }
  if (kind === 'disasters' || kind === 'both') {
    const seeds = wholeNumber('--seeds', values.seeds ?? CLUSTERS_DEFAULT);
    const code = await runDisasters({ seeds, first, log, all, episodes });
    if (code !== 0 || kind === 'disasters') return code;
  }
  for (const each of ['actors', 'partitions', 'families', 'tenants'] as const) {
    if (kind !== each && kind !== 'both') continue;
    const code = await simulateSeeds(each, wholeNumber('--seeds', values.seeds ?? CLUSTERS_DEFAULT), first);
    if (code !== 0 || kind === each) return code;
  }
  if (kind !== 'clusters') {
    const code = await simulateGroups(wholeNumber('--seeds', values.seeds ?? GROUPS_DEFAULT), first);
    if (code !== 0 || kind === 'groups') return code;
  }
  const seeds = wholeNumber('--seeds', values.seeds ?? CLUSTERS_DEFAULT);
  return await simulateClusters({ seeds, first, faults, log, all });
}

async function simulateGroups(seeds: number, first: number): Promise<number> {
  const total: SimCounts = { ...NO_COUNTS };
  const progress = new Progress(seeds);
  for (let seed = first; seed < first + seeds; seed += 1) {
    try {
      addCounts(total, await simulate({ seed }));
    } catch (error) {
      progress.end();
      process.stderr.write(`sim: seed ${seed} failed: ${error instanceof Error ? error.stack : String(error)}\n`);
      process.stderr.write(`sim: run it again with: npm run sim -- groups --seeds 1 --first ${seed}\n`);
      return 1;
    }
    progress.show(seed - first + 1);
  }
  progress.end();
  process.stdout.write(`sim: ok, ${seeds} groups from seed ${first} on in ${progress.seconds.toFixed(1)} s\n`);
  process.stdout.write(`sim: ${describe(total)}\n`);
  return 0;
}

function describe(total: SimCounts): string {
  return Object.entries(total)
    .map(([what, count]) => `${what} ${count}`)
    .join(', ');
}

function wholeNumber(flag: string, text: string): number {
  const value = Number(text);
  if (Number.isSafeInteger(value) && value >= 1) return value;
  throw new Error(`${flag} is ${JSON.stringify(text)}; allowed: a whole number from 1 on`);
}

try {
  process.exitCode = await main();
} catch (error) {
  process.stderr.write(`sim: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 2;
}
