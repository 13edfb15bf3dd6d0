import type { BenchOptions } from '../harness/arguments.js';
import type { Child } from '../harness/child.js';
import { figuresOf, type LoadResult } from '../harness/load.js';
import { rotated } from '../harness/rotation.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { ActorCluster } from '../systems/actors/cluster.js';

const PARTITION_CASES: Readonly<Record<string, { sizeBytes: number; concurrency: number }>> = {
  'partition-100B': { sizeBytes: 100, concurrency: 256 },
  'partition-100KB': { sizeBytes: 100_000, concurrency: 64 },
};

/**
 * Measures actors with their default lease. `plain` is an ordinary method on the same worker that gets the same message, a key and
 * a number; `bare` gets only the number. `saving` is an actor's method that saves in each call. `map` changes one of 20,000
 * entries of a `Map`. `read1k` and `read100k` read a state of 1 or 100 kB, `save1k` and `save100k` change and save it, and `readOnly`
 * reads the larger one in a `readOnly` method.
 *
 * The `partition` cases echo bytes. `flotilla` calls one of 12 partitions, and selects it by its key for each call, as a handler
 * does. `plain` is the same method in an ordinary service on the same worker.
 */
export const actorsSuite: Suite = {
  cases: ['calls', ...Object.keys(PARTITION_CASES), 'idle', 'kill'],
  systems: ['flotilla', 'plain', 'bare', 'saving', 'map', 'read1k', 'save1k', 'read100k', 'save100k', 'readOnly'],
  goals: [
    { case: 'calls', system: 'flotilla', metric: 'rps', against: { system: 'plain' }, atLeast: 0.7 },
    { case: 'partition-100B', system: 'flotilla', metric: 'rps', against: { system: 'plain' }, atLeast: 0.9 },
    { case: 'partition-100KB', system: 'flotilla', metric: 'rps', against: { system: 'plain' }, atLeast: 0.9 },
    { case: 'idle', system: 'flotilla', metric: 'bytesPerActor', atMost: 1_000 },
    { case: 'kill', system: 'flotilla', metric: 'answerMs', atMost: 6_000 },
  ],
  describe: ({ rounds, seconds }) =>
    `calls: 256 concurrent calls to 1,000 actors, or to 1 with a larger state (4 calls if they are slow), on 1 worker, ${rounds} rounds of ${seconds} s; partition: 256 concurrent echoes of 100 B, or 64 of 100 KB, to 12 partitions; idle: 100,000 actors; kill: a call made at the SIGKILL of the owner, lease 5 s; 1 director in memory`,
  run: async (options, progress) => {
    const cluster = new ActorCluster();
    const rows: Row[] = [];
    try {
      await cluster.start();
      for (const name of selected(actorsSuite.cases, options.cases)) {
        progress.show(name);
        if (name === 'calls') rows.push(...(await measureCalls(cluster, options)));
        else if (name in PARTITION_CASES) rows.push(...(await measurePartitions(cluster, name, options)));
        else {
          const figure = await (name === 'idle' ? measureIdle : measureKill)(cluster, options);
          rows.push({ suite: 'actors', case: name, system: 'flotilla', ...figure });
        }
      }
    } finally {
      await cluster.stop();
    }
    return rows;
  },
};

/** One actor runs these calls one at a time, so a long backlog would outlast the measurement. */
const SLOW_SINGLE_ACTORS = ['map', 'save1k', 'read100k', 'save100k'];

async function measureCalls(cluster: ActorCluster, options: BenchOptions): Promise<Row[]> {
  await cluster.client.request('activate', { prefix: 'active', count: 1_000 });
  const loads = selected(actorsSuite.systems, options.systems).map((system) => ({
    system,
    concurrency: SLOW_SINGLE_ACTORS.includes(system) ? 4 : 256,
  }));
  return await compare(cluster, { name: 'calls', request: 'load', loads }, options);
}

function measurePartitions(cluster: ActorCluster, name: string, options: BenchOptions): Promise<Row[]> {
  const loads = selected(['flotilla', 'plain'], options.systems).map((system) => ({
    system,
    ...PARTITION_CASES[name],
  }));
  return compare(cluster, { name, request: 'echo', loads }, options);
}

interface Comparison {
  /** The name of the case. */
  readonly name: string;
  /** The request that makes the client process run one of the `loads`. */
  readonly request: string;
  readonly loads: readonly { readonly system: string }[];
}

/** Measures each load once per round. */
async function compare(
  { client, worker }: ActorCluster,
  { name, request, loads }: Comparison,
  options: BenchOptions,
): Promise<Row[]> {
  const systems = loads.map((load) => ({ load, rounds: [] as Figure[][] }));
  const times = { warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
  const measured = systems.map(({ rounds }) => rounds);
  for (let round = 1; needsRound(round, options, measured); round += 1) {
    for (const { load, rounds } of rotated(systems, round)) {
      let before = Promise.resolve(0);
      const result = await client.request<LoadResult>(request, { ...load, ...times }, () => {
        before = worker.request<number>('cpuUs');
      });
      rounds.push(figuresOf(result, (await worker.request<number>('cpuUs')) - (await before), 'calls/s'));
    }
  }
  return systems.flatMap(({ load: { system }, rounds }) => medianRows({ suite: 'actors', case: name, system }, rounds));
}

/** The state is a small integer, which takes no memory. The keys are included. */
async function measureIdle({ client, worker }: ActorCluster, { smoke }: BenchOptions): Promise<Figure> {
  const count = smoke ? 1_000 : 100_000;
  const before = await worker.request<number>('usedBytes');
  await client.request('activate', { prefix: 'idle', count });
  return { metric: 'bytesPerActor', value: ((await worker.request<number>('usedBytes')) - before) / count, unit: 'B' };
}

async function measureKill(cluster: ActorCluster): Promise<Figure> {
  await cluster.addWorker('w2');
  const pid = await cluster.client.request<number>('owner');
  const startMs = performance.now();
  const owner = cluster.children.find((child) => child.pid === pid) as Child;
  owner.kill();
  // This fails when the process has ended.
  await owner.request('cpuUs').catch(() => undefined);
  await cluster.client.request('owner');
  return { metric: 'answerMs', value: performance.now() - startMs, unit: 'ms' };
}
