/** Finds test files, and classifies them by their path: `test/KIND/AREA/NAME.TIER.ts`. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { relative, sep } from 'node:path';

export const TIERS: readonly string[] = ['test', 'slow', 'engine', 'full', 'smoke'];

/** The named files, and the files of these tiers in the named folders. Throws for a path that selects none. */
export function findTestFiles(tiers: readonly string[], paths: readonly string[]): string[] {
  const files = readdirSync('test', { recursive: true, encoding: 'utf8' })
    .map((file) => `test/${file.replaceAll(sep, '/')}`)
    .filter((file) => isInTier(file, TIERS));
  const selected = paths.flatMap((path) => {
    if (!existsSync(path)) throw new Error(`${path} does not exist`);
    const wanted = relative('.', path).replaceAll(sep, '/');
    const found = files.filter((file) => file === wanted || (file.startsWith(`${wanted}/`) && isInTier(file, tiers)));
    if (found.length === 0) throw new Error(`${path} has no test file named *.${tiers.join('.ts or *.')}.ts`);
    return found;
  });
  return [...new Set(selected)].sort();
}

function isInTier(file: string, tiers: readonly string[]): boolean {
  return tiers.some((tier) => file.endsWith(`.${tier}.ts`));
}

/** Whether the file's result depends only on its inputs, and not on timing. The others are called socket tests. */
export function isDeterministic(file: string): boolean {
  return !/^test\/(?:integration|process)\//.test(file);
}

/** Whether the file judges a whole cluster under load, so that no other socket test may run alongside it. */
export function isExclusive(file: string): boolean {
  return /^test\/process\/(?:application|chaos|demo|soak)\/.*\.full\.ts$/.test(file);
}

/** Whether the file takes minutes, so that it would still run after all others if it started late. */
export function isLong(file: string): boolean {
  return /^test\/process\/(?:attack|package|upgrade)\/.*\.full\.ts$/.test(file);
}

/** Whether the file looks for leaks in its process, where an earlier file may have left an endpoint open. */
export function needsNewProcess(file: string): boolean {
  return file.startsWith('test/integration/ownership/endings.');
}

/** The time limit of a test, which `npx mocha` reads from the same file. */
export function testTimeoutMs(): number {
  return JSON.parse(readFileSync('.mocharc.json', 'utf8')).timeout;
}
