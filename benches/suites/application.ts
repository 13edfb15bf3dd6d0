import { existsSync } from 'node:fs';
import { messageOf } from '../../src/base/index.js';
import { type BenchOptions, UsageError } from '../harness/arguments.js';
import { CertificateFiles } from '../harness/certificates.js';
import { natsServer } from '../harness/programs.js';
import type { Progress } from '../harness/progress.js';
import type { Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type ChartedFigure, type Suite, selected } from '../harness/suite.js';
import { Deployment } from '../systems/application/deployment.js';
import type { Load } from '../systems/application/node-process.js';
import { ORDER_ITEMS } from '../systems/application/order.js';
import { Rounds } from '../systems/application/rounds.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { baselineEntries, ownEntries } from '../systems/flotilla/entries.js';
import { TRANSPORTS, useTransport } from '../systems/flotilla/transport.js';

/** A case with its main metric. */
interface ApplicationCase extends ChartedFigure {
  /** Without it, the case measures a process that makes one call. */
  readonly load?: Load;
}

const CPU = { metric: 'cpuUsPerCall', unit: 'CPU time per call in µs', better: 'lower' } as const;
const LATENCY = { metric: 'p99Ms', unit: 'p99 latency in ms', better: 'lower' } as const;
const RATE = { metric: 'rps', unit: 'Calls per second', better: 'higher' } as const;
const RUN_TIME = { metric: 'wallMs', unit: 'Time from start to exit in ms', better: 'lower' } as const;

/** Heavy loads come last, because the long packets that they turn on would outlast them and favour a lighter case. */
const CASES: readonly ApplicationCase[] = [
  ...Object.entries(ORDER_ITEMS)
    .flatMap(([size, items]) => [
      { case: `${size}-c64`, title: `${size}, 64 callers`, load: { items, callers: 64 }, ...RATE },
      { case: `${size}-r1000`, title: `${size}, 1,000 calls/s`, load: { items, ratePerSecond: 1_000 }, ...CPU },
      { case: `${size}-r5000`, title: `${size}, 5,000 calls/s`, load: { items, ratePerSecond: 5_000 }, ...LATENCY },
    ])
    .sort((a, b) => itemsPerSecond(a.load) - itemsPerSecond(b.load)),
  { case: 'one-call', title: 'A process that makes one call', ...RUN_TIME },
];
const PEERS = ['grpc-js', 'connect', 'fastify', 'nats'];
const WORKERS = 3;
const DATAGRAM_BYTES = 1_350;
/** The warm-up ends with a light load, which outlasts any long packets that it has turned on. */
const LIGHT_LOAD_MS = 30_000;
const SETTLE_PASSES = 4;

/**
 * Measures Flotilla's package as an application uses it, alongside what a Node.js team would use instead. All systems
 * stay up for the whole run and alternate in short rounds, because the speed of a machine drifts within seconds.
 */
export const applicationSuite: Suite = {
  cases: CASES.map((each) => each.case),
  systems: ['matrixai', 'addon', ...PEERS],
  onRequest: ['tcp'],
  acceptsBaseline: true,
  collectAfterBytes: 0,
  defaults: { seconds: 0.25, warmupSeconds: 0.03, rounds: 12 },
  charts: CASES,
  goals: [
    ...['1KB-r1000', '2KB-r1000'].flatMap((name) =>
      PEERS.map((system) => ({ case: name, metric: CPU.metric, system: 'matrixai', against: { system }, atMost: 1 })),
    ),
    { case: 'one-call', metric: RUN_TIME.metric, system: 'matrixai', against: { system: 'nats' }, atMost: 1.2 },
  ],
  describe: ({ rounds, seconds, warmupSeconds, settleSeconds, baselineDir }) =>
    `one client, ${WORKERS} workers, mutual TLS 1.3; ${settleSeconds} s of load, then ${rounds} interleaved rounds of ` +
    `${seconds} s after ${warmupSeconds} s of warm-up; cN: N callers, rN: open loop at N calls/s` +
    (baselineDir === undefined ? '' : `; baseline ${baselineDir}`),
  datagrams: ({ datagramBytes = DATAGRAM_BYTES }) =>
    `at most ${datagramBytes} bytes; TCP keeps the segments of loopback`,
  run: runApplication,
};

interface Run {
  readonly options: BenchOptions;
  readonly progress: Progress;
  readonly certificates: CertificateFiles;
}

async function runApplication(options: BenchOptions, progress: Progress): Promise<Row[]> {
  if (options.ratePerSecond !== undefined) throw new UsageError('the application suite has no --rate');
  if (!existsSync('/proc/self/schedstat')) throw new Error('the application suite needs Linux to read CPU times');
  useTransport({ datagramBytesMax: options.datagramBytes ?? DATAGRAM_BYTES });
  // Loading these would add the same time to every one-call process, and so bring their ratio closer to 1.
  delete process.env.NODE_EXTRA_CA_CERTS;
  const names = selected(applicationSuite.cases, options.cases);
  const cases = CASES.filter((each) => names.includes(each.case));
  const planned = await planDeployments(options, progress);
  const deployments = planned.filter((deployment) => cases.some((each) => takesPart(deployment, each)));
  const certificates = new CertificateFiles();
  const rows: Row[] = [];
  try {
    for (const deployment of deployments) {
      progress.show(`starting ${deployment.name}`);
      await deployment.start(certificates, options.smoke ? 1 : WORKERS);
    }
    progress.show('warming up');
    if (!options.smoke) await settle(deployments, cases, options.settleSeconds * 1_000);
    for (const each of cases) {
      const able = deployments.filter((deployment) => takesPart(deployment, each));
      rows.push(...(await runCase(each, able, { options, progress, certificates })));
    }
  } finally {
    await Promise.all(deployments.map((deployment) => deployment.stop()));
    certificates.remove();
  }
  return rows;
}

async function planDeployments(options: BenchOptions, progress: Progress): Promise<Deployment[]> {
  const baseline = options.baselineDir === undefined ? undefined : baselineEntries(options.baselineDir);
  const entries = await ownEntries(options, progress);
  progress.clear();
  const deployments: Deployment[] = [];
  for (const system of await runnableSystems(applicationSuite, options)) {
    try {
      if (system === 'nats') natsServer();
    } catch (error) {
      process.stdout.write(`skipped: ${system}, because ${messageOf(error)}\n\n`);
      continue;
    }
    deployments.push(new Deployment(system, system, entries));
    if (baseline !== undefined && system in TRANSPORTS) {
      deployments.push(new Deployment(`${system}-baseline`, system, baseline));
    }
  }
  return deployments;
}

/**
 * Gives V8 time to optimise. That depends on the number of calls and packets, so it mostly uses small orders and few
 * callers. The systems take turns, because background work discards optimised code that only further calls restore.
 */
async function settle(
  deployments: readonly Deployment[],
  cases: readonly ApplicationCase[],
  totalMs: number,
): Promise<void> {
  const loads = cases.flatMap(({ load }) => load ?? []);
  if (loads.length === 0 || totalMs === 0) return;
  const items = ORDER_ITEMS['1KB'];
  const runAll = async (load: Load, durationMs: number): Promise<void> => {
    for (const deployment of deployments) await deployment.run(load, durationMs);
  };
  for (const load of loads) await runAll(load, (0.2 * totalMs) / loads.length);
  for (let pass = 0; pass < SETTLE_PASSES; pass++) await runAll({ items, callers: 8 }, (0.8 * totalMs) / SETTLE_PASSES);
  await runAll({ items, ratePerSecond: 1_000 }, LIGHT_LOAD_MS / deployments.length);
}

async function runCase(
  { case: name, metric, load }: ApplicationCase,
  deployments: readonly Deployment[],
  { options, progress, certificates }: Run,
): Promise<Row[]> {
  const { files } = await certificates.issue('client', 'one-call');
  const results = deployments.map((deployment) => ({ deployment, rounds: new Rounds(name, deployment.name) }));
  const reported = () => results.filter(({ rounds }) => !rounds.isOverloaded).map(({ rounds }) => rounds.figures);
  for (let round = 1; needsRound(round, options, reported(), [metric]); round++) {
    progress.show(`${name}: round ${round} of ${options.rounds}`);
    // The order alternates, so that no system always follows the same one.
    for (const { deployment, rounds } of round % 2 === 0 ? results.toReversed() : results) {
      if (load === undefined) {
        rounds.add(await deployment.runOneCall(files));
      } else if (!rounds.isFarBehind) {
        await deployment.run(load, options.warmupSeconds * 1_000);
        rounds.addBurst(await deployment.run(load, options.seconds * 1_000));
      }
    }
  }

  const overloaded = results.filter(({ rounds }) => rounds.isOverloaded).map(({ deployment }) => deployment.name);
  progress.clear();
  if (overloaded.length > 0) process.stdout.write(`overloaded in ${name}: ${overloaded.join(', ')}\n\n`);
  return rowsOf(new Map(results.map(({ deployment, rounds }) => [deployment.name, rounds])), metric);
}

/** The medians of all systems, and Flotilla's ratios to its baseline and to its closest peer. */
function rowsOf(bySystem: ReadonlyMap<string, Rounds>, metric: string): Row[] {
  const rows = [...bySystem.values()].flatMap((rounds) => rounds.rows());
  for (const [system, rounds] of bySystem) {
    if (!(system in TRANSPORTS)) continue;
    rows.push(...rounds.ratioRows(metric, bySystem.get(`${system}-baseline`), 'baseline'));
    rows.push(...rounds.ratioRows(metric, bySystem.get('nats'), 'nats'));
  }
  return rows;
}

/** A closed loop counts as faster than any fixed rate. */
function itemsPerSecond(load: Load): number {
  return load.items * ('ratePerSecond' in load ? load.ratePerSecond : 1e6);
}

function takesPart(deployment: Deployment, { load }: ApplicationCase): boolean {
  return load !== undefined || deployment.hasHub;
}
