import { Piscina } from 'piscina';
import { Cluster, implement, inProcesses, inThreads, silentLogger } from '../../src/index.js';
import { type CallContext, callOf, type Implementation, ServerCall, type UntypedHandler } from '../../src/rpc/index.js';
import { systemClock } from '../../src/system/index.js';
import { HandlerPools } from '../../src/worker/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { Task } from '../systems/echo-task.js';

/** Measures what a pool adds to a call: the round trip of an empty handler, without the network. */
export const runnersSuite: Suite = {
  cases: ['small', 'bytes'],
  systems: ['threads', 'processes', 'piscina', 'piscina-abortable'],
  plotted: ['callUs'],
  goals: ['threads', 'processes'].map((system) => ({
    case: 'small',
    metric: 'callUs',
    system,
    against: { system: 'piscina' },
    atMost: 1.5,
  })),
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s, pools interleaved; one runner, one call at a time, median round trip. piscina has its ` +
    'defaults; piscina-abortable gets a signal with each task and keeps its event loop running, like the pools of Flotilla',
  datagrams: () => 'none are measured, so --datagram has no effect',
  run: runRunners,
};

interface MeasuredPool {
  run(input: unknown): unknown;
  close(): Promise<void>;
}

const MODULE = new URL('../systems/echo-task.js', import.meta.url);
const INPUTS: Readonly<Record<string, unknown>> = {
  small: { id: 1, text: 'a short sentence' },
  bytes: Buffer.alloc(65_536),
};

async function runRunners(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const context = await realContext();
  const pools = new Map<string, MeasuredPool>();
  const rows: Row[] = [];
  try {
    for (const system of selected(runnersSuite.systems, options.systems))
      pools.set(system, await start(system, context));
    for (const name of selected(runnersSuite.cases, options.cases)) {
      const rounds = new Map<string, Figure[][]>([...pools.keys()].map((system) => [system, []]));
      for (let round = 0; needsRound(round, options, rounds.values()); round += 1) {
        for (const [system, pool] of pools) {
          const value = await medianUs(pool, INPUTS[name], (options.seconds * 1_000) / pools.size);
          // The first round warms up.
          if (round > 0) rounds.get(system)?.push([{ metric: 'callUs', value, unit: 'us' }]);
        }
        progress.show(`${name} round ${round}/${options.rounds}`);
      }
      for (const [system, figures] of rounds)
        rows.push(...medianRows({ suite: 'runners', case: name, system }, figures));
    }
  } finally {
    await Promise.all([...pools.values()].map((pool) => pool.close()));
  }
  return rows;
}

async function start(system: string, context: () => CallContext): Promise<MeasuredPool> {
  if (system.startsWith('piscina')) {
    const isBare = system === 'piscina';
    const atomics = isBare ? 'sync' : 'disabled';
    const piscina = new Piscina({ filename: MODULE.href, name: 'echo', minThreads: 1, maxThreads: 1, atomics });
    return {
      run: (input) => piscina.run(input, isBare ? undefined : { signal: new AbortController().signal }),
      close: () => piscina.destroy(),
    };
  }
  const pools = new HandlerPools({ clock: systemClock, logger: silentLogger });
  const declared =
    system === 'threads' ? inThreads(Task, MODULE, { threads: 1 }) : inProcesses(Task, MODULE, { processes: 1 });
  const [{ handlers }] = (await pools.start([declared])) as [Implementation];
  return { run: (input) => (handlers.echo as UntypedHandler)(input, context()), close: () => pools.close() };
}

/** Returns a factory of contexts like that of a real call, so that the pool pays for each member that it makes them create. */
async function realContext(): Promise<() => CallContext> {
  let seen: CallContext | undefined;
  const echo = (_: unknown, context: CallContext): void => {
    seen = context;
  };
  await using cluster = await Cluster.local({ workers: 1, services: [implement(Task, { echo })] });
  await (await cluster.client()).service(Task).echo(null);
  const { connectionCalls, served } = callOf(seen) as ServerCall;
  return () => new ServerCall(connectionCalls, served, 1, 'data', 30_000, undefined).context;
}

async function medianUs(pool: MeasuredPool, input: unknown, durationMs: number): Promise<number> {
  const timesMs: number[] = [];
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const startMs = performance.now();
    await pool.run(input);
    timesMs.push(performance.now() - startMs);
  }
  return 1_000 * (timesMs.sort((a, b) => a - b)[timesMs.length >> 1] ?? Number.NaN);
}
