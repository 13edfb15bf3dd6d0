import { messageOf } from '../../../src/base/index.js';
import { parseOverrides, type Scenario, scenarioOf } from './scenario.js';
import { checkRecovery, simulateRecovery } from './simulate.js';

export interface RecoveryCommand {
  readonly seeds: number;
  readonly first: number;
  /** The value of `--with`. */
  readonly overrides: string | undefined;
  /** Prints what all nodes log, and each dial. */
  readonly log: boolean;
  /** Continues after a failure. */
  readonly all: boolean;
}

/** `npm run sim -- recovery`. A single seed also prints its timeline. Returns the exit code. */
export async function simulateRecoveries({ seeds, first, overrides, log, all }: RecoveryCommand): Promise<number> {
  const fixed = overrides === undefined ? {} : parseOverrides(overrides);
  const options = { watchMs: WATCH_MS, timeline: seeds === 1 ? print : undefined, log: log ? print : undefined };
  let failures = 0;
  for (let seed = first; seed < first + seeds; seed += 1) {
    const scenario = scenarioOf(seed, fixed);
    try {
      const result = await simulateRecovery(scenario, options);
      print(`sim: ${describe(scenario)}: ${describeTime(result.afterMs)}; handshakes ${result.handshakes}`);
      checkRecovery(result);
    } catch (error) {
      failures += 1;
      print(`sim: ${describe(scenario)} failed: ${messageOf(error)}`);
      if (all) continue;
      const flags = overrides === undefined ? '' : ` --with ${overrides}`;
      print(`sim: run it again with: npm run sim -- recovery --seeds 1 --first ${seed}${flags}`);
      return 1;
    }
  }
  print(`sim: ${seeds - failures} of ${seeds} clusters from seed ${first} on recovered in time`);
  return failures === 0 ? 0 : 1;
}

function describe({ seed, ...choices }: Scenario): string {
  const pairs = Object.entries(choices).map((pair) => pair.join('='));
  return `seed ${seed} (${pairs.join(',')})`;
}

function describeTime(afterMs: number): string {
  return afterMs > WATCH_MS
    ? `unhealthy after ${WATCH_MS / 1_000} s`
    : `healthy after ${(afterMs / 1_000).toFixed(1)} s`;
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}

/** Longer than the invariant allows, to tell a slow recovery from a collapse. */
const WATCH_MS = 60_000;
