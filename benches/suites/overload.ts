import { messageOf } from '../../src/base/index.js';
import type { Latencies, StepPlan } from '../../src/cli/load/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, findValue, type Row, summaryOf } from '../harness/row.js';
import { type LoadCurve, type Suite, selected } from '../harness/suite.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { TRANSPORTS } from '../systems/flotilla/transport.js';
import { OverloadDeployment } from '../systems/overload/deployment.js';
import { runStep, runTenantsStep, type Step } from '../systems/overload/steps.js';
import { TIMEOUT_MS, WORKLOADS, type WorkloadName } from '../systems/overload/workloads.js';
import { prepareSystem } from '../systems/rpc/deployment.js';
import { Link } from '../systems/snapshot/link.js';

const CASES = Object.keys(WORKLOADS) as WorkloadName[];
/** The cases that the grpc-go peer implements. */
const GO_CASES: readonly WorkloadName[] = ['compute', 'limited', 'pool'];
/** Loads are multiples of the capacity. The baseline always runs, because recovery is judged by its latency. */
const BASELINE = '0.5';
const OVERLOADS = ['1.5', '3', '10'];
const LOADS = [BASELINE, ...OVERLOADS];
/** The light tenant's part of every load. Its fair share would be 0.5. */
const LIGHT_LOAD = '0.2';
const STARVED_PERCENT = 80;

/**
 * Measures how many calls succeed when more are offered than a server can handle, and how soon it recovers afterwards.
 *
 * The load is an open loop, and latency counts from each call's scheduled start. The capacity is the throughput of a
 * closed loop in the same run, so run the suite on an idle machine. Flotilla's client is a `ClusterClient` with default
 * options. The gRPC servers queue calls in a FIFO semaphore and never start an expired call, but have no load shedding,
 * which gRPC leaves to the application.
 *
 * {@link WORKLOADS} defines the cases. In `pool`, grpc-js uses piscina. In `tiers`, a server calls the handler of
 * `limited` in a second server, and passes on the deadline. In `tenants`, the slots serve two tenants round-robin.
 *
 * - All systems get the same rates, which are multiples of the highest capacity. Percentages refer to each system's own capacity.
 * - A successful call meets its deadline and ends within a window of `--seconds`, which follows `--warmup` of the same overload.
 * - Recovery is observed for 4 s after each overload, at 0.5 times the capacity, in intervals of at least 250 ms. It is the time
 *   after which no call fails and each interval's median latency is at most 25 % plus 2 ms above the p90 before the overloads. A
 *   system that needs more than 3 s counts as not recovered, and is restarted.
 *
 * At the highest load, grpc-js can lose its HTTP/2 session; the calls that fail with it count as `otherErrors`. The case `uploads`
 * needs Go and Linux with user namespaces and `/dev/net/tun`, and is skipped without them.
 */
export const overloadSuite: Suite = {
  cases: CASES,
  systems: ['flotilla', 'grpc-js', 'grpc-go'],
  onRequest: Object.keys(TRANSPORTS),
  loads: LOADS,
  // At 1.5 times the capacity, the delay of a FIFO queue takes 3 s to reach the deadline.
  defaults: { seconds: 5, warmupSeconds: 3, rounds: 1 },
  goals: CASES.flatMap((name) => OVERLOADS.map((load) => stepName(name, load))).flatMap((step) =>
    ['flotilla', ...Object.keys(TRANSPORTS)].flatMap((system) => [
      { case: step, system, metric: 'ofCapacity', atLeast: 85 },
      { case: step, system, metric: 'recoverySeconds', atMost: 2 },
      ...(step.startsWith('tenants') ? [{ case: step, system, metric: 'lightSuccessful', atLeast: 100 }] : []),
    ]),
  ),
  curves: curvesOf,
  describe: (options) =>
    `open loop with deadlines of ${TIMEOUT_MS} ms; each overload has ${options.warmupSeconds} s of warm-up, ${options.seconds} s ` +
    `of measurement and ${durationsOf(options).recoveryMs / 1_000} s at ${BASELINE}x, which is also the recoverySeconds of a ` +
    `system that has not recovered; systems interleaved; rounds: ${options.rounds}`,
  datagrams: ({ datagramBytes }) =>
    datagramBytes === undefined ? 'loopback size; in uploads, as between machines' : `at most ${datagramBytes} bytes`,
  run: runOverload,
};

async function runOverload(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const programs = new Map<string, string | undefined>();
  for (const system of await runnableSystems(overloadSuite, options)) {
    try {
      progress.show(`preparing ${system}`);
      programs.set(system, await prepareSystem(system));
    } catch (error) {
      reportSkipped(system, error, progress);
    }
  }
  const samples: Row[] = [];
  for (const name of selected(CASES, options.cases) as WorkloadName[]) {
    if (name === 'uploads' && !(await canEmulateLink(progress))) continue;
    const deployments = [...programs]
      .filter(([system]) => system !== 'grpc-go' || GO_CASES.includes(name))
      .map(([system, program]) => new OverloadDeployment(system, program, name));
    try {
      for (let round = 1; round <= options.rounds; round += 1) {
        samples.push(...(await runRound(name, deployments, options, progress)));
      }
    } finally {
      await Promise.all(deployments.map((deployment) => deployment.stop()));
    }
  }
  return mediansOf(samples);
}

async function canEmulateLink(progress: Progress): Promise<boolean> {
  try {
    await Link.build();
    return true;
  } catch (error) {
    reportSkipped('uploads', error, progress);
    return false;
  }
}

function reportSkipped(what: string, error: unknown, progress: Progress): void {
  progress.clear();
  process.stdout.write(`skipped: ${what}, because ${messageOf(error)}\n\n`);
}

async function runRound(
  name: WorkloadName,
  deployments: readonly OverloadDeployment[],
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const { settleMs, capacityMs, recoveryMs } = durationsOf(options);
  const rows: Row[] = [];
  const capacities = new Map<OverloadDeployment, number>();
  for (const deployment of deployments) {
    const { system } = deployment;
    progress.show(`${name}: capacity of ${system}`);
    await deployment.start(settleMs);
    const value = await deployment.capacity(capacityMs);
    warnIfStarved(name, system, value, progress);
    capacities.set(deployment, value);
    rows.push({ suite: 'overload', case: name, system, metric: 'capacity', value, unit: 'calls/s' });
  }
  // All systems get the same rates.
  const rateAt = (load: string): number => Number(load) * Math.max(...capacities.values());
  const baselines = new Map<string, Latencies | undefined>();
  for (const load of [BASELINE, ...selected(OVERLOADS, options.loads)]) {
    const step = stepName(name, load);
    for (const [deployment, capacity] of capacities) {
      const { system } = deployment;
      const baselineMs = baselines.get(system);
      await deployment.start(settleMs);
      const plan: StepPlan = {
        ratePerSecond: rateAt(load),
        warmupMs: load === BASELINE ? settleMs : 1_000 * options.warmupSeconds,
        measureMs: 1_000 * options.seconds,
        timeoutMs: TIMEOUT_MS,
        recovery: baselineMs && { ratePerSecond: rateAt(BASELINE), durationMs: recoveryMs, baselineMs },
      };
      const measured =
        name === 'tenants'
          ? await runTenantsStep(deployment, plan, rateAt(LIGHT_LOAD))
          : await runStep(deployment, plan);
      const result = measured.total;
      progress.show(`${step}: ${system} ${result.perSecond.successful.toFixed(1)} of ${capacity.toFixed(1)} calls/s`);
      const figures = figuresOf(measured, capacity);
      if (load === BASELINE) {
        baselines.set(system, result.latencyMs);
      } else {
        const hasRecovered = typeof result.recoveryMs === 'number';
        figures.push(
          { metric: 'recovered', value: Number(hasRecovered), unit: '1 = yes' },
          { metric: 'recoverySeconds', value: (result.recoveryMs ?? recoveryMs) / 1_000, unit: 's' },
        );
        if (!hasRecovered) await deployment.kill();
      }
      rows.push(...figures.map((figure) => ({ suite: 'overload', case: step, system, ...figure })));
    }
  }
  return rows;
}

/** A capacity that was measured on a busy machine is too low, so the goals would be reached too easily. */
function warnIfStarved(name: WorkloadName, system: string, capacity: number, progress: Progress): void {
  const { slots, workMs } = WORKLOADS[name];
  const percent = Math.round((100 * capacity * workMs) / (1_000 * slots));
  if (percent >= STARVED_PERCENT) return;
  progress.clear();
  process.stdout.write(`warning: ${system} has ${percent} % of the ideal capacity in ${name}; use an idle machine\n`);
}

function durationsOf({ smoke }: BenchOptions): { settleMs: number; capacityMs: number; recoveryMs: number } {
  if (smoke) return { settleMs: 200, capacityMs: 100, recoveryMs: 500 };
  return { settleMs: 500, capacityMs: 3_000, recoveryMs: 4_000 };
}

function figuresOf({ total, light }: Step, capacity: number): Figure[] {
  const { perSecond, latencyMs, failureLatencyMs } = total;
  const figures = [
    { metric: 'offered', value: perSecond.offered, unit: 'calls/s' },
    { metric: 'successful', value: perSecond.successful, unit: 'calls/s' },
    { metric: 'ofCapacity', value: (100 * perSecond.successful) / capacity, unit: '%' },
    { metric: 'shed', value: perSecond.shed, unit: 'calls/s' },
    { metric: 'timedOut', value: perSecond.timedOut, unit: 'calls/s' },
    { metric: 'otherErrors', value: perSecond.failed, unit: 'calls/s' },
    { metric: 'p50Ms', value: latencyMs?.p50, unit: 'ms' },
    { metric: 'p99Ms', value: latencyMs?.p99, unit: 'ms' },
    { metric: 'failureP50Ms', value: failureLatencyMs?.p50, unit: 'ms' },
    { metric: 'failureP99Ms', value: failureLatencyMs?.p99, unit: 'ms' },
    { metric: 'lightSuccessful', value: light?.successPercent, unit: '%' },
    { metric: 'lightP50Ms', value: light?.latencyMs?.p50, unit: 'ms' },
    { metric: 'lightP99Ms', value: light?.latencyMs?.p99, unit: 'ms' },
  ];
  return figures.filter((figure): figure is Figure => figure.value !== undefined);
}

/** Unlike `medianRows`, it keeps a latency that the first round lacks because no call succeeded or failed. */
function mediansOf(samples: readonly Row[]): Row[] {
  const keyOf = (row: Row): string => `${row.case} ${row.system} ${row.metric}`;
  return [...new Map(samples.map((row) => [keyOf(row), row]))].map(([key, row]) => ({
    ...row,
    ...summaryOf(samples.filter((sample) => keyOf(sample) === key).map(({ value }) => value)),
  }));
}

function curvesOf(rows: readonly Row[]): LoadCurve[] {
  return CASES.flatMap((name) =>
    rows
      .filter((row) => row.case === name && row.metric === 'capacity')
      .map(({ system, value: capacity }) => ({
        title: WORKLOADS[name].title,
        label: system,
        capacity,
        points: LOADS.flatMap((load) => {
          const successful = findValue(rows, stepName(name, load), system, 'successful');
          return successful === undefined ? [] : [[Number(load), successful] as const];
        }),
      })),
  );
}

function stepName(name: string, load: string): string {
  return `${name}-${load}x`;
}
