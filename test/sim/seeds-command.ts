import { fileURLToPath } from 'node:url';
import { Progress } from './progress.js';
import { runSeeds, type SeedResult } from './seeds.js';

/** `npm run sim -- KIND`, which runs the `batch.ts` of that folder. Returns the exit code. */
export async function simulateSeeds(
  kind: 'actors' | 'partitions' | 'families' | 'tenants',
  count: number,
  first: number,
): Promise<number> {
  const program = fileURLToPath(new URL(`./${kind}/batch.js`, import.meta.url));
  const progress = new Progress(count);
  const total = new Map<string, number>();
  let done = 0;
  const onResult = ({ counts = {} }: SeedResult): void => {
    for (const [what, number] of Object.entries(counts)) total.set(what, (total.get(what) ?? 0) + number);
    progress.show(++done);
  };
  const failed = await runSeeds({ program, first, count, onResult });
  progress.end();
  if (failed !== undefined) {
    process.stderr.write(`sim: seed ${failed.seed} failed: ${failed.error}\n`);
    process.stderr.write(`sim: run it again with: npm run sim -- ${kind} --seeds 1 --first ${failed.seed}\n`);
    return 1;
  }
  process.stdout.write(
    `sim: ok, ${count} clusters with ${kind} from seed ${first} on in ${progress.seconds.toFixed(1)} s\n`,
  );
  process.stdout.write(`sim: ${[...total].map((entry) => entry.join(' ')).join(', ')}\n`);
  return 0;
}
