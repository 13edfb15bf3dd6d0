import { type Clock, LIMITS, type Timer } from '../base/index.js';
import { RegistryService, type RegistryWatcher } from '../registry/index.js';
import { methodRef } from '../rpc/index.js';

/** The calls of one method in a client's queue. */
export interface QueueReport {
  readonly method: string;
  /** Set for the part of them whose filter requires this tag: `name=value`. */
  readonly tag: string | undefined;
  waiting: number;
  oldestWaitMs: number;
  busySlots: number;
}

/**
 * Reports to the director, for operators, the failures that only this client can observe: calls to methods that no
 * worker serves, and ejected workers. It sends at most one small message every 10 s, and none if there is nothing to
 * report. While calls are queued, it also reports the queue every second. Lost reports are not retried.
 */
export class ClientReporter {
  private readonly watcher: Pick<RegistryWatcher, 'director' | 'isConnected'>;
  private readonly clock: Clock;
  private readonly missing = new Map<string, number>();
  private readonly ejected = new Set<string>();
  private lastMs = Number.NEGATIVE_INFINITY;
  private timer: Timer | undefined;
  private queueTimer: Timer | undefined;
  private hasReportedQueues = false;
  private isClosed = false;

  constructor(watcher: Pick<RegistryWatcher, 'director' | 'isConnected'>, clock: Clock) {
    this.watcher = watcher;
    this.clock = clock;
  }

  /** Called for each call of a method that no worker serves. */
  reportUnserved(method: string): void {
    const calls = this.missing.get(method);
    if (calls === undefined && this.missing.size >= ITEMS_MAX) return;
    this.missing.set(method, (calls ?? 0) + 1);
    this.scheduleReport();
  }

  reportEjection(worker: string): void {
    if (this.ejected.size < ITEMS_MAX) this.ejected.add(worker);
    this.scheduleReport();
  }

  /** Reports the queue until it is empty. */
  reportQueues(queue: { report(): readonly QueueReport[] }): void {
    if (this.queueTimer !== undefined || this.isClosed) return;
    const report = (): void => {
      const queues = queue.report();
      this.queueTimer = undefined;
      if (queues.length > 0) this.reportQueues(queue);
      void this.sendQueues(queues, TIMEOUT_MS);
    };
    this.queueTimer = this.clock.setTimer(QUEUE_REPORT_INTERVAL_MS, report, { unref: true });
  }

  /** Flushes the pending report and waits briefly for its delivery, because many programs exit after a failed call. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.queueTimer?.cancel();
    this.timer?.cancel();
    await Promise.all([this.sendQueues([], CLOSE_TIMEOUT_MS), this.timer && this.send(CLOSE_TIMEOUT_MS)]);
  }

  private scheduleReport(): void {
    if (this.timer !== undefined || this.isClosed) return;
    const waitMs = Math.max(FIRST_REPORT_MS, this.lastMs + REPORT_INTERVAL_MS - this.clock.nowMs());
    this.timer = this.clock.setTimer(waitMs, () => void this.send(TIMEOUT_MS), { unref: true });
  }

  private async send(timeoutMs: number): Promise<void> {
    this.timer = undefined;
    this.lastMs = this.clock.nowMs();
    const missing = [...this.missing].map(([method, calls]) => ({ method, calls }));
    const report = { missing, ejected: [...this.ejected] };
    this.missing.clear();
    this.ejected.clear();
    await this.deliver(report, timeoutMs);
  }

  private async sendQueues(queues: readonly QueueReport[], timeoutMs: number): Promise<void> {
    if (queues.length === 0 && !this.hasReportedQueues) return;
    this.hasReportedQueues = queues.length > 0;
    const totals = queues.filter(({ tag }) => tag === undefined).slice(0, QUEUES_MAX);
    // No worker has a longer tag, and the director would reject the whole report.
    const tagQueues = queues.filter(({ tag }) => tag && tag.length <= LIMITS.workerTagsBytesMax).slice(0, QUEUES_MAX);
    await this.deliver({ missing: [], ejected: [], queues: totals, tagQueues }, timeoutMs);
  }

  private async deliver(report: unknown, timeoutMs: number): Promise<void> {
    const { director, isConnected } = this.watcher;
    if (!isConnected || director === undefined) return;
    // Operators can do without a report that fails.
    await director.unary(REPORT, report, { priority: 'control', timeoutMs }).catch(() => undefined);
  }
}

const REPORT = methodRef(RegistryService, 'report');
/** The first report is sent early, so that an operator sees a new failure promptly. */
const FIRST_REPORT_MS = 500;
const REPORT_INTERVAL_MS = 10_000;
const TIMEOUT_MS = 5_000;
const CLOSE_TIMEOUT_MS = 250;
const ITEMS_MAX = 64;
const QUEUE_REPORT_INTERVAL_MS = 1_000;
const QUEUES_MAX = 256;
