import type { StrategyName } from '../../src/config/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected } from '../harness/suite.js';
import { simulateBalancing } from '../systems/balancing/simulation.js';
import { SITUATIONS } from '../systems/balancing/situations.js';

const DEFAULT_STRATEGY = 'leastConnections';
const STRATEGIES: readonly StrategyName[] = [DEFAULT_STRATEGY, 'roundRobin', 'p2c'];

/**
 * Compares the balancing strategies in a simulated cluster, so its figures do not depend on the machine.
 *
 * Four workers with four cores each serve callers in a closed loop, and no call is retried. {@link SITUATIONS} defines
 * the cases. Calls that wait for a slot go to the first free worker under every strategy, so those cases do not
 * distinguish the strategies.
 */
export const balancingSuite: Suite = {
  cases: Object.keys(SITUATIONS),
  systems: STRATEGIES,
  plotted: ['successesPerS', 'failedShare'],
  defaults: { seconds: 60, warmupSeconds: 0, rounds: 1 },
  goals: [
    ...Object.keys(SITUATIONS).map(notWorseThanRoundRobin),
    { case: 'broken', system: DEFAULT_STRATEGY, metric: 'failedShare', atMost: 5 },
  ],
  describe: ({ seconds }) => `${seconds} simulated seconds, 4 workers with 4 cores each, 0.25 ms one way`,
  datagrams: () => 'simulated',
  run: runBalancing,
};

function notWorseThanRoundRobin(name: string): Goal {
  const against = { system: 'roundRobin' };
  return { case: name, system: DEFAULT_STRATEGY, metric: 'successesPerS', against, atLeast: 0.95 };
}

async function runBalancing(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const [name, situation] of Object.entries(SITUATIONS)) {
    if (!selected(balancingSuite.cases, options.cases).includes(name)) continue;
    for (const strategy of selected(STRATEGIES, options.systems) as StrategyName[]) {
      progress.show(`${name}, ${strategy}`);
      const rounds: Figure[][] = [];
      for (let round = 1; round <= options.rounds; round += 1) {
        const measureMs = options.seconds * 1_000;
        rounds.push(await simulateBalancing({ ...situation, strategy, seed: `balancing-${round}`, measureMs }));
      }
      rows.push(...medianRows({ suite: 'balancing', case: name, system: strategy }, rounds));
    }
  }
  return rows;
}
