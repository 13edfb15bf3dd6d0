import type { BenchOptions } from '../harness/arguments.js';
import { Child } from '../harness/child.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import type { BalanceSetup } from '../systems/fleet/balance.js';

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

const BALANCE_CASES: Readonly<Record<string, Case>> = {
  'balance-few': balanceCase({ workers: 200, clients: 4 }, 'resize'),
  'balance-many': balanceCase({ workers: 200, clients: 200 }, 'resize'),
  'balance-few-queued': balanceCase({ workers: 200, clients: 4 }, 'render'),
  'balance-many-queued': balanceCase({ workers: 200, clients: 200 }, 'render'),
};

const CASES: Readonly<Record<string, Case>> = { ...BALANCE_CASES };

/** Measures clusters of up to 5,000 workers, most of them in a simulation. */
export const fleetSuite: Suite = {
  cases: Object.keys(CASES),
  systems: ['flotilla', 'full-mesh'],
  defaults: { seconds: 45, warmupSeconds: 10, rounds: 1 },
  goals: Object.keys(BALANCE_CASES).flatMap(balanceGoals),
  describe: ({ seconds }) => `balance: ${seconds} simulated seconds at 80 % load`,
  run: runFleet,
};

async function runFleet(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(fleetSuite.cases, options.cases)) {
    for (const system of selected(fleetSuite.systems, options.systems)) {
      const measure = CASES[name]?.[system];
      if (measure === undefined) continue;
      const show = (step: string): void => progress.show(`${name}, ${system}: ${step}`);
      const rounds: Figure[][] = [];
      for (let round = 1; round <= options.rounds; round += 1) {
        rounds.push(await measure({ options, seed: `fleet-${round}`, show }));
      }
      rows.push(...medianRows({ suite: 'fleet', case: name, system }, rounds));
    }
  }
  return rows;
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

const SMOKE_SIZE: Size = { workers: 5, clients: 2 };
/** One heap holds all nodes. A large young generation lets most of their garbage die before it is copied. */
const NODE_FLAGS = ['--expose-gc', '--max-old-space-size=4096', '--max-semi-space-size=128'];
