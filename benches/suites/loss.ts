import { LIMITS } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Row, summaryOf } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import type { TransferJob } from '../systems/flotilla/transfer-process.js';
import { useTransport } from '../systems/flotilla/transport.js';
import { startLossyLink } from '../systems/lossy-link/lossy-link.js';

const ALGORITHMS = ['cubic', 'reno', 'bbr'] as const;

/**
 * Measures one transfer over a path with a round-trip time of 50 ms that loses packets at random: with each QUIC engine and each
 * congestion control algorithm, and with TCP and the kernel's Cubic. The cases are named after the percentage that is lost. A system
 * that names only an algorithm has the default engine.
 */
export const lossSuite: Suite = {
  cases: ['0', '1', '3'],
  systems: [...['addon', 'matrixai'].flatMap((engine) => ALGORITHMS.map((name) => `${engine}-${name}`)), 'tcp'],
  onRequest: ALGORITHMS,
  goals: [],
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s per case, systems interleaved, median of rounds; round trip ${2 * ONE_WAY_MS} ms, ` +
    'in a network namespace that loses IP packets',
  datagrams: (options) => `at most ${datagramBytesOf(options)} bytes`,
  run: runLoss,
};

async function runLoss(options: BenchOptions, progress: Progress): Promise<Row[]> {
  useTransport({ datagramBytesMax: datagramBytesOf(options) });
  const systems = await runnableSystems(lossSuite, options);
  const rows: Row[] = [];
  for (const name of selected(lossSuite.cases, options.cases))
    rows.push(...(await runCase(name, systems, options, progress)));
  return rows;
}

/** If the lossy link is unavailable, a proxy drops QUIC datagrams. */
async function runCase(
  name: string,
  systems: string[],
  { rounds, seconds }: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const path = { delayMs: ONE_WAY_MS, lossRate: Number(name) / 100 };
  const link = await startLossyLink(path);
  const hasLink = typeof link !== 'string';
  if (!hasLink) {
    progress.clear();
    process.stdout.write(
      `skipped: TCP, because there is no network namespace (${link}); QUIC goes through a UDP proxy\n\n`,
    );
  }
  const rates = new Map(
    systems.filter((system) => hasLink || system !== 'tcp').map((system) => [system, [] as number[]]),
  );
  const child = new Child(
    'transfer',
    '../systems/flotilla/transfer-process.js',
    import.meta.url,
    [],
    hasLink ? link.launcher : [],
  );
  try {
    for (let round = 1; round <= rounds; round += 1) {
      for (const [system, values] of rates) {
        const job: TransferJob = {
          transport: system.split('-')[0] ?? '',
          congestionControl: ALGORITHMS.find((algorithm) => system.endsWith(algorithm)) ?? 'cubic',
          seconds,
          proxied: hasLink ? undefined : { path, seed: round },
        };
        const rate = await child.request<number>('transfer', job);
        values.push(rate);
        progress.show(`${name} % lost, round ${round}/${rounds}: ${system} ${rate.toFixed(2)} MB/s`);
      }
    }
  } finally {
    await child.stop();
    if (hasLink) await link.stop();
  }
  const common = { suite: 'loss', case: name, metric: 'throughput', unit: 'MB/s' };
  return [...rates].map(([system, values]) => ({ ...common, system, ...summaryOf(values) }));
}

/** Real lossy paths do not carry loopback-sized datagrams, so the default is smaller. */
function datagramBytesOf({ datagramBytes }: BenchOptions): number {
  return datagramBytes ?? LIMITS.datagramBytesWan;
}

const ONE_WAY_MS = 25;
