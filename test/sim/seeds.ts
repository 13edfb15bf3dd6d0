import { type ChildProcess, fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { SIMULATION_HEAP } from '../support/simulation-heap.js';

/** The result of one seed. */
export interface SeedResult {
  readonly seed: number;
  /** Event counts by name. */
  readonly counts: Readonly<Record<string, number>> | undefined;
  /** Why the run failed, if it did. */
  readonly error: string | undefined;
}

export interface SeedsOptions {
  /** The program of one process. It answers each seed with a {@link SeedResult}. */
  readonly program: string;
  /** Its arguments. */
  readonly args?: readonly string[] | undefined;
  readonly first: number;
  readonly count: number;
  readonly onResult?: ((result: SeedResult) => void) | undefined;
  /** Runs all seeds, even after a failure. */
  readonly goesOn?: boolean | undefined;
}

/**
 * Runs many seeds in one process per CPU core, handing each process one seed at a time. Returns the first failure, and
 * stops there unless `goesOn` is set.
 */
export async function runSeeds({ program, args = [], first, count, onResult, goesOn = false }: SeedsOptions) {
  const children = new Set<ChildProcess>();
  let next = first;
  let failed: SeedResult | undefined;
  const nextSeed = (): number | undefined => {
    if ((failed !== undefined && !goesOn) || next === first + count) return undefined;
    next += 1;
    return next - 1;
  };
  const onDone = (result: SeedResult): void => {
    onResult?.(result);
    if (result.error === undefined) return;
    failed ??= result;
    if (goesOn) return;
    for (const child of children) child.kill();
  };
  const work = async (): Promise<void> => {
    for (let seed = nextSeed(); seed !== undefined; seed = nextSeed()) {
      const child = fork(program, args, { execArgv: [...process.execArgv, ...SIMULATION_HEAP] });
      children.add(child);
      await runProcess(child, seed, nextSeed, onDone).finally(() => children.delete(child));
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, work));
  return failed;
}

/** The main function of a {@link SeedsOptions.program}. */
export function answerSeeds(simulate: (seed: number) => Promise<SeedResult['counts']>): void {
  process.on('message', (seed: number) => {
    const answer = (result: Omit<SeedResult, 'seed'>): void => void process.send?.({ seed, ...result });
    simulate(seed).then(
      (counts) => answer({ counts, error: undefined }),
      (error: unknown) => answer({ counts: undefined, error: error instanceof Error ? error.stack : String(error) }),
    );
  });
}

/** Resolves when the process has ended, after `SEEDS_PER_PROCESS` seeds or when there are no more. */
function runProcess(
  child: ChildProcess,
  firstSeed: number,
  nextSeed: () => number | undefined,
  onDone: (result: SeedResult) => void,
): Promise<void> {
  return new Promise((resolve, reject) => {
    let seed: number | undefined = firstSeed;
    let left = SEEDS_PER_PROCESS;
    child.send(seed);
    child.on('message', (result: SeedResult) => {
      left -= 1;
      seed = undefined;
      onDone(result);
      seed = left > 0 ? nextSeed() : undefined;
      if (seed === undefined) child.kill();
      else child.send(seed);
    });
    child.on('error', reject);
    child.on('exit', (code, signal) => {
      if (seed === undefined || signal === 'SIGTERM') resolve();
      else reject(new Error(`the process for seed ${seed} ended with ${signal ?? `code ${code}`}`));
    });
  });
}

/** A process exits after this many seeds, in case simulations leak. The first 50 take twice as long. */
const SEEDS_PER_PROCESS = 1000;
