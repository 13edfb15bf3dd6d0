import { fileURLToPath } from 'node:url';
import { Progress } from '../progress.js';
import { runSeeds, type SeedResult } from '../seeds.js';
import { type ClusterCommand, printingLogger } from '../whole/command.js';
import { DISASTER_KINDS, type DisasterKind } from './disasters.js';
import { simulateDisasters } from './simulate.js';

export interface DisasterCommand extends Omit<ClusterCommand, 'faults'> {
  /** The disasters that every seed plays. `undefined` lets the seed choose. */
  readonly episodes: readonly string[] | undefined;
}

/** `npm run sim -- disasters`: returns the exit code. */
export async function runDisasters({ seeds, first, log, all, episodes }: DisasterCommand): Promise<number> {
  const kinds = episodes && checkKinds(episodes);
  if (log) return await replay(first, kinds);
  const progress = new Progress(seeds);
  const total = new Map<string, number>();
  let done = 0;
  let failures = 0;
  const onResult = ({ seed, counts = {}, error }: SeedResult): void => {
    for (const [what, count] of Object.entries(counts)) total.set(what, (total.get(what) ?? 0) + count);
    if (error !== undefined) {
      failures += 1;
      progress.end();
      print(`sim: seed ${seed} failed: ${error}\nsim: repeat it with: ${replayCommand(seed, kinds)}`);
    }
    done += 1;
    progress.show(done);
  };
  const program = fileURLToPath(new URL('./batch.js', import.meta.url));
  await runSeeds({ program, args: kinds, first, count: seeds, goesOn: all, onResult });
  progress.end();
  const verdict = failures === 0 ? 'ok,' : `${failures} failed of`;
  print(`sim: ${verdict} ${done} clusters with disasters from seed ${first} on in ${progress.seconds.toFixed(1)} s`);
  print(`sim: ${[...total].map((entry) => entry.join(' ')).join(', ')}`);
  return failures === 0 ? 0 : 1;
}

function replayCommand(seed: number, kinds: readonly DisasterKind[] | undefined): string {
  return `npm run sim -- disasters --first ${seed}${kinds === undefined ? '' : ` --episodes ${kinds}`} --log`;
}

function checkKinds(episodes: readonly string[]): DisasterKind[] {
  const kinds = episodes.flatMap((name) => DISASTER_KINDS.filter((kind) => kind === name));
  if (kinds.length < episodes.length)
    throw new Error(`--episodes is ${episodes}; allowed: ${DISASTER_KINDS.join(', ')}`);
  if (kinds.includes('restart') && kinds.some((kind) => kind !== 'restart')) {
    throw new Error('--episodes restart is for directors without disks, and cannot be combined with others');
  }
  return kinds;
}

async function replay(seed: number, kinds: readonly DisasterKind[] | undefined): Promise<number> {
  try {
    print(`sim: ok, ${JSON.stringify(await simulateDisasters(seed, { kinds, logger: printingLogger }))}`);
    return 0;
  } catch (error) {
    print(`sim: seed ${seed} failed: ${error instanceof Error ? error.stack : String(error)}`);
    return 1;
  }
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
