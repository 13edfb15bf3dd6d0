import { parseOptions } from '../../src/config/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import { Child } from '../harness/child.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import type { BalanceSetup } from '../systems/fleet/balance.js';
import type { DeploySetup } from '../systems/fleet/deploy.js';
import type { PickSetup } from '../systems/fleet/pick.js';
import { deployProcesses } from '../systems/fleet/process-deploy.js';
import type { SimulatedDeploySetup } from '../systems/fleet/simulated-deploy.js';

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
  ...BALANCE_CASES,
  'pick-100': pickCase(100),
  'pick-1000': pickCase(1_000),
  'pick-5000': pickCase(5_000),
};

/** Without a margin, a count that is proportional to the workers would miss its goal with every second seed. */
const GROWTH_MARGIN = 1.1;

/** Measures clusters of up to 5,000 workers, most of them in a simulation. */
export const fleetSuite: Suite = {
  cases: Object.keys(CASES),
  systems: ['flotilla', 'full-mesh', 'simulation'],
  plotted: ['clientConnectionsPeak', 'registryBytes.deploy', 'busiestWorker', 'p99Ms', 'pickNs.leastConnections'],
  defaults: { seconds: 30, warmupSeconds: 5, rounds: 1 },
  goals: [
    ...Object.keys(DEPLOY_CASES).flatMap(deployGoals),
    ...growthGoals(100, 1_000),
    ...growthGoals(1_000, 5_000),
    ...Object.keys(BALANCE_CASES).flatMap(balanceGoals),
  ],
  describe: ({ seconds }) =>
    'workers, clients: a simulated rolling deploy and loss of the leader, without gossip between workers; ' +
    'processes: the same with real processes and in a simulation; ' +
    'sockets: the same with all workers in one process; ' +
    `balance: ${seconds} simulated seconds at 80 % load; pick: the CPU time and memory of one client`,
  datagrams: () => 'the default size between real processes',
  run: runFleet,
};

async function runFleet(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(fleetSuite.cases, options.cases)) {
    const systems = selected(fleetSuite.systems, options.systems);
    const measure = (system: string): Promise<Row[]> => measureSystem(name, system, options, progress);
    if (name in BALANCE_CASES) {
      // These figures do not depend on real time, so the systems can run concurrently.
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
    const startMs = size.workers * (sharesProcess ? SOCKET_START_MS : PROCESS_START_MS);
    const cluster = sharesProcess ? {} : LONG_LEASE;
    return { ...size, ...(options.smoke ? phasesOf(options) : REAL_PHASES), cluster, startMs, deployMs: startMs };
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

/** The intervals between the starts of real workers, which all share this machine. */
const PROCESS_START_MS = 900;
const SOCKET_START_MS = 150;
/** With the default lease, the renewals of 100 processes saturate two slow cores. */
const LONG_LEASE = { lease: { ttlMs: 15_000 } };
/** Long enough to measure CPU time, and for that lease to expire. */
const REAL_PHASES = { steadyMs: 15_000, failoverMs: 25_000 };
const SMOKE_SIZE: Size = { workers: 5, clients: 2 };
/** One heap holds all nodes. A large young generation lets most of their garbage die before it is copied. */
const NODE_FLAGS = ['--expose-gc', '--max-old-space-size=8192', '--max-semi-space-size=128'];
