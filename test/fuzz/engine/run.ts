import { setImmediate } from 'node:timers/promises';
import { Prng } from '../../../src/base/index.js';
import { Corpus } from './corpus.js';
import { Mutator } from './mutator.js';
import { type FuzzTarget, INPUT_BYTES_MAX } from './target.js';

export interface RunOptions {
  readonly words: readonly (string | number)[];
  /** Inputs to begin with, in addition to the seeds. */
  readonly corpus: readonly Uint8Array[];
  readonly runs: number;
  readonly seed: string;
  readonly status: Status;
}

/** Memory that the thread of the run shares with the one that watches it. */
export interface Status {
  /** Indexed by {@link AT}. */
  readonly numbers: Int32Array;
  readonly input: Uint8Array;
}

export const AT = { runs: 0, inputs: 1, branches: 2, inputBytes: 3 } as const;

export interface RunResult {
  /** The shortest inputs for the branches that neither the seeds nor the stored corpus have reached. */
  readonly found: readonly Uint8Array[];
  readonly fault: { readonly input: Uint8Array; readonly message: string } | undefined;
}

/** Gives random inputs to a target until one fails. */
export class Run {
  private readonly options: RunOptions;
  private readonly target: FuzzTarget;
  private readonly counters: Uint8Array;
  private corpus: Corpus;
  private runs = 0;

  constructor(options: RunOptions, target: FuzzTarget, counters: Uint8Array) {
    this.options = options;
    this.target = target;
    this.counters = counters;
    this.corpus = new Corpus(counters);
  }

  async start(): Promise<RunResult> {
    const { options, corpus } = this;
    const known: Uint8Array[] = [NOTHING];
    for await (const seed of this.target.seeds()) known.push(Uint8Array.from(seed));
    known.push(...options.corpus);
    for (const input of known) {
      const fault = await this.try(input);
      if (fault !== undefined) return { found: [], fault: { input, message: fault } };
    }
    const random = new Prng(options.seed);
    const mutator = new Mutator(random, options.words, INPUT_BYTES_MAX);
    while (this.runs < options.runs) {
      // Node.js frees some resources, such as those of zlib, only between event-loop iterations.
      if (this.runs % RUNS_PER_TURN === 0) await setImmediate();
      const input = mutator.mutate(corpus.pick(random), corpus.pick(random));
      const fault = await this.try(input);
      if (fault !== undefined) return { found: [], fault: { input: await this.shorten(input, fault), message: fault } };
    }
    return { found: await this.distill(known), fault: undefined };
  }

  /** Returns what went wrong, if anything. */
  private async try(input: Uint8Array): Promise<string | undefined> {
    const { numbers, input: shown } = this.options.status;
    shown.set(input);
    numbers[AT.inputBytes] = input.length;
    this.counters.fill(0);
    const startMs = performance.now();
    try {
      // The decoder gets a copy, because what it changes must not get into the corpus.
      const pending = this.target.fuzz(Buffer.from(input));
      if (pending !== undefined) await pending;
    } catch (error) {
      return String(error);
    }
    if (performance.now() - startMs > SLOW_MS && (await this.isSlow(input))) {
      return `the input took more than ${SLOW_MS} ms each time`;
    }
    this.corpus.offer(input);
    this.runs += 1;
    numbers[AT.runs] = this.runs;
    numbers[AT.inputs] = this.corpus.inputs.length;
    numbers[AT.branches] = this.corpus.branchCount;
    return undefined;
  }

  /** Garbage collection can make any input slow, but not each time. */
  private async isSlow(input: Uint8Array): Promise<boolean> {
    for (let left = SLOW_TRIES; left > 0; left -= 1) {
      const startMs = busyMs();
      await this.target.fuzz(Buffer.from(input));
      if (busyMs() - startMs <= SLOW_MS) return false;
    }
    return true;
  }

  /** Removes parts of an input as long as the target fails with the same message. */
  private async shorten(input: Uint8Array, fault: string): Promise<Uint8Array> {
    let shortest = input;
    for (let size = 1_024; size >= 1; size /= 2) {
      for (let at = 0; at < shortest.length;) {
        const shorter = Buffer.concat([shortest.subarray(0, at), shortest.subarray(at + size)]);
        const message = await this.try(shorter);
        if (message !== undefined && firstLine(message) === firstLine(fault)) shortest = shorter;
        else at += size;
      }
    }
    return shortest;
  }

  private async distill(known: readonly Uint8Array[]): Promise<Uint8Array[]> {
    const inputs = this.corpus.inputs.toSorted((a, b) => a.length - b.length);
    this.corpus = new Corpus(this.counters);
    for (const input of known) await this.try(input);
    const found: Uint8Array[] = [];
    for (const input of inputs) {
      const before = this.corpus.branchCount;
      await this.try(input);
      if (this.corpus.branchCount > before) found.push(input);
    }
    return found;
  }
}

/** CPU time of this process, because wall time also passes while other processes run. Reading it is slow. */
export function busyMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

function firstLine(text: string): string | undefined {
  return text.split('\n', 1)[0];
}

/** Twice the time for which a peer may keep a node's event loop busy, because the counters take time as well. */
const SLOW_MS = 100;
const RUNS_PER_TURN = 1_000;
const SLOW_TRIES = 9;
const NOTHING = new Uint8Array(0);
