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

/**
 * Whether no other socket test may run alongside the file. Most of these judge a whole cluster under load. The rollback keeps
 * its load running until it ends, so it uses more CPU time the longer it has to wait for a core.
 */
export function isExclusive(file: string): boolean {
  return /^test\/process\/(?:(?:application|chaos|demo|soak)\/.*|upgrade\/rollback)\.full\.ts$/.test(file);
}

/** Whether the file takes minutes, so that it would still run after all others if it started late. */
export function isLong(file: string): boolean {
  return /^test\/process\/(?:attack|package|upgrade)\/.*\.full\.ts$/.test(file);
}

/** Whether the file may not share its process with earlier or later files. */
export function needsOwnProcess(file: string): boolean {
  return OWN_PROCESS.some((prefix) => file.startsWith(prefix));
}

const OWN_PROCESS: readonly string[] = [
  // It looks for leaks, and an earlier file may have left an endpoint open.
  'test/integration/ownership/endings.',
  // These replace the readings of the system clock. Restoring them turns the monotonic time back, so that the pauses which the
  // process has recorded would lie in the future of later files.
  'test/integration/etcd/client-trust.',
  'test/sim/programs/',
];

/** The time limit of a test, which `npx mocha` reads from the same file. */
export function testTimeoutMs(): number {
  return JSON.parse(readFileSync('.mocharc.json', 'utf8')).timeout;
}
