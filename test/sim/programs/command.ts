import { fileURLToPath } from 'node:url';
import { Progress } from '../progress.js';
import { runSeeds, type SeedResult } from '../seeds.js';
import { Violation } from '../whole/checks.js';
import { type ClusterCommand, printingLogger } from '../whole/command.js';
import { EPISODE_KINDS, type Episode } from './episodes.js';
import { INVARIANTS } from './invariants.js';
import { headingOf, type RunOptions, simulateProgram } from './simulate.js';

export interface ProgramCommand extends Omit<ClusterCommand, 'faults'> {
  /** The names of the episodes to play, for a single seed. `undefined` means all. */
  readonly episodes: readonly string[] | undefined;
}

/** `npm run sim -- programs`. Returns the exit code. */
export async function simulatePrograms({ seeds, first, log, all, episodes }: ProgramCommand): Promise<number> {
  if (log || episodes !== undefined) {
    return await repeat(first, { kinds: episodes?.map(episodeKindOf), logger: log ? printingLogger : undefined });
  }
  const program = fileURLToPath(new URL('./batch.js', import.meta.url));
  const progress = new Progress(seeds);
  const total = new Map<string, number>();
  const failures: string[] = [];
  let done = 0;
  const onResult = ({ seed, counts = {}, error }: SeedResult): void => {
    for (const [what, count] of Object.entries(counts)) total.set(what, (total.get(what) ?? 0) + count);
    if (error !== undefined) {
      failures.push(error);
      progress.end();
      print(`seed ${seed} failed: ${error}`);
    }
    progress.show(++done);
  };
  await runSeeds({ program, first, count: seeds, onResult, goesOn: all });
  progress.end();
  if (failures.length === 0) {
    const counts = [...total].map((entry) => entry.join(' '));
    print(`ok, ${seeds} programs from seed ${first} on in ${progress.seconds.toFixed(1)} s`);
    print(`calls: ${counts.sort().join(', ')}`);
    return 0;
  }
  if (!all) return 1;
  print(`${failures.length} of ${seeds} programs from seed ${first} on have failed`);
  for (const { name } of INVARIANTS) {
    print(`${failures.filter((failure) => failure.includes(headingOf(name))).length} ${headingOf(name)}`);
  }
  return 1;
}

async function repeat(seed: number, options: RunOptions): Promise<number> {
  try {
    await simulateProgram(seed, options);
    print(`ok, the program of seed ${seed}`);
    return 0;
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    print(`seed ${seed} failed: ${error.message}`);
    return 1;
  }
}

function episodeKindOf(name: string): Episode['kind'] {
  const kind = EPISODE_KINDS.find((each) => each === name);
  if (kind === undefined) throw new Error(`${JSON.stringify(name)} is no episode; choose ${EPISODE_KINDS.join(', ')}`);
  return kind;
}

function print(line: string): void {
  process.stdout.write(`sim: ${line}\n`);
}
