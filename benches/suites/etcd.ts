import { rm } from 'node:fs/promises';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { gatewaySystem } from '../systems/flotilla/raft-cluster.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';
import { etcdSystem } from '../systems/raft/etcd.js';
import { startTested, type TestedSystem } from '../systems/raft/tested-system.js';
import type { RaftJob } from '../systems/raft/types.js';

/**
 * Compares directors that serve etcd clients with etcd itself. Both have three members, and etcd's Go client connects to
 * the leader with mutual TLS. `memberCpuUsPerOp` is the CPU time that the three members together use for an operation.
 *
 * The suite needs Go and etcd. In `watches-1000`, one writer changes a key that has 1,000 watches, and each event
 * counts as an operation.
 */
export const etcdSuite: Suite = {
  cases: ['put-c1', 'put-c64', 'put-c512', 'linearizableRead-c256', 'serializableRead-c256', 'watches-1000'],
  systems: ['flotilla', 'etcd'],
  goals: [
    ...['put-c64', 'put-c512', 'linearizableRead-c256', 'serializableRead-c256', 'watches-1000'].map((name) => ({
      case: name,
      metric: 'opsPerS',
      system: 'flotilla',
      against: { system: 'etcd' },
      atLeast: 1,
    })),
  ],
  describe: (options) =>
    `${options.rounds} rounds of ${options.seconds} s after ${options.warmupSeconds} s of warm-up, systems in turn, ` +
    'median of rounds; 3 members, 3 client processes with the Go client of etcd, mutual TLS',
  datagrams: ({ datagramBytes }) =>
    `${datagramBytes === undefined ? 'those of loopback' : `at most ${datagramBytes} bytes`} between directors; the clients and etcd use TCP`,
  run: runEtcd,
};

const OPERATIONS: Readonly<Record<string, Omit<RaftJob, 'warmupMs' | 'measureMs'>>> = {
  'put-c1': { operation: 'write', concurrency: 1 },
  'put-c64': { operation: 'write', concurrency: 64 },
  'put-c512': { operation: 'write', concurrency: 512 },
  'linearizableRead-c256': { operation: 'linearizable', concurrency: 256 },
  'serializableRead-c256': { operation: 'eventual', concurrency: 256 },
  'watches-1000': { operation: 'watch', concurrency: 1_000, clients: 'one' },
};

async function runEtcd(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const dir = await makeDataDirectory();
  const tested = new Map<string, TestedSystem>();
  const rows: Row[] = [];
  const isWanted = (name: string): boolean =>
    options.systems.length === 0 ? name === 'flotilla' || !options.smoke : options.systems.includes(name);
  try {
    for (const [name, find] of Object.entries({ flotilla: gatewaySystem, etcd: etcdSystem })) {
      const started = isWanted(name) ? await startTested(name, find, dir, progress) : undefined;
      if (started !== undefined) tested.set(name, started);
    }
    for (const [name, system] of tested) {
      progress.show(`connecting and warming up the clients of ${name}`);
      await system.connect();
      await system.settle(options.smoke ? 200 : SETTLE_MS);
    }
    for (const name of selected(etcdSuite.cases, options.cases)) {
      const rounds = new Map<string, Figure[][]>([...tested.keys()].map((system) => [system, []]));
      for (let round = 1; needsRound(round, options, rounds.values()); round += 1) {
        for (const [system, instance] of tested) {
          const figures = await measure(name, instance, options);
          rounds.get(system)?.push(figures);
          progress.show(`${name} ${system} round ${round}/${options.rounds}: ${formatValue(figures[0]?.value)} ops/s`);
        }
      }
      for (const [system, figures] of rounds) rows.push(...medianRows({ suite: 'etcd', case: name, system }, figures));
    }
  } finally {
    await Promise.all([...tested.values()].map((system) => system.stop()));
    await rm(dir, { recursive: true, force: true });
  }
  return rows;
}

async function measure(name: string, system: TestedSystem, options: BenchOptions): Promise<Figure[]> {
  const [warmupMs, measureMs] = [options.warmupSeconds * 1_000, options.seconds * 1_000];
  const job = OPERATIONS[name];
  if (job === undefined) throw new Error(`unknown case ${name}`);
  const figures = await system.measure({ ...job, warmupMs, measureMs });
  if (job.operation !== 'watch') return figures;
  // Each write is an event for every watch.
  return [{ metric: 'opsPerS', value: (figures[0]?.value ?? 0) * job.concurrency, unit: 'events/s' }];
}

const SETTLE_MS = 8_000;
