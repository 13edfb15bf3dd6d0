import type { RpcError } from '../../../base/index.js';
import type { ClusterCallOptions, MethodRef } from '../../../rpc/index.js';
import { TRAFFIC_CLASSES, type TrafficClass } from '../../../transport/index.js';
import type { Filter } from '../../balancing/filter.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { WorkerLink } from '../../workers/link.js';

/** What the queue needs to know about a call. */
export interface QueuedCall {
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly filter: string | undefined;
  /** These two order the calls within a priority. A requeued call keeps its position. */
  readonly startedAtMs: number;
  readonly sequence: number;
  readonly deadlineMs: number;
  /** Whether the call must have a slot even if no worker advertises a limit. Otherwise it only waits for a worker. */
  readonly needsSlot: boolean;
  /** Workers at which the call has failed. They are used only as a last resort. */
  readonly avoided: readonly WorkerLink[] | undefined;
  /** Exactly one of these two is called. `slot` is `undefined` for a worker that grants none. */
  send(link: WorkerLink, slot: Slot | undefined): void;
  fail(error: RpcError): void;
}

/** A slot that a worker has granted. */
export interface Slot {
  readonly id: number;
  /** Must be called once, when the attempt has ended. After a failure the worker may still have the slot reserved. */
  release(hasFailed: boolean): void;
}

/** A call in a line. */
export class Entry {
  readonly call: QueuedCall;
  readonly priority: TrafficClass;
  line: Line | undefined = undefined;
  previous: Entry | undefined = undefined;
  next: Entry | undefined = undefined;
  /** Stops watching the call's deadline and signals. */
  stopWaiting: (() => void) | undefined = undefined;

  constructor(call: QueuedCall) {
    this.call = call;
    const priority = call.options?.priority;
    this.priority = priority === 'control' || priority === 'bulk' ? priority : 'data';
  }

  precedes({ priority, call }: Entry): boolean {
    if (this.priority !== priority) return TRAFFIC_CLASSES.indexOf(this.priority) < TRAFFIC_CLASSES.indexOf(priority);
    const { startedAtMs, sequence } = this.call;
    return startedAtMs === call.startedAtMs ? sequence < call.sequence : startedAtMs < call.startedAtMs;
  }
}

/** An ordered queue of a method's waiting calls that are eligible for the same workers. */
export class Line {
  readonly key: string;
  readonly filter: Filter;
  /** The worker that the calls' `hashKey` maps to. */
  readonly pinned: WorkerLink | undefined;
  readonly avoided: readonly WorkerLink[];
  size = 0;
  /** The number of slots requested from each worker; `Infinity` for one per call. */
  readonly asked = new Map<WorkerLink, number>();
  /** Whether slots for all calls are requested from every worker. */
  isBacklog = false;
  /** A doubly linked list for each priority, because any call can be cancelled. */
  private readonly lists: Record<TrafficClass, { first?: Entry | undefined; last?: Entry | undefined }> = {
    control: {},
    data: {},
    bulk: {},
  };

  constructor(key: string, filter: Filter, pinned: WorkerLink | undefined, avoided: readonly WorkerLink[]) {
    this.key = key;
    this.filter = filter;
    this.pinned = pinned;
    this.avoided = avoided;
  }

  get first(): Entry | undefined {
    return this.lists.control.first ?? this.lists.data.first ?? this.lists.bulk.first;
  }

  /** Whether a worker that serves the method may get these calls. */
  accepts(link: WorkerLink): boolean {
    if (link.usability === USABILITY.failed || (this.pinned ?? link) !== link) return false;
    return !this.avoided.includes(link) && this.filter(link.record.tags);
  }

  add(entry: Entry): void {
    const list = this.lists[entry.priority];
    let next: Entry | undefined;
    // A requeued call belongs near the front.
    if (list.last !== undefined && entry.precedes(list.last)) {
      next = list.first;
      while (next?.precedes(entry)) next = next.next;
    }
    entry.line = this;
    entry.next = next;
    entry.previous = next === undefined ? list.last : next.previous;
    if (entry.previous === undefined) list.first = entry;
    else entry.previous.next = entry;
    if (next === undefined) list.last = entry;
    else next.previous = entry;
    this.size += 1;
  }

  remove(entry: Entry): void {
    const list = this.lists[entry.priority];
    const { previous, next } = entry;
    if (previous === undefined) list.first = next;
    else previous.next = next;
    if (next === undefined) list.last = previous;
    else next.previous = previous;
    entry.line = undefined;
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
