import { type Clock, Listeners } from '../../base/index.js';
import type { ClientReport } from '../messages.js';
import type { WorkerRecord } from '../worker-record.js';

type Queues = NonNullable<ClientReport['queues']>;

/**
 * The clients' queues as one director knows them: from the clients that watch it, and as sums from the other directors.
 */
export class QueueReports {
  private readonly clock: Pick<Clock, 'nowMs'>;
  /** The latest report of each sender, the oldest first. */
  private readonly reports = new Map<string, Report>();
  private rows = 0;
  private readonly listeners = new Listeners();

  constructor(clock: Pick<Clock, 'nowMs'>) {
    this.clock = clock;
  }

  /** Replaces the sender's report. */
  set(sender: string, isOfDirector: boolean, queues: Queues): void {
    this.delete(sender);
    this.expire();
    if (queues.length > 0 && this.rows + queues.length <= ROWS_MAX) {
      this.reports.set(sender, { queues, isOfDirector, atMs: this.clock.nowMs() });
      this.rows += queues.length;
    }
    if (!isOfDirector) this.listeners.emit();
  }

  /** Calls `listener` for each report of a client. Returns a function that removes it. */
  onClientReport(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  /** The sums of this director's clients. */
  ofOwnClients(): Queues {
    return [...this.sums(false).values()];
  }

  /** The sums of the whole cluster, for each method that has slots or waiting calls, sorted by method. */
  ofCluster(workers: readonly WorkerRecord[]): (Sum & { readonly slots: number })[] {
    const sums = this.sums(true);
    const slots = new Map<string, number>();
    for (const { name, concurrency } of workers.flatMap(({ state, methods }) => (state === 'active' ? methods : []))) {
      if (concurrency !== undefined) slots.set(name, (slots.get(name) ?? 0) + concurrency);
    }
    return [...new Set([...sums.keys(), ...slots.keys()])]
      .sort()
      .map((method) => ({ ...(sums.get(method) ?? emptySum(method)), slots: slots.get(method) ?? 0 }));
  }

  private sums(withDirectors: boolean): Map<string, Sum> {
    this.expire();
    const sums = new Map<string, Sum>();
    for (const { queues, isOfDirector } of this.reports.values()) {
      if (isOfDirector && !withDirectors) continue;
      for (const { method, waiting, oldestWaitMs, busySlots } of queues) {
        if (!sums.has(method) && sums.size >= METHODS_MAX) continue;
        const sum = sums.get(method) ?? emptySum(method);
        sums.set(method, sum);
        sum.waiting = Math.min(sum.waiting + waiting, Number.MAX_SAFE_INTEGER);
        sum.busySlots = Math.min(sum.busySlots + busySlots, Number.MAX_SAFE_INTEGER);
        sum.oldestWaitMs = Math.max(sum.oldestWaitMs, oldestWaitMs);
      }
    }
    return sums;
  }

  private expire(): void {
    const nowMs = this.clock.nowMs();
    for (const [sender, { atMs }] of this.reports) {
      if (nowMs - atMs < VALID_MS) return;
      this.delete(sender);
    }
  }

  private delete(sender: string): void {
    this.rows -= this.reports.get(sender)?.queues.length ?? 0;
    this.reports.delete(sender);
  }
}

interface Report {
  readonly queues: Queues;
  readonly isOfDirector: boolean;
  readonly atMs: number;
}

interface Sum {
  readonly method: string;
  waiting: number;
  oldestWaitMs: number;
  busySlots: number;
}

function emptySum(method: string): Sum {
  return { method, waiting: 0, oldestWaitMs: 0, busySlots: 0 };
}

/** Senders report every second. The calls of one that has stopped have ended with it. */
const VALID_MS = 5_000;
/** As many as one report may have. */
const METHODS_MAX = 256;
const ROWS_MAX = 65_536;
