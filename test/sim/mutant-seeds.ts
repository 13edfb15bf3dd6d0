/** Mutants replay a seed that is known to expose them, because searching for one can take minutes. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PROJECT_ROOT } from '../unit/project/project-root.js';

const FILE = 'test/sim/mutant-seeds.json';

/**
 * Returns a seed for which `simulate` fails, and its error. A change to the product can alter the run of the stored seed, so the
 * candidates are then searched in order. `UPDATE_SEEDS=1` stores the result.
 *
 * @throws Error if no seed fails
 */
export async function expose(
  mutant: string,
  candidates: readonly number[],
  simulate: (seed: number) => Promise<unknown>,
): Promise<{ seed: number; error: string }> {
  const stored = readSeeds()[mutant];
  for (const seed of new Set(stored === undefined ? candidates : [stored, ...candidates])) {
    const error = await simulate(seed).then(() => undefined, String);
    if (error === undefined) continue;
    if (seed !== stored) store(mutant, seed);
    return { seed, error };
  }
  throw new Error(`none of ${candidates.length} seeds exposes the mutant "${mutant}"`);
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
