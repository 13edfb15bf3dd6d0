import type { RpcError } from '../../../../base/index.js';
import type { ClusterCallOptions, MethodRef } from '../../../../rpc/index.js';
import { TRAFFIC_CLASSES, type TrafficClass } from '../../../../transport/index.js';
import type { Filter } from '../../../balancing/filter.js';
import { USABILITY } from '../../../balancing/strategy.js';
import type { RemoteWorker } from '../../../workers/remote-worker.js';

/** What the queue needs to know about a call. */
export interface QueuedCall {
  readonly call: {
    readonly method: MethodRef;
    readonly options: ClusterCallOptions | undefined;
    readonly startedAtMs: number;
    readonly deadlineMs: number;
    giveUp(error: RpcError): void;
  };
  /** Orders calls of the same priority and start time. A requeued call keeps its position. */
  readonly sequence: number;
  /** Whether the call must have a slot even if no worker advertises a limit. Otherwise it only waits for a worker. */
  readonly needsSlot: boolean;
  /** Workers at which the call has failed. They are used only as a last resort. */
  readonly avoided: readonly RemoteWorker[] | undefined;
  /** Either this or `call.giveUp` is called, once. `slot` is `undefined` for a worker that grants none. */
  send(worker: RemoteWorker, slot: Slot | undefined): void;
}

/** A slot that a worker has granted. */
export interface Slot {
  readonly id: number;
  /** Must be called once, when the attempt has ended. After a failure the worker may still have the slot reserved. */
  release(hasFailed: boolean): void;
}

/** A call in a subqueue. */
export class QueueEntry {
  readonly queued: QueuedCall;
  readonly call: QueuedCall['call'];
  readonly priority: TrafficClass;
  subqueue: Subqueue | undefined = undefined;
  previous: QueueEntry | undefined = undefined;
  next: QueueEntry | undefined = undefined;
  /** Stops watching the call's deadline and signals. */
  stopWaiting: (() => void) | undefined = undefined;

  constructor(queued: QueuedCall) {
    this.queued = queued;
    this.call = queued.call;
    const priority = this.call.options?.priority;
    this.priority = priority === 'control' || priority === 'bulk' ? priority : 'data';
  }

  precedes({ priority, call, queued }: QueueEntry): boolean {
    if (this.priority !== priority) return TRAFFIC_CLASSES.indexOf(this.priority) < TRAFFIC_CLASSES.indexOf(priority);
    const { startedAtMs } = this.call;
    return startedAtMs === call.startedAtMs ? this.queued.sequence < queued.sequence : startedAtMs < call.startedAtMs;
  }
}

/** An ordered queue of a method's waiting calls that are eligible for the same workers. */
export class Subqueue {
  readonly key: string;
  readonly filter: Filter;
  /** The worker that the calls' `hashKey` maps to. */
  readonly pinned: RemoteWorker | undefined;
  readonly avoided: readonly RemoteWorker[];
  size = 0;
  /** The number of slots requested from each worker; `Infinity` for one per call. */
  readonly requested = new Map<RemoteWorker, number>();
  /** Whether slots for all calls are requested from every worker. */
  isBacklog = false;
  /** A doubly linked list for each priority, because any call can be cancelled. */
  private readonly lists: Record<TrafficClass, { first?: QueueEntry | undefined; last?: QueueEntry | undefined }> = {
    control: {},
    data: {},
    bulk: {},
  };

  constructor(key: string, filter: Filter, pinned: RemoteWorker | undefined, avoided: readonly RemoteWorker[]) {
    this.key = key;
    this.filter = filter;
    this.pinned = pinned;
    this.avoided = avoided;
  }

  get first(): QueueEntry | undefined {
    return this.lists.control.first ?? this.lists.data.first ?? this.lists.bulk.first;
  }

  /** Whether a worker that serves the method may get these calls. */
  accepts(worker: RemoteWorker): boolean {
    if (worker.usability === USABILITY.failed || (this.pinned ?? worker) !== worker) return false;
    return !this.avoided.includes(worker) && this.filter(worker.record.tags);
  }

  add(entry: QueueEntry): void {
    const list = this.lists[entry.priority];
    let next: QueueEntry | undefined;
    // A requeued call belongs near the front.
    if (list.last !== undefined && entry.precedes(list.last)) {
      next = list.first;
      while (next?.precedes(entry)) next = next.next;
    }
    entry.subqueue = this;
    entry.next = next;
    entry.previous = next === undefined ? list.last : next.previous;
    if (entry.previous === undefined) list.first = entry;
    else entry.previous.next = entry;
    if (next === undefined) list.last = entry;
    else next.previous = entry;
    this.size += 1;
  }

  remove(entry: QueueEntry): void {
    const list = this.lists[entry.priority];
    const { previous, next } = entry;
    if (previous === undefined) list.first = next;
    else previous.next = next;
    if (next === undefined) list.last = previous;
    else next.previous = previous;
    entry.subqueue = undefined;
    entry.previous = undefined;
    entry.next = undefined;
    this.size -= 1;
  }

  /** When the oldest call of any priority began. */
  sinceMs(): number {
    return Math.min(
      ...Object.values(this.lists).map(({ first }) => first?.call.startedAtMs ?? Number.POSITIVE_INFINITY),
    );
  }
}
