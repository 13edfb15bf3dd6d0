/** Mutants replay a seed that is known to expose them, because searching for one can take minutes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_ROOT } from '../unit/project/project-root.js';
import { type Mutant, violationOf } from './mutation.js';

const FILE = 'test/sim/mutant-seeds.json';

/**
 * Returns a seed for which the mutant breaks the invariant that it names. A change to the product can alter the run of the
 * stored seed, so the candidates are then searched in order. `UPDATE_SEEDS=1` stores the result.
 *
 * @param suite the prefix of the mutant's name in the file of seeds
 * @throws Error if there is no such seed, or if the mutant crashes
 */
export async function expose(
  suite: string,
  mutant: Mutant,
  candidates: readonly number[],
  simulate: (seed: number) => Promise<unknown>,
): Promise<number> {
  const key = `${suite}: ${mutant.name}`;
  const stored = readSeeds()[key];
  const otherViolations: string[] = [];
  for (const seed of new Set(stored === undefined ? candidates : [stored, ...candidates])) {
    const violation = await violationOf(mutant, () => simulate(seed));
    if (violation === undefined) continue;
    if (mutant.breaks.test(violation)) {
      if (seed !== stored) store(key, seed);
      return seed;
    }
    otherViolations.push(`seed ${seed} fails with ${violation}`);
  }
  const summary = `the mutant "${key}" breaks ${mutant.breaks} for none of ${candidates.length} seeds`;
  throw new Error([summary, ...otherViolations].join('\n'));
}

/** The seeds from 1 to `last`. */
export function seedsUpTo(last: number): number[] {
  return Array.from({ length: last }, (_, at) => at + 1);
}

function readSeeds(): Readonly<Record<string, number>> {
  return JSON.parse(readFileSync(join(PROJECT_ROOT, FILE), 'utf8'));
}

function store(mutant: string, seed: number): void {
  if (process.env.UPDATE_SEEDS === '1') {
    writeFileSync(join(PROJECT_ROOT, FILE), `${JSON.stringify({ ...readSeeds(), [mutant]: seed }, null, 2)}\n`);
  } else {
    console.log(`    ${FILE} is outdated for "${mutant}": run this test with UPDATE_SEEDS=1`);
  }
}
