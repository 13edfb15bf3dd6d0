import { LIMITS } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, median, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import type { LinkPath } from '../systems/snapshot/link.js';
import { openTestbed, storesOf } from '../systems/snapshot/testbed.js';
import type { Member, Outcome, RepeatJob } from '../systems/snapshot/types.js';
import type { TlsMaterial } from '../systems/types.js';

const PATHS: Readonly<Record<string, LinkPath>> = {
  '4M': { bitsPerSecond: 4e6, queueMs: 100, delayMs: 25, lossRate: 0 },
  '10M': { bitsPerSecond: 10e6, queueMs: 100, delayMs: 25, lossRate: 0 },
  '50M-loss': { bitsPerSecond: 50e6, queueMs: 100, delayMs: 25, lossRate: 0.03 },
};

/** The large value is within etcd's default limit of 1.5 MiB. */
const JOBS = [
  { operation: 'write', valueBytes: 100, intervalMs: 50 },
  { operation: 'renew', valueBytes: 0, intervalMs: 20 },
  { operation: 'writeLarge', valueBytes: 1_000_000, intervalMs: 1_000 },
] as const;
const TIMEOUT_MS = 30_000;

/**
 * Measures small writes and lease renewals while another client writes large values. The three clients are processes on the
 * leader's side of the link, and both followers are behind it. A failed call counts with the time until its error.
 *
 * A renewal crosses the link in neither Flotilla nor etcd, so it shows the cost of a single local call. The link, its
 * prerequisites and the congestion control of TCP are as in the `snapshot` suite.
 */
export const linksSuite: Suite = {
  cases: Object.keys(PATHS),
  systems: ['addon', 'matrixai', 'tcp', 'etcd'],
  onRequest: ['flotilla', 'tcp-cubic', 'etcd-cubic'],
  defaults: { seconds: 20, warmupSeconds: 8, rounds: 3 },
  goals: ['addon', 'matrixai'].flatMap((system) =>
    Object.keys(PATHS).flatMap((name) => [
      { case: name, metric: 'failed', system, atMost: 0 },
      { case: name, metric: 'writeP99Ms', system, against: { system: 'etcd' }, atMost: 1 },
      { case: name, metric: 'renewP99Ms', system, against: { system: 'etcd' }, atMost: 1 },
    ]),
  ),
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s with new processes, systems interleaved, median of rounds, but failures are ` +
    'totals; 50 ms round trip; a queue of 100 ms; loss: 3 % in each direction; a value of 1 MB, 1 s after the previous one',
  datagrams: ({ datagramBytes }) => `at most ${datagramBytes ?? LIMITS.datagramBytesWan} bytes; MTU 1500`,
  run: runLinks,
};

async function runLinks(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const { clusters, issuer } = await openTestbed();
  const stores = await storesOf(linksSuite, options);
  const certificates = await Promise.all(JOBS.map(async (_, at) => (await issuer.issue('client', `c${at}`)).tls));
  const rows: Row[] = [];
  for (const name of selected(linksSuite.cases, options.cases)) {
    const results = [...stores].map(([system, store]) => ({ system, store, rounds: [] as Outcome[][][] }));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const { system, store, rounds } of results) {
        const run = `${name} ${system} round ${round}/${options.rounds}`;
        progress.show(run);
        const job = {
          store,
          path: PATHS[name] as LinkPath,
          tcpAlgorithm: system.endsWith('-cubic') ? 'cubic' : undefined,
        };
        const outcomes = await clusters.withFarFollowers(job, (leader) =>
          measureClients(leader, certificates, options),
        );
        rounds.push(outcomes);
        progress.clear();
        const figures = figuresOf(outcomes).map(({ metric, value }) => `${metric} ${formatValue(value)}`);
        process.stdout.write(`${run}: ${figures.join(', ')}\n`);
      }
    }
    for (const { system, rounds } of results) {
      const where = { suite: 'links', case: name, system };
      const failed = rounds.flat(2).filter(({ hasFailed }) => hasFailed).length;
      rows.push(...medianRows(where, rounds.map(figuresOf)), { ...where, metric: 'failed', value: failed, unit: '' });
    }
  }
  process.stdout.write('\n');
  return rows;
}

/** Returns the outcomes of each of {@link JOBS}. */
async function measureClients(
  leader: Member,
  certificates: readonly TlsMaterial[],
  { seconds, warmupSeconds }: BenchOptions,
): Promise<Outcome[][]> {
  const clients = await Promise.all(certificates.map((tls) => leader.startClient(tls)));
  const repeatAll = (durationMs: number): Promise<Outcome[][]> =>
    Promise.all(
      JOBS.map((job, at) =>
        (clients[at] as Child).request<Outcome[]>('repeat', {
          ...job,
          durationMs,
          timeoutMs: TIMEOUT_MS,
        } satisfies RepeatJob),
      ),
    );
  try {
    const { term } = await leader.state();
    await repeatAll(warmupSeconds * 1_000);
    const outcomes = await repeatAll(seconds * 1_000);
    const after = await leader.state();
    if (!after.isLeader || after.term !== term) process.stdout.write('the leader has changed during this round\n');
    return outcomes;
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
  }
}

function figuresOf([writes = [], renewals = [], large = []]: readonly Outcome[][]): Figure[] {
  const percentiles = (name: string, outcomes: readonly Outcome[]): Figure[] => {
    const sorted = outcomes.map(({ latencyMs }) => latencyMs).sort((a, b) => a - b);
    return [50, 99].map((percent) => ({
      metric: `${name}P${percent}Ms`,
      value: sorted[Math.ceil((percent / 100) * sorted.length) - 1] as number,
      unit: 'ms',
    }));
  };
  const largeMs = median(large.map(({ latencyMs }) => latencyMs));
  return [
    ...percentiles('write', writes),
    ...percentiles('renew', renewals),
    { metric: 'largeMs', value: largeMs, unit: 'ms' },
  ];
}
