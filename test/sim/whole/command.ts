import { fork } from 'node:child_process';
import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import type { Logger } from '../../../src/base/index.js';
import { Progress } from '../progress.js';
import { runSeeds } from '../seeds.js';
import type { Fault } from './faults.js';
import type { Machine } from './machine.js';
import { OUTAGES_COUNT, type OutageResult } from './outages.js';
import { replayCommand } from './replay.js';
import { shrinkFaults } from './shrink.js';
import { faultsOf, simulateWhole, worldOf } from './simulate.js';

export interface ClusterCommand {
  readonly seeds: number;
  readonly first: number;
  /** The indices of the faults to inject. `undefined` means all faults of the seed. */
  readonly faults: readonly number[] | undefined;
  /** Prints what all nodes log. */
  readonly log: boolean;
  /** Simulates all clusters, even after a failure, and prints each failure. */
  readonly all: boolean;
}

/** `npm run sim -- clusters`: returns the exit code. */
export async function simulateClusters({ seeds, first, faults, log, all }: ClusterCommand): Promise<number> {
  if (faults !== undefined || log) return await repeat(first, faults, log);
  const progress = new Progress(seeds);
  const total: Record<string, number> = {};
  let done = 0;
  let failures = 0;
  const program = fileURLToPath(new URL('./batch.js', import.meta.url));
  const failed = await runSeeds({
    program,
    first,
    count: seeds,
    goesOn: all,
    onResult: ({ seed, counts, error }) => {
      for (const [what, count] of Object.entries(counts ?? {})) total[what] = (total[what] ?? 0) + count;
      done += 1;
      if (all && error !== undefined) {
        failures += 1;
        progress.end();
        print(`sim: seed ${seed} failed: ${error}`);
      }
      progress.show(done);
    },
  });
  progress.end();
  if (failed !== undefined && all) {
    print(`sim: ${failures} of ${seeds} clusters from seed ${first} on have failed`);
    return 1;
  }
  if (failed === undefined) {
    const counts = Object.entries(total).map(([what, count]) => `${what} ${count}`);
    print(`sim: ok, ${seeds} clusters from seed ${first} on in ${progress.seconds.toFixed(1)} s`);
    print(`sim: ${counts.join(', ')}`);
    return 0;
  }
  print(`sim: seed ${failed.seed} failed: ${failed.error}`);
  await explain(failed.seed);
  return 1;
}

/** `npm run sim -- outages`: prints what users notice of each fault, over `runs` runs each. */
export async function printOutages(runs: number): Promise<number> {
  const progress = new Progress(OUTAGES_COUNT, 'faults');
  const results: OutageResult[] = [];
  let next = 0;
  let done = 0;
  const measure = async (): Promise<void> => {
    for (let number = next++; number < OUTAGES_COUNT; number = next++) {
      results[number] = await outageOf(number, runs);
      done += 1;
      progress.show(done);
    }
  };
  await Promise.all(Array.from({ length: availableParallelism() }, measure));
  progress.end();
  print('| fault | longest time without a write: median, worst | failed idempotent calls | other failed calls |');
  print('|---|---|---|---|');
  for (const { name, gapsMs, calls } of results) {
    const seconds = [gapsMs[gapsMs.length >> 1], gapsMs.at(-1)].map((ms = 0) => `${(ms / 1_000).toFixed(1)} s`);
    const [idempotent, other] = [calls.idempotent, calls.other].map(({ total, failed }) => `${failed} of ${total}`);
    print(`| ${name} | ${seconds.join(', ')} | ${idempotent} | ${other} |`);
  }
  return 0;
}

/** Measures in a separate process, because simulated processes that were killed leak memory. */
function outageOf(number: number, runs: number): Promise<OutageResult> {
  return new Promise((resolve, reject) => {
    const child = fork(fileURLToPath(new URL('./outage-batch.js', import.meta.url)), [String(number), String(runs)]);
    child.on('message', resolve);
    child.on('error', reject);
    child.on('exit', (code) => reject(new Error(`the process for fault ${number} ended with code ${code}`)));
  });
}

/** Shrinks the faults of a failing seed to the necessary ones, and prints how to reproduce the run with them. */
async function explain(seed: number): Promise<void> {
  const all = faultsOf(worldOf(seed));
  print(`sim: looking for the smallest list of the ${all.length} faults that still fails`);
  const left = await shrinkFaults(all, (faults) => fails(seed, faults));
  for (const { atMs, kind, forMs, choice } of left) print(`sim:   ${choice}: ${kind} at ${atMs} ms for ${forMs} ms`);
  const numbers = left.map(({ choice }) => choice).join(',');
  print(`sim: repeat it with: ${replayCommand(seed, ` --faults '${numbers}' --log`)}`);
}

async function fails(seed: number, faults: readonly Fault[]): Promise<boolean> {
  return await simulateWhole({ seed, faults }).then(
    () => false,
    () => true,
  );
}

async function repeat(seed: number, numbers: readonly number[] | undefined, log: boolean): Promise<number> {
  const all = faultsOf(worldOf(seed));
  const faults = numbers === undefined ? all : all.filter((_, index) => numbers.includes(index));
  try {
    const counts = await simulateWhole({ seed, faults, ...(log && { logger: printingLogger }) });
    print(`sim: ok, ${JSON.stringify(counts)}`);
    return 0;
  } catch (error) {
    print(`sim: seed ${seed} failed: ${error instanceof Error ? error.stack : String(error)}`);
    return 1;
  }
}

export function printingLogger({ id, world }: Machine): Logger {
  const at = (level: string) => (fields: object, message: string) =>
    print(`${Math.round(world.nowMs)} ms ${id} ${level}: ${message} ${JSON.stringify(fields)}`);
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}

function print(line: string): void {
  process.stdout.write(`${line}\n`);
}
