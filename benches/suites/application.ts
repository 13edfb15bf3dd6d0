import { existsSync } from 'node:fs';
import { messageOf } from '../../src/base/index.js';
import { type BenchOptions, UsageError } from '../harness/arguments.js';
import { CertificateFiles } from '../harness/certificates.js';
import type { Goal } from '../harness/goal.js';
import { natsServer } from '../harness/programs.js';
import type { Progress } from '../harness/progress.js';
import { rotated } from '../harness/rotation.js';
import type { Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { type ApplicationCase, CASES, STREAM_BYTES } from '../systems/application/cases.js';
import { compareSystems, PEERS } from '../systems/application/comparison.js';
import { Deployment } from '../systems/application/deployment.js';
import type { Load } from '../systems/application/node-process.js';
import { ORDER_ITEMS } from '../systems/application/order.js';
import { Rounds } from '../systems/application/rounds.js';
import { VARIANTS } from '../systems/application/variants.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { baselineEntries, ownEntries } from '../systems/flotilla/entries.js';
import { TRANSPORTS, useTransport } from '../systems/flotilla/transport.js';
import { type LossyLink, startLossyLink } from '../systems/lossy-link/lossy-link.js';
import type { TlsMaterial } from '../systems/types.js';

const WORKERS = 3;
const DATAGRAM_BYTES = 1_350;
/** The warm-up ends with a light load, which outlasts any long packets that it has turned on. */
const LIGHT_LOAD_MS = 30_000;
const SETTLE_PASSES = 4;
/**
 * A connection checks its rate once a second, so it may need two to switch to long packets. Every round needs this
 * lead-in, because the connection switches back while the other systems are measured.
 */
const LEAD_IN_SECONDS = 2;
/** A sustained load has this many times longer and fewer rounds, which saves lead-ins. */
const LONG_ROUND_FACTOR = 3;
const SMOKE_STREAM_BYTES = 1_000_000;
const SMOKE_TOKEN_STREAMS = 10;
/** The kinds of cases that are measured as sustained loads. */
const SUSTAINED: readonly ApplicationCase['kind'][] = ['sustained', 'images', 'tokens'];
/** The kinds of cases that start with a discarded round, because `settle` sends only orders. */
const UNSETTLED: readonly ApplicationCase['kind'][] = ['images', 'tokens', 'stream'];

const GOALS: readonly Goal[] = [
  { case: '1KB-c64', metric: 'rps/bestPeer', system: 'matrixai', atLeast: 2 },
  { case: '10KB-c64', metric: 'rps/bestPeer', system: 'matrixai', atLeast: 1.5 },
  { case: '1KB-r1000', metric: 'cpuUsPerCall/fastify', system: 'matrixai', atMost: 1.1 },
  { case: '10KB-r300', metric: 'cpuUsPerCall/fastify', system: 'matrixai', atMost: 1 },
  ...['100KB-c16', '100KB-c64'].flatMap((name) => [
    { case: name, metric: 'rps/fastify', system: 'matrixai', atLeast: 0.7 },
    { case: name, metric: 'rps/fastify', system: 'addon', atLeast: 1 },
  ]),
  // These two apply only with `--baseline`, and are meant for version 0.6.0 as the baseline.
  { case: 'request-1MB-c4', metric: 'rps/baseline', system: 'matrixai', atLeast: 1.5 },
  { case: 'request-1MB-c32', metric: 'rps/baseline', system: 'matrixai', atLeast: 1.3 },
  { case: 'upload-100MB', metric: 'throughput/https', system: 'matrixai', atLeast: 0.65 },
  { case: 'download-100MB', metric: 'throughput/https', system: 'matrixai', atLeast: 0.65 },
  { case: 'one-call', metric: 'wallMs/nats', system: 'matrixai', atMost: 1.2 },
];

/**
 * Measures Flotilla's package as an application uses it, alongside what a Node.js team would use instead. All systems
 * stay up for the whole run and alternate in short rounds, because the speed of a machine drifts within seconds.
 *
 * One client process calls three worker processes over mutual TLS 1.3. Flotilla also has a director, and the library's
 * defaults, so it forces no garbage collections. Each peer's file in `systems/application` explains its configuration.
 * Only the calls of Flotilla and nats.js have a timeout. CPU time is that of all processes, including the director or
 * nats-server. The suite needs Linux, and skips nats.js without nats-server.
 *
 * - Orders are echoed, so both sides encode and decode them. A case names their size as JSON.
 * - `request-1MB` sends 1,000,000 random bytes to one worker and gets a small reply; `reply-1MB` does the opposite.
 * - `tokens-500` has 500 open server streams from one worker, each with 30 small messages per second.
 * - `one-call` times a process that imports its client library, connects, sends 64 bytes and exits after the reply.
 *
 * `--baseline DIR` adds the package of another built checkout to the same rounds. `--round-trip MS` delays all packets
 * by half of that time in each direction, without loss; `startLossyLink` lists what that needs. `--live-objects N`
 * keeps N small records alive in every client and worker, because a full garbage collection takes longer in an
 * application that holds data. The system `matrixai-collect` shows the effect of `transport.collectAfterBytes`, at half
 * of the CLI's value.
 *
 * A round is a burst of `--seconds` at a fixed rate, a sustained load after a lead-in, or one stream. Fixed rates are open loops
 * on a 1 ms timer with at most 256 calls in flight; if a call starts more than one tick late, the excess counts as latency. A
 * system is overloaded if its median round ends with more than 5 % of the calls unanswered.
 *
 * A process tends to stay at a high or a low rate of full garbage collections, so repeat a run before relying on a result for
 * large messages. To measure a small difference, select few systems and run a multiple of that many rounds.
 */
export const applicationSuite: Suite = {
  cases: CASES.map((each) => each.case),
  systems: ['matrixai', 'addon', ...PEERS],
  onRequest: ['tcp', ...Object.keys(VARIANTS)],
  acceptsBaseline: true,
  acceptsRoundTrip: true,
  acceptsLiveObjects: true,
  collectAfterBytes: 0,
  defaults: { seconds: 0.25, warmupSeconds: 0.03, rounds: 12 },
  charts: CASES,
  goals: GOALS,
  describe: describeRun,
  datagrams: ({ datagramBytes = DATAGRAM_BYTES }) =>
    `at most ${datagramBytes} bytes; TCP keeps the segments of loopback`,
  run: runApplication,
};

interface Run {
  readonly options: BenchOptions;
  readonly progress: Progress;
  readonly oneCallFiles: TlsMaterial;
}

type Timing = Pick<BenchOptions, 'rounds' | 'seconds' | 'warmupSeconds' | 'spreadPercent'>;

function timingOf(kind: ApplicationCase['kind'], options: BenchOptions): Timing {
  if (options.smoke || !SUSTAINED.includes(kind)) return options;
  return {
    rounds: Math.ceil(options.rounds / LONG_ROUND_FACTOR),
    seconds: options.seconds * LONG_ROUND_FACTOR,
    warmupSeconds: Math.max(options.warmupSeconds, LEAD_IN_SECONDS),
    spreadPercent: options.spreadPercent,
  };
}

function describeRun(options: BenchOptions): string {
  const describe = ({ rounds, seconds, warmupSeconds }: Timing): string =>
    `${rounds} interleaved rounds of ${formatValue(seconds)} s after ${warmupSeconds} s of warm-up`;
  return (
    `one client, ${WORKERS} workers (one for images, tokens and streams), mutual TLS 1.3; ${options.settleSeconds} s of load, then ${describe(options)}; ` +
    `cN: N callers, rN: open loop at N calls/s; cN, r300 and tokens are sustained: ${describe(timingOf('sustained', options))}` +
    (options.roundTripMs === undefined ? '' : `; round trip ${options.roundTripMs} ms`) +
    (options.liveObjects === 0 ? '' : `; ${formatValue(options.liveObjects)} live objects per client and worker`) +
    (options.baselineDir === undefined ? '' : `; baseline ${options.baselineDir}`)
  );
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
  const link = await startLink(options, cases);
  const certificates = new CertificateFiles();
  const rows: Row[] = [];
  try {
    for (const deployment of deployments) {
      progress.show(`starting ${deployment.name}`);
      await deployment.start(certificates, options.smoke ? 1 : WORKERS, link?.launcher);
      await deployment.fillHeaps(options.liveObjects);
    }
    const { files: oneCallFiles } = await certificates.issue('client', 'one-call');
    progress.show('warming up');
    const withOrders = deployments.filter((deployment) => deployment.hasOrders);
    if (!options.smoke) await settle(withOrders, cases, options.settleSeconds * 1_000);
    for (const each of cases) {
      const able = deployments.filter((deployment) => takesPart(deployment, each));
      rows.push(...(await runCase(each, able, { options, progress, oneCallFiles })));
    }
  } finally {
    await Promise.all(deployments.map((deployment) => deployment.stop()));
    await link?.stop();
    certificates.remove();
  }
  return rows;
}

/** Starts the emulated path that `--round-trip` asks for. */
async function startLink(
  { roundTripMs }: BenchOptions,
  cases: readonly ApplicationCase[],
): Promise<LossyLink | undefined> {
  if (roundTripMs === undefined) return undefined;
  if (cases.some(({ kind }) => kind === 'one-call')) {
    throw new UsageError('the case one-call has no --round-trip; select others with --case');
  }
  const link = await startLossyLink({ delayMs: roundTripMs / 2, lossRate: 0 });
  if (typeof link === 'string') throw new Error(`--round-trip needs a network namespace: ${link}`);
  return link;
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
    if (baseline !== undefined && (system in TRANSPORTS || system in VARIANTS)) {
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
  const loads = cases.flatMap((each) => (each.kind === 'burst' || each.kind === 'sustained' ? each.load : []));
  if (loads.length === 0 || totalMs === 0) return;
  const items = ORDER_ITEMS['1KB'];
  let passes = 0;
  const runAll = async (load: Load, durationMs: number): Promise<void> => {
    for (const deployment of rotated(deployments, ++passes)) await deployment.run(load, durationMs);
  };
  for (const load of loads) await runAll(load, (0.2 * totalMs) / loads.length);
  for (let pass = 0; pass < SETTLE_PASSES; pass++) await runAll({ items, callers: 8 }, (0.8 * totalMs) / SETTLE_PASSES);
  const lightMs = LIGHT_LOAD_MS / deployments.length / SETTLE_PASSES;
  for (let pass = 0; pass < SETTLE_PASSES; pass++) await runAll({ items, ratePerSecond: 1_000 }, lightMs);
}

async function runCase(each: ApplicationCase, deployments: readonly Deployment[], run: Run): Promise<Row[]> {
  const { case: name, metric } = each;
  const { options, progress } = run;
  const timing = timingOf(each.kind, options);
  if (UNSETTLED.includes(each.kind) && !options.smoke) {
    progress.show(`${name}: warming up`);
    for (const deployment of rotated(deployments, 0)) {
      await measureRound(each, deployment, new Rounds(name, deployment.name), run);
    }
  }
  const results = deployments.map((deployment) => ({ deployment, rounds: new Rounds(name, deployment.name) }));
  const reported = () => results.filter(({ rounds }) => !rounds.isOverloaded).map(({ rounds }) => rounds.figures);
  for (let round = 1; needsRound(round, timing, reported(), [metric]); round++) {
    progress.show(`${name}: round ${round} of ${timing.rounds}`);
    for (const { deployment, rounds } of rotated(results, round)) {
      if (!rounds.isFarBehind) await measureRound(each, deployment, rounds, run);
    }
  }

  const overloaded = results.filter(({ rounds }) => rounds.isOverloaded).map(({ deployment }) => deployment.name);
  progress.clear();
  if (overloaded.length > 0) process.stdout.write(`overloaded in ${name}: ${overloaded.join(', ')}\n\n`);
  return compareSystems(new Map(results.map(({ deployment, rounds }) => [deployment.name, rounds])), each);
}

async function measureRound(
  each: ApplicationCase,
  deployment: Deployment,
  rounds: Rounds,
  { options, oneCallFiles }: Run,
): Promise<void> {
  const { warmupSeconds, seconds } = timingOf(each.kind, options);
  if (each.kind === 'one-call') {
    rounds.add(await deployment.runOneCall(oneCallFiles));
  } else if (each.kind === 'stream') {
    rounds.add(await deployment.transfer(each.direction, options.smoke ? SMOKE_STREAM_BYTES : STREAM_BYTES));
  } else if (each.kind === 'tokens') {
    const load = options.smoke ? { ...each.load, streams: SMOKE_TOKEN_STREAMS } : each.load;
    rounds.addBurst(await deployment.streamTokens(load, warmupSeconds * 1_000, seconds * 1_000), 'Message');
  } else {
    await deployment.run(each.load, warmupSeconds * 1_000);
    rounds.addBurst(await deployment.run(each.load, seconds * 1_000));
  }
}

function takesPart(deployment: Deployment, { kind }: ApplicationCase): boolean {
  if (kind === 'one-call') return deployment.hasOneCall;
  if (kind === 'images' || kind === 'tokens') return deployment.hasMedia;
  return kind === 'stream' ? deployment.hasStreams : deployment.hasOrders;
}
