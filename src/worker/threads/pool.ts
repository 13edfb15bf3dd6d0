import { basename } from 'node:path';
import { type Clock, FlotillaError, type Logger, messageOf, type Timer } from '../../base/index.js';
import { usableCores } from './cpu-limit.js';
import type { PoolSettings } from './in-threads.js';
import type { Implemented } from './messages.js';
import type { CallPool, PooledCall } from './pooled-call.js';
import type { Reaper } from './reaper.js';
import { Runner, type RunnerHost } from './runner.js';

/** Keeps a fixed number of runners with one module alive, and assigns calls to them. */
export class Pool implements RunnerHost, CallPool {
  readonly settings: PoolSettings;
  readonly size: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly reaper: Reaper;
  readonly methods: CallPool['methods'] = new Map();
  readonly lenders = new Set<PooledCall>();
  readonly nestedStreams = new Set<PooledCall>();
  private readonly runners = new Set<Runner>();
  /** Runners that are lost, but have not exited. */
  private readonly exiting = new Set<Runner>();
  private readonly waiting = new Set<PooledCall>();
  private state: 'starting' | 'serving' | 'closed' = 'starting';
  private retry: Timer | undefined;

  constructor(settings: PoolSettings, { clock, logger, reaper }: Pick<Pool, 'clock' | 'logger' | 'reaper'>) {
    this.settings = settings;
    this.size = settings.threads ?? usableCores();
    this.clock = clock;
    this.logger = logger;
    this.reaper = reaper;
  }

  /** Resolves when every runner has loaded the module. @throws FlotillaError `SERVICE_INVALID` */
  async start(): Promise<Implemented> {
    const [implemented] = await Promise.all(Array.from({ length: this.size }, () => this.addRunner()));
    if (this.state === 'starting') this.state = 'serving';
    this.refill();
    return implemented as Implemented;
  }

  /** What the pool is waiting for at its start. */
  loading(): string | undefined {
    if (this.state !== 'starting') return undefined;
    const { module, kind } = this.settings;
    const ready = [...this.runners].filter(({ state }) => state === 'ready').length;
    return `loading ${basename(module)}: ${ready} of ${this.size} ${kind === 'process' ? 'processes' : 'threads'} ready`;
  }

  /** Set while no runner is left, and none may be started. */
  stuck(): string | undefined {
    if (this.runners.size > 0 || this.exiting.size < 2 * this.size) return undefined;
    return `all threads of ${basename(this.settings.module)} are stuck in cancelled calls: use inProcesses`;
  }

  submit(call: PooledCall): void {
    const problem = this.state === 'closed' ? CLOSED : this.stuck();
    if (problem !== undefined) call.fail(new Error(problem));
    else if (!this.assign(call)) this.waiting.add(call);
  }

  remove(call: PooledCall): void {
    this.waiting.delete(call);
    this.nestedStreams.delete(call);
    this.dispatch();
  }

  dispatch(): void {
    for (const call of this.waiting) {
      if (this.assign(call)) this.waiting.delete(call);
      else if (this.lenders.size === 0 && this.nestedStreams.size < this.size) return;
    }
  }

  onLost(runner: Runner, crash: unknown): void {
    const { module, kind } = this.settings;
    this.runners.delete(runner);
    this.exiting.add(runner);
    if (crash !== undefined) this.logger.error({ module, err: crash }, `an idle ${kind} has crashed`);
    void runner.exited.promise.then(() => {
      this.exiting.delete(runner);
      if (crash === undefined) this.refill();
    });
    // The replacement normally starts after the exit, so that the two do not hold memory, or a GPU, concurrently.
    this.clock.setTimer(RETRY_MS, () => this.refill(), { unref: true });
  }

  /** Resolves when all runners have exited. */
  async close(): Promise<void> {
    this.state = 'closed';
    this.retry?.cancel();
    this.failWaiting(new Error(CLOSED));
    for (const runner of this.runners) runner.stop(new Error(CLOSED));
    await Promise.all([...this.exiting].map(({ exited }) => exited.promise));
  }

  private assign(call: PooledCall): boolean {
    for (const runner of this.runners) {
      if (runner.state !== 'ready' || runner.calls.size > 0) continue;
      call.begin(runner);
      return true;
    }
    for (const lender of this.lenders) if (lender.host(call)) return true;
    if (!this.isFullOfNestedStreams()) return false;
    for (const stream of this.nestedStreams) if (stream.hostSibling(call)) return true;
    return false;
  }

  /** Otherwise a runner becomes free without help, and a call can have it alone. */
  private isFullOfNestedStreams(): boolean {
    const streams = this.nestedStreams;
    return streams.size >= this.size && new Set([...streams].map(({ runner }) => runner)).size >= this.size;
  }

  /** Threads that are stuck in an addon never exit, so their number is limited. */
  private refill(): void {
    if (this.state !== 'serving' || this.retry !== undefined) return;
    const stuck = this.stuck();
    if (stuck !== undefined) this.onNotReplaced(new Error(stuck));
    const missing = Math.min(this.size, 2 * this.size - this.exiting.size) - this.runners.size;
    for (let count = 0; count < missing; count++) this.addRunner().catch(this.onNotReplaced);
  }

  private async addRunner(): Promise<Implemented> {
    try {
      const runner = new Runner(this);
      this.runners.add(runner);
      const implemented = await runner.loaded.promise;
      this.dispatch();
      return implemented;
    } catch (cause) {
      const { module, kind } = this.settings;
      this.retry ??= this.clock.setTimer(RETRY_MS, this.onRetry, { unref: true });
      const message = `${module} cannot be loaded in a ${kind}: ${messageOf(cause)}`;
      throw new FlotillaError('SERVICE_INVALID', message, { cause });
    }
  }

  private readonly onRetry = (): void => {
    this.retry = undefined;
    this.refill();
  };

  private readonly onNotReplaced = (err: unknown): void => {
    if (this.state === 'closed') return;
    this.logger.error({ err }, `a ${this.settings.kind} cannot be replaced yet`);
    if (![...this.runners].some(({ state }) => state === 'ready')) this.failWaiting(err);
  };

  private failWaiting(error: unknown): void {
    for (const call of this.waiting) call.fail(error);
    this.waiting.clear();
  }
}

const RETRY_MS = 1_000;
const CLOSED = 'the worker is closed';
