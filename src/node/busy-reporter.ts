import { type Clock, type Logger, leaveTransport, type SocketAddress, type Timer } from '../base/index.js';
import type { BlockedPeriod, StartHandlerWatch, Watch, WatchedWorker } from '../system/index.js';

export interface BusyReporterDependencies {
  readonly runtime: { readonly clock: Clock; readonly logger: Logger };
  /** What the worker registers. */
  readonly self: { readonly id: string; readonly instance: string; readonly methods: readonly { name: string }[] };
  /** The option `lease.busyMsMax`. */
  readonly busyMsMax: number;
  readonly directors: () => readonly SocketAddress[];
  /** `undefined` when there is no watchdog thread. */
  readonly watch: StartHandlerWatch | undefined;
}

/**
 * Gives the watchdog thread what it needs to send busy notices while a handler blocks the worker's event loop: the
 * running handlers, the directors and the ticket key. Afterwards it logs a warning, once per method.
 *
 * Only a handler can make a worker busy, so an idle worker stops all checks until the next one starts.
 */
export class BusyReporter {
  private readonly deps: BusyReporterDependencies;
  private watch: Watch<WatchedWorker> | undefined;
  private readonly warned = new Set<string>();
  private worker: WatchedWorker;
  private starts = 0;
  private startsAtRefresh = 0;
  private idleRefreshes = IDLE_REFRESHES;
  private timer: Timer | undefined;
  private isClosed = false;

  constructor(deps: BusyReporterDependencies) {
    const { self, busyMsMax } = deps;
    this.deps = deps;
    const methods = self.methods.map(({ name }) => name);
    const cells = () => new Float64Array(new SharedArrayBuffer(methods.length * Float64Array.BYTES_PER_ELEMENT));
    const { id, instance } = self;
    const [running, started] = [cells(), cells()];
    this.worker = {
      id,
      instance,
      methods,
      running,
      started,
      isIdle: true,
      busyMsMax,
      ticketKey: undefined,
      directors: [],
    };
  }

  /** Starts the thread, which takes a moment, or sends it the current state. Until then there is nothing to close. */
  start(): void {
    const { watch, runtime } = this.deps;
    this.watch ??= watch?.({
      onBlocked: (period) => this.warn(period),
      onFailure: (error) =>
        runtime.logger.warn({ error }, 'the watchdog thread is not running: a blocked event loop looks like a crash'),
    });
    this.watch?.update(this.worker);
  }

  /** The option `runningOf` of the worker's server. */
  readonly runningOf = (method: string): { count(by: 1 | -1): void } | undefined => {
    const { methods, running, started } = this.worker;
    const index = methods.indexOf(method);
    if (index < 0) return undefined;
    return {
      count: (by) => {
        running[index] = (running[index] as number) + by;
        if (by === -1) return;
        started[index] = ++this.starts;
        if (this.worker.isIdle) this.refresh();
        leaveTransport();
      },
    };
  };

  /** Called when a director sends a new ticket key. */
  useKey(ticketKey: Uint8Array): void {
    // The key may be a view of a large buffer, all of which would be copied to the thread.
    this.refresh(Uint8Array.from(ticketKey));
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    this.watch?.close();
  }

  private refresh(ticketKey = this.worker.ticketKey): void {
    const { deps, worker } = this;
    if (deps.watch === undefined || this.isClosed) return;
    const hasWorked = this.starts > this.startsAtRefresh || worker.running.some((count) => count > 0);
    this.startsAtRefresh = this.starts;
    this.idleRefreshes = hasWorked ? 0 : this.idleRefreshes + 1;
    const isIdle = this.idleRefreshes >= IDLE_REFRESHES;
    const directors = [...deps.directors()];
    const hasMoved = JSON.stringify(directors) !== JSON.stringify(worker.directors);
    if (isIdle !== worker.isIdle || ticketKey !== worker.ticketKey || hasMoved) {
      this.worker = { ...worker, isIdle, ticketKey, directors };
      this.start();
    }
    this.timer?.cancel();
    if (!isIdle) this.timer = deps.runtime.clock.setTimer(REFRESH_MS, () => this.refresh(), { unref: true });
  }

  private warn({ methods, blockedMs }: BlockedPeriod): void {
    const [method = '', ...alsoRunning] = methods;
    if (this.warned.has(method)) return;
    this.warned.add(method);
    this.deps.runtime.logger.warn(
      alsoRunning.length === 0 ? { method, blockedMs } : { method, blockedMs, alsoRunning },
      `a handler of ${method} blocked the event loop, so all other calls to this worker waited: ` +
        'run its service in threads (`threads`, or `flotilla worker --threads N`)',
    );
  }
}

/** How often the list of directors is compared with the thread's. */
const REFRESH_MS = 1_000;
/** A worker is idle after this many refreshes without a handler. Waking the thread costs about as much as a call. */
const IDLE_REFRESHES = 3;
