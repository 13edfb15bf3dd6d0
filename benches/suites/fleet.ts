import { parseOptions } from '../../src/config/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { Child } from '../harness/child.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { type IdlePeriods, measureIdleCluster, measureIdlePeer } from '../systems/default-cluster/idle.js';
import { measureRecovery } from '../systems/default-cluster/recovery.js';
import type { BalanceSetup } from '../systems/fleet/balance.js';
import type { DeploySetup } from '../systems/fleet/deploy.js';
import type { PickSetup } from '../systems/fleet/pick.js';
import { deployProcesses } from '../systems/fleet/process-deploy.js';
import type { SimulatedDeploySetup } from '../systems/fleet/simulated-deploy.js';
import { baselineEntries, ownEntries } from '../systems/flotilla/entries.js';

/** One round of one system. */
interface Run {
  readonly options: BenchOptions;
  readonly seed: string;
  readonly show: (step: string) => void;
}

/** The measurement of each system that takes part in a case. */
type Case = Readonly<Record<string, (run: Run) => Promise<Figure[]>>>;

interface Size {
  readonly workers: number;
  readonly clients: number;
}

const DEPLOY_CASES: Readonly<Record<string, Case>> = {
  'workers-100': deployCase({ workers: 100, clients: 50 }),
  'workers-1000': deployCase({ workers: 1_000, clients: 50 }),
  'workers-5000': deployCase({ workers: 5_000, clients: 50 }),
  'clients-1000': deployCase({ workers: 200, clients: 1_000 }),
  'processes-100': processesCase({ workers: 100, clients: 4 }, false),
  'sockets-300': processesCase({ workers: 300, clients: 4 }, true),
};

const BALANCE_CASES: Readonly<Record<string, Case>> = {
  'balance-few': balanceCase({ workers: 200, clients: 4 }, 'resize'),
  'balance-many': balanceCase({ workers: 200, clients: 100 }, 'resize'),
  'balance-few-queued': balanceCase({ workers: 100, clients: 4 }, 'render'),
  'balance-many-queued': balanceCase({ workers: 100, clients: 50 }, 'render'),
};

const CASES: Readonly<Record<string, Case>> = {
  ...DEPLOY_CASES,
  'recovery-100': recoveryCase(100),
  idle: idleCase(20),
  ...BALANCE_CASES,
  'pick-100': pickCase(100),
  'pick-1000': pickCase(1_000),
  'pick-5000': pickCase(5_000),
};

/** Without a margin, a count that is proportional to the workers would miss its goal with every second seed. */
const GROWTH_MARGIN = 1.1;

/**
 * Measures clusters of up to 5,000 workers, most of them in a simulation.
 *
 * All cases together take about an hour on two slow cores, so select some with `--case`. `--workers` and `--clients`
 * change their sizes.
 *
 * - `workers-N` and `clients-1000` run the real nodes with default options in one process, on a simulated clock and
 *   network. Each client makes one non-idempotent call at a time, while all workers are replaced and the leader is then
 *   killed. There is no QUIC or TLS, workers do not gossip, and code takes no simulated time. So these cases count
 *   work, but do not show that a director keeps up.
 * - `processes-100` and `sockets-300` check those counts on real sockets, with a slower deploy and directors that keep
 *   their logs in memory. The system `simulation` repeats them with the same timing. `processes-100` has a process per
 *   worker, with preloaded modules and a low priority, and can still overload a small machine. In `sockets-300`, all
 *   workers share one process and do not gossip.
 * - `recovery-100` and `idle` run a process per node, with the package and its default options, including gossip.
 *   `FLOTILLA_PROTOCOL` selects the transport, and `--baseline DIR` repeats the case with another checkout's package.
 *   {@link measureRecovery} and {@link measureIdleCluster} define the metrics.
 * - The `balance` cases simulate Poisson arrivals with the default strategy, and compare subsets with a `full-mesh`
 *   (`balancing.subsetSize: 0`).
 * - The `pick` cases measure the CPU time in which a client chooses a worker.
 */
export const fleetSuite: Suite = {
  cases: Object.keys(CASES),
  systems: ['flotilla', 'full-mesh', 'simulation', 'flotilla-baseline', 'http2'],
  acceptsBaseline: true,
  plotted: ['clientConnectionsPeak', 'registryBytes.deploy', 'busiestWorker', 'p99Ms', 'pickNs.leastConnections'],
  defaults: { seconds: 30, warmupSeconds: 5, rounds: 1 },
  goals: [
    ...Object.keys(DEPLOY_CASES).flatMap(deployGoals),
    ...recoveryGoals('recovery-100'),
    ...idleGoals('idle'),
    ...growthGoals(100, 1_000),
    ...growthGoals(1_000, 5_000),
    ...Object.keys(BALANCE_CASES).flatMap(balanceGoals),
  ],
  describe: ({ seconds }) =>
    'workers, clients: a simulated rolling deploy and loss of the leader, without gossip between workers; ' +
    'processes: the same with real processes and in a simulation; ' +
    'sockets: the same with all workers in one process; ' +
    'recovery: real processes that start concurrently, lose the leader, and then all directors; ' +
    'idle: the CPU time and wake-ups of a small cluster; ' +
    `balance: ${seconds} simulated seconds at 80 % load; pick: the CPU time and memory of one client`,
  datagrams: () => 'the default size between real processes',
  run: runFleet,
};

async function runFleet(options: BenchOptions, progress: Progress): Promise<Row[]> {
  // An unusable baseline is reported before the first measurement.
  if (options.baselineDir !== undefined) baselineEntries(options.baselineDir);
  const rows: Row[] = [];
  for (const name of selected(fleetSuite.cases, options.cases)) {
    const systems = selected(fleetSuite.systems, options.systems);
    const measure = (system: string): Promise<Row[]> => measureSystem(name, system, options, progress);
    if (name in BALANCE_CASES || name === 'idle') {
      // Simulated figures do not depend on real time, and idle systems hardly compete, so these run concurrently.
      rows.push(...(await Promise.all(systems.map(measure))).flat());
    } else {
      for (const system of systems) rows.push(...(await measure(system)));
    }
  }
  return rows;
}

async function measureSystem(name: string, system: string, options: BenchOptions, progress: Progress): Promise<Row[]> {
  const measure = CASES[name]?.[system];
  if (measure === undefined) return [];
  const show = (step: string): void => progress.show(`${name}, ${system}: ${step}`);
  const rounds: Figure[][] = [];
  for (let round = 1; round <= options.rounds; round += 1) {
    rounds.push(await measure({ options, seed: `fleet-${round}`, show }));
  }
  return medianRows({ suite: 'fleet', case: name, system }, rounds);
}

function deployCase(size: Size): Case {
  return {
    flotilla: ({ options, seed, show }) => {
      const setup: SimulatedDeploySetup = { ...sizeOf(size, options), ...phasesOf(options), seed };
      return simulate('deploy', setup, show);
    },
  };
}

function processesCase(usual: Size, sharesProcess: boolean): Case {
  const setupOf = (options: BenchOptions): DeploySetup => {
    const size = sizeOf(usual, options);
    const deployMs = size.workers * (sharesProcess ? SOCKET_START_MS : PROCESS_START_MS);
    const startMs = sharesProcess ? deployMs : 0;
    return { ...size, ...(options.smoke ? phasesOf(options) : REAL_PHASES), startMs, deployMs };
  };
  return {
    flotilla: ({ options, show }) => deployProcesses({ ...setupOf(options), sharesProcess }, show),
    simulation: ({ options, seed, show }) => {
      const setup: SimulatedDeploySetup = { ...setupOf(options), seed };
      return simulate('deploy', setup, show);
    },
  };
}

/** The phases are equally long at every size, so that their costs can be compared. */
function phasesOf({ smoke }: BenchOptions): Omit<DeploySetup, keyof Size> {
  if (smoke) return { startMs: 1_000, steadyMs: 1_000, deployMs: 1_000, failoverMs: 5_000 };
  return { startMs: 2_000, steadyMs: 3_000, deployMs: 10_000, failoverMs: 8_000 };
}

function recoveryCase(usualWorkers: number): Case {
  return packageCase((entry, { options, show }) => {
    const { workers } = sizeOf({ workers: usualWorkers, clients: 1 }, options);
    const stableMs = options.smoke ? 500 : STABLE_MS;
    return measureRecovery({ entry, workers, stableMs, idleMs: options.seconds * 1_000 }, show);
  });
}

function idleCase(usualAddedWorkers: number): Case {
  return {
    ...packageCase((entry, { options, show }) => {
      const addedWorkers = options.workers ?? (options.smoke ? 1 : usualAddedWorkers);
      return measureIdleCluster({ ...idlePeriodsOf(options), entry, addedWorkers }, show);
    }),
    http2: ({ options }) => measureIdlePeer(idlePeriodsOf(options)),
  };
}

function idlePeriodsOf({ smoke, seconds }: BenchOptions): IdlePeriods {
  const measureMs = seconds * 1_000;
  if (smoke) return { firstMinuteMs: measureMs, warmupMs: 0, measureMs, settleMs: 0 };
  return { firstMinuteMs: 60_000, warmupMs: 120_000, measureMs, settleMs: 15_000 };
}

/** A case that measures this checkout's package and that of `--baseline`, each given by its URL. */
function packageCase(measure: (entry: string, run: Run) => Promise<Figure[]>): Case {
  return {
    flotilla: async (run) => measure((await ownEntries(run.options, run)).index, run),
    'flotilla-baseline': async (run) => {
      const { baselineDir } = run.options;
      return baselineDir === undefined ? [] : await measure(baselineEntries(baselineDir).index, run);
    },
  };
}

function pickCase(workers: number): Case {
  return {
    flotilla: ({ options, seed, show }) => {
      const size = sizeOf({ workers, clients: 1 }, options);
      const setup: PickSetup = { workers: size.workers, seed, sampleMs: options.smoke ? 1 : 40 };
      return simulate('pick', setup, show);
    },
  };
}

function balanceCase(size: Size, method: BalanceSetup['method']): Case {
  const measure = ({ options, seed, show }: Run, tuning: BalanceSetup['tuning']): Promise<Figure[]> => {
    const times = { warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
    const setup: BalanceSetup = { ...sizeOf(size, options), ...times, seed, method, tuning };
    return simulate('balance', setup, show);
  };
  return {
    flotilla: (run) => measure(run, {}),
    'full-mesh': (run) => measure(run, { balancing: { subsetSize: 0 } }),
  };
}

function deployGoals(name: string): Goal[] {
  const subject = { case: name, system: 'flotilla' };
  return [
    { ...subject, metric: 'failedCalls', atMost: 0 },
    { ...subject, metric: 'lostLeases', atMost: 0 },
    { ...subject, metric: 'miscountedWorkers', atMost: 0 },
    { ...subject, metric: 'clientConnectionsPeak', atMost: 32 },
    // The simulated network does not enforce this limit.
    { ...subject, metric: 'directorConnectionsPeak', atMost: parseOptions().transport.connectionsMax },
  ];
}

function recoveryGoals(name: string): Goal[] {
  const subject = { case: name, system: 'flotilla' };
  return [
    { ...subject, metric: 'collapsed', atMost: 0 },
    { ...subject, metric: 'failedStarts', atMost: 0 },
    { ...subject, metric: 'lostLeases.idle', atMost: 0 },
    { ...subject, metric: 'lostLeases.failover', atMost: 0 },
    { ...subject, metric: 'healthyMs.failover', atMost: 20_000 },
    { ...subject, metric: 'healthyMs.restart', atMost: 20_000 },
  ];
}

function idleGoals(name: string): Goal[] {
  const subject = { case: name, system: 'flotilla' };
  return [
    { ...subject, metric: 'lostLeases', atMost: 0 },
    { ...subject, metric: 'cpuPerDirector.warm', atMost: 0.7 },
    { ...subject, metric: 'cpuPerWorker.warm', atMost: 0.3 },
    // At this cost, 1,000 workers need one core.
    { ...subject, metric: 'cpuOfBusiestDirector.perAddedWorker', atMost: 0.1 },
  ];
}

/** No count may grow faster than the workers. CPU time has no goal, because all simulated nodes share one heap. */
function growthGoals(fewer: number, more: number): Goal[] {
  const counts = ['handshakes', 'registryBytes', 'logEntries', 'directorCalls', 'directorPackets', 'directorBytes'];
  const metrics = [
    'directorConnectionsPeak',
    ...['steady', 'deploy', 'failover'].flatMap((phase) => counts.map((count) => `${count}.${phase}`)),
  ];
  const against = { case: `workers-${fewer}` };
  return metrics.map((metric) => ({
    case: `workers-${more}`,
    system: 'flotilla',
    metric,
    against,
    atMost: (GROWTH_MARGIN * more) / fewer,
  }));
}

function balanceGoals(name: string): Goal[] {
  const subject = { case: name, system: 'flotilla' };
  return [
    { ...subject, metric: 'failedCalls', atMost: 0 },
    { ...subject, metric: 'busiestWorker', atMost: 1.2 },
    { ...subject, metric: 'p99Ms', against: { system: 'full-mesh' }, atMost: 1.2 },
    { ...subject, metric: 'addedWorkerShare', atLeast: 0.8 },
  ];
}

function sizeOf(usual: Size, { workers, clients, smoke }: BenchOptions): Size {
  const size = smoke ? SMOKE_SIZE : usual;
  return { workers: workers ?? size.workers, clients: clients ?? size.clients };
}

async function simulate(request: string, setup: object, show: Run['show']): Promise<Figure[]> {
  const child = new Child('simulation', '../systems/fleet/simulation-process.js', import.meta.url, [], [], NODE_FLAGS);
  try {
    return await child.request<Figure[]>(request, setup, show);
  } finally {
    await child.stop();
  }
}

/** The intervals between the starts of real workers in a rolling deploy. */
const PROCESS_START_MS = 2_000;
const SOCKET_START_MS = 150;
/** Long enough to measure CPU time, and for a lease to expire. */
const REAL_PHASES = { steadyMs: 15_000, failoverMs: 25_000 };
/** Five default leases. A new leader lists all workers at first, even those that cannot reach it. */
const STABLE_MS = 15_000;
const SMOKE_SIZE: Size = { workers: 5, clients: 2 };
/** One heap holds all nodes. A large young generation lets most of their garbage die before it is copied. */
const NODE_FLAGS = ['--expose-gc', '--max-old-space-size=8192', '--max-semi-space-size=128'];
