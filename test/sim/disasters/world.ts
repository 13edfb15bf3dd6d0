import { Prng } from '../../../src/base/index.js';
import { GOOD_WEATHER, type WorldOptions } from '../whole/options.js';
import { World } from '../whole/world.js';
import { History } from './history.js';
import type { AppClient, AppWorker, SiteDirector } from './machines.js';
import { ActorRecords } from './use/actors.js';
import type { Copy } from './use/copies.js';
import { JobRecords } from './use/jobs.js';
import { Ticks } from './use/ticks.js';

/** A world in which one cluster follows another at the same addresses, while the clients and workers keep running. */
export class DisasterWorld extends World {
  declare readonly directors: SiteDirector[];
  declare readonly workers: AppWorker[];
  declare readonly clients: AppClient[];
  /** The histories that nodes had to use so far, in the order of their beginnings. */
  readonly histories: History[] = [];
  /** The history that nodes have to use. */
  current = new History('the first cluster', []);
  /** The addresses among which workers and clients choose their options `join` and `directors`. */
  configured: readonly string[] = [];
  /** Describes a fault that no operation may notice. `undefined` while there is no such fault. */
  harmlessFault: string | undefined;
  readonly copies: Copy[] = [];
  readonly actors = new ActorRecords();
  readonly jobs = new JobRecords();
  readonly ticks = new Ticks(this);

  constructor(seed: number, logger?: World['logger']) {
    super(seed, optionsOf(seed), logger);
  }

  override someDirectors(random: Prng): string[] {
    return random.shuffle([...this.configured]).slice(0, 1 + random.int(this.configured.length));
  }

  /** A director has begun to serve. The first of another cluster makes its history the one that nodes have to use. */
  noteServing({ history, metadata }: SiteDirector): void {
    if (metadata === undefined || (history === this.current && history.beganMs.length > 0)) return;
    if (history.beganMs.length === 0) {
      const wrong = history.open(metadata.machine);
      if (wrong !== undefined) this.checks.fail(wrong);
      this.histories.push(history);
    }
    history.beganMs.push(this.nowMs);
    this.current = history;
    this.checks.beginHistory();
    for (const client of this.clients) client.noteHistory();
  }

  /** Brings the current history up to date. */
  followDirectors(): void {
    for (const { history, metadata } of this.directors) if (metadata !== undefined) history.follow(metadata.machine);
  }

  /** Fails the run if an operation has failed that began and ended during one harmless fault. */
  expectSuccess(what: string): (error: unknown) => void {
    const fault = this.harmlessFault;
    return (error) => {
      if (fault !== undefined && fault === this.harmlessFault)
        this.checks.fail(`${what} failed, although ${fault}: ${error}`);
    };
  }

  /** Lets time pass until a promise has settled. @throws Violation if it is rejected or late */
  async finish<T>(what: string, promise: Promise<T>): Promise<T> {
    let isDone = false;
    promise.then(
      () => {
        isDone = true;
      },
      (error: unknown) => this.checks.fail(`${what} has failed: ${String(error)}`),
    );
    await this.demand(ORDER_MS, () => (isDone ? undefined : `${what} has no result`));
    return await promise;
  }

  /** Lets time pass until `problem` finds none. @throws Violation with the problem that remains after `maxMs` */
  async demand(maxMs: number, problem: () => string | undefined): Promise<void> {
    const endMs = this.nowMs + maxMs;
    for (let found = problem(); found !== undefined; found = problem()) {
      if (this.nowMs >= endMs) this.checks.fail(`after ${maxMs} ms, ${found}`);
      await this.run(LOOK_MS);
    }
  }
}

/** The seed chooses the network and the disks as for other clusters. The disasters bring their own machines. */
function optionsOf(seed: number): Partial<WorldOptions> {
  const snapshot = { logBytes: 64 * 1_024, logEntries: 100, keepEntries: 10 };
  const hasSnapshots = new Prng(`snapshots ${seed}`).chance(0.5);
  return {
    directors: 0,
    workers: 0,
    clients: 0,
    valueBytesMax: 0,
    pauseFactor: 3,
    hasList: false,
    oldLevel: undefined,
    isMemoryFirst: false,
    settings: { raft: { ...GOOD_WEATHER.settings.raft, ...(hasSnapshots && { snapshot }) } },
  };
}

const LOOK_MS = 50;
const ORDER_MS = 60_000;
