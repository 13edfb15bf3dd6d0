import { type Clock, LIMITS, Listeners, type PeerIdentity, Quota, roundRobin } from '../../base/index.js';
import type { WorkerRecord } from '../worker-record.js';

type Queues = readonly Readonly<Sum>[];

/**
 * The clients' queues as one director knows them: from the clients that watch it, and as sums from the other directors.
 * Autoscalers act on these figures, so a client's are cut down to what is plausible.
 */
export class QueueReports {
  private readonly clock: Pick<Clock, 'nowMs'>;
  private readonly waitingMax: number;
  /** The latest report of each process, the oldest first. */
  private readonly reports = new Map<string, Report>();
  private readonly rows = new Quota(ROWS_MAX);
  private readonly listeners = new Listeners();
  private own: readonly CertificateQueue[] = [];

  /** @param waitingMax the number of waiting calls that count per process and method */
  constructor(clock: Pick<Clock, 'nowMs'>, waitingMax: number) {
    this.clock = clock;
    this.waitingMax = waitingMax;
  }

  /** Replaces the report of the process at `address`. */
  set({ role, fingerprint }: Pick<PeerIdentity, 'role' | 'fingerprint'>, address: string, queues: Queues): void {
    const sender = `${fingerprint} ${address}`;
    const isOfDirector = role === 'director';
    this.expire();
    const rows = this.rowsOf(queues, fingerprint, isOfDirector, this.reports.get(sender)?.rows ?? []);
    this.delete(sender);
    if (rows.length > 0 && (isOfDirector || this.rows.take(fingerprint, rows.length))) {
      this.reports.set(sender, { rows, certificate: fingerprint, isOfDirector, atMs: this.clock.nowMs() });
    }
    if (!isOfDirector) this.listeners.emit();
  }

  /** Replaces the queues of the director itself. They count like those that their certificates report, but without limits. */
  setOwn(queues: readonly CertificateQueue[]): void {
    if (queues.length + this.own.length === 0) return;
    // Each row uses up a round of its certificate, so the rows of one series are merged first.
    const merged = new Map<string, Sum & CertificateQueue>();
    for (const queue of queues) {
      const id = `${queue.certificate} ${idOf(queue)}`;
      const sum = merged.get(id);
      if (sum === undefined) merged.set(id, { ...queue });
      else addTo(sum, queue);
    }
    this.own = [...merged.values()];
    this.listeners.emit();
  }

  /** Calls `listener` for each report of a client. Returns a function that removes it. */
  onClientReport(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  /** The sums of this director's clients. Every prefix of the list is a fair selection among their certificates. */
  ofOwnClients(): Queues {
    return [...sumsOf([...this.own, ...this.reported(false)]).values()];
  }

  /** The sums of the whole cluster, for each method that has slots or waiting calls, sorted by method. */
  ofCluster(workers: readonly WorkerRecord[]): QueueGauges[] {
    const sums = this.clusterSums();
    const slots = new Map<string, number>();
    const busyMax = new Map<string, number>();
    const pools: { readonly name: string; readonly certificate: string }[] = [];
    for (const { id, certificate = id, state, unready, methods } of workers) {
      for (const { name, concurrency } of methods) {
        if (sums.has(name)) busyMax.set(name, (busyMax.get(name) ?? 0) + (concurrency ?? LIMITS.outstandingCallsMax));
        const ownSlots = slotsOf(concurrency, sums.get(name));
        if (ownSlots === 0 || state !== 'active' || unready !== undefined) continue;
        if (!slots.has(name)) pools.push({ name, certificate });
        slots.set(name, (slots.get(name) ?? 0) + ownSlots);
      }
    }
    const unlimited = unlimitedMethods(workers, sums);
    const shown = [...roundRobin(pools, ({ certificate }) => certificate)].slice(0, POOLS_MAX);
    return [...new Set([...sums.keys(), ...shown.map(({ name }) => name)])].sort().map((method) => {
      const sum = sums.get(method) ?? emptySum(method);
      const gauges = gaugesOf(sum, slots.get(method) ?? 0, busyMax.get(method) ?? 0);
      return unlimited.has(method) ? { ...gauges, isUnlimited: true } : gauges;
    });
  }

  /** The sums of the whole cluster for each reported method and tag, with the slots of the workers that have the tag. */
  ofTags(workers: readonly WorkerRecord[]): QueueGauges[] {
    return Array.from(this.clusterSums().values(), (sum) => {
      const [, name = '', value = ''] = /^(.*?)=(.*)$/s.exec(sum.tag ?? '') ?? [];
      let slots = 0;
      let busyMax = 0;
      for (const { tags, methods, state, unready } of workers) {
        const method = tags[name] === value ? methods.find((each) => each.name === sum.method) : undefined;
        if (method === undefined) continue;
        busyMax += method.concurrency ?? LIMITS.outstandingCallsMax;
        if (state === 'active' && unready === undefined) slots += slotsOf(method.concurrency, sum);
      }
      return gaugesOf(sum, slots, busyMax);
    });
  }

  private clusterSums(): Map<string, Sum> {
    const own = this.ofOwnClients().map((queue) => ({ ...queue, certificate: '' }));
    return sumsOf([...own, ...this.reported(true)]);
  }

  /** A queue is no older than this director has seen it wait. Another director has checked its own clients. */
  private rowsOf(queues: Queues, certificate: string, isOfDirector: boolean, before: readonly Row[]): Row[] {
    const nowMs = this.clock.nowMs();
    const seen = new Map(before.filter(({ waiting }) => waiting > 0).map((row) => [idOf(row), row.seenMs]));
    return Array.from(new Map(queues.map((queue) => [idOf(queue), queue])), ([id, queue]) => {
      const { waiting, oldestWaitMs } = queue;
      const seenMs = seen.get(id) ?? nowMs;
      const row = { ...queue, certificate, seenMs };
      if (isOfDirector) return row;
      row.jobsPerWorker = undefined;
      row.waiting = Math.min(waiting, this.waitingMax);
      row.oldestWaitMs = waiting === 0 ? 0 : Math.min(oldestWaitMs, nowMs - seenMs + VALID_MS);
      return row;
    });
  }

  private reported(ofDirectors: boolean): Row[] {
    this.expire();
    return [...this.reports.values()].flatMap(({ rows, isOfDirector }) => (isOfDirector === ofDirectors ? rows : []));
  }

  private expire(): void {
    const nowMs = this.clock.nowMs();
    for (const [sender, { atMs }] of this.reports) {
      if (nowMs - atMs < VALID_MS) return;
      this.delete(sender);
    }
  }

  private delete(sender: string): void {
    const report = this.reports.get(sender);
    if (report?.isOfDirector === false) this.rows.give(report.certificate, report.rows.length);
    this.reports.delete(sender);
  }
}

/** Adds up the rows by method and tag. Certificates add new sums round-robin, until there are {@link METHODS_MAX}. */
function sumsOf(rows: readonly CertificateQueue[]): Map<string, Sum> {
  const sums = new Map<string, Sum>();
  for (const row of roundRobin(rows, ({ certificate }) => certificate)) {
    const { method, tag } = row;
    const id = idOf(row);
    if (!sums.has(id) && sums.size >= METHODS_MAX) continue;
    const sum = sums.get(id) ?? (tag === undefined ? emptySum(method) : { tag, ...emptySum(method) });
    sums.set(id, sum);
    addTo(sum, row);
  }
  return sums;
}

function addTo(sum: Sum, { waiting, oldestWaitMs, busySlots, jobsPerWorker }: Readonly<Sum>): void {
  sum.waiting = Math.min(sum.waiting + waiting, Number.MAX_SAFE_INTEGER);
  sum.busySlots = Math.min(sum.busySlots + busySlots, Number.MAX_SAFE_INTEGER);
  sum.oldestWaitMs = Math.max(sum.oldestWaitMs, oldestWaitMs);
  if (jobsPerWorker !== undefined) sum.jobsPerWorker = jobsPerWorker;
}

/** One worker's slots for a method, or 0 without a limit. While the method has jobs, only the slots that they can use count. */
function slotsOf(concurrency: number | undefined, sum: Sum | undefined): number {
  if (sum?.jobsPerWorker === undefined) return concurrency ?? 0;
  return Math.min(concurrency ?? Number.POSITIVE_INFINITY, sum.jobsPerWorker);
}

/** The reported methods for which a worker has no limit. It adds no slots, although its uploads count as busy ones. */
function unlimitedMethods(workers: readonly WorkerRecord[], sums: ReadonlyMap<string, Sum>): Set<string> {
  const unlimited = new Set<string>();
  for (const { methods } of workers) {
    for (const { name, concurrency } of methods) {
      if (sums.has(name) && slotsOf(concurrency, sums.get(name)) === 0) unlimited.add(name);
    }
  }
  return unlimited;
}

function gaugesOf({ jobsPerWorker: _, ...sum }: Sum, slots: number, busyMax: number): QueueGauges {
  return { ...sum, busySlots: Math.min(sum.busySlots, busyMax), slots };
}

interface QueueGauges extends Omit<Sum, 'jobsPerWorker'> {
  readonly slots: number;
  readonly isUnlimited?: boolean;
}

interface Report {
  readonly rows: readonly Row[];
  readonly certificate: string;
  readonly isOfDirector: boolean;
  readonly atMs: number;
}

/** One certificate's part of a queue. */
export interface CertificateQueue extends Readonly<Sum> {
  readonly certificate: string;
}

interface Row extends CertificateQueue {
  /** Since when the process has reported waiting calls of the method without a break. */
  readonly seenMs: number;
}

interface Sum {
  readonly method: string;
  readonly tag?: string;
  waiting: number;
  oldestWaitMs: number;
  busySlots: number;
  /** Set while the queue has jobs, if a worker runs fewer of them concurrently than calls. */
  jobsPerWorker?: number | undefined;
}

function idOf({ method, tag }: Sum): string {
  return tag === undefined ? method : JSON.stringify([method, tag]);
}

function emptySum(method: string): Sum {
  return { method, waiting: 0, oldestWaitMs: 0, busySlots: 0 };
}

/** Senders report every second. The calls of one that has stopped have ended with it. */
const VALID_MS = 5_000;
/** As many as one report may have. */
const METHODS_MAX = 256;
/** Methods that are listed only for their slots. This bounds the size of the status, and the number of metrics. */
const POOLS_MAX = 1_024;
const ROWS_MAX = 65_536;
