import { Rotation, type RpcError } from '../../../base/index.js';
import {
  type ANY_SLOT,
  type CallGroup,
  type ClusterCallOptions,
  fairnessKeyOf,
  type MethodRef,
  type QueueBudget,
  type TimedCall,
} from '../../../rpc/index.js';
import { TRAFFIC_CLASSES, type TrafficClass } from '../../../transport/index.js';
import type { WorkerFilter } from '../../balancing/filter.js';
import { USABILITY } from '../../balancing/strategy.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { QueueGroups } from './queue-groups.js';

/** What the queue needs to know about a call. */
export interface QueuedCall {
  readonly call: TimedCall & {
    readonly method: MethodRef;
    readonly options: ClusterCallOptions | undefined;
    readonly input: unknown;
    readonly queueBudget?: QueueBudget | undefined;
    /** A call that needs a slot uses these workers only as a last resort. */
    readonly failedAt: readonly RemoteWorker[] | undefined;
  };
  /** Orders calls of the same priority and start time. A requeued call keeps its position. */
  readonly sequence: number;
  /** Whether the call must have a slot even if no worker advertises a limit. Otherwise it only waits for a worker. */
  readonly needsSlot: boolean;
  /** At most one of `grant` and `reject` is called, once. `slot` is `undefined` for a worker that grants none. */
  grant(worker: RemoteWorker, slot: Slot | undefined): void;
  reject(error: RpcError): void;
}

/** A slot that a worker has granted, or is expected to grant when the call arrives. */
export interface Slot {
  readonly id: number | typeof ANY_SLOT;
  /** Must be called once, when the attempt has ended. After a failure the worker may still have the slot reserved. */
  release(hasFailed: boolean): void;
}

/** A call in a subqueue. */
export class QueueEntry {
  readonly queued: QueuedCall;
  readonly call: QueuedCall['call'];
  readonly priority: TrafficClass;
  readonly fairnessKey: string;
  subqueue: Subqueue | undefined = undefined;
  previous: QueueEntry | undefined = undefined;
  next: QueueEntry | undefined = undefined;
  /** Whether no other call of the method was waiting when this one arrived. */
  foundQueueEmpty = false;

  constructor(queued: QueuedCall) {
    this.queued = queued;
    this.call = queued.call;
    this.fairnessKey = fairnessKeyOf(this.call.method.name, this.call.options);
    const priority = this.call.options?.priority;
    this.priority = priority === 'control' || priority === 'bulk' ? priority : 'data';
  }

  precedes({ priority, call, queued }: QueueEntry): boolean {
    if (this.priority !== priority) return TRAFFIC_CLASSES.indexOf(this.priority) < TRAFFIC_CLASSES.indexOf(priority);
    const { startedAtMs } = this.call;
    return startedAtMs === call.startedAtMs ? this.queued.sequence < queued.sequence : startedAtMs < call.startedAtMs;
  }
}

/** The calls of a subqueue with one priority and fairness key. The list is doubly linked, because any call can be cancelled. */
export interface KeyList {
  first: QueueEntry | undefined;
  last: QueueEntry | undefined;
  size: number;
  /** The worker that got the last call; `undefined` before the list's first turn. */
  servedBy: RemoteWorker | undefined;
  /** The subqueue's count of turns when the list was last served, or created. */
  turn: number;
  readonly group: CallGroup;
}

/** A method's waiting calls that are eligible for the same workers: by priority, then round-robin by fairness key, then by age. */
export class Subqueue {
  readonly key: string;
  readonly filter: WorkerFilter;
  /** The worker that the calls' `hashKey` maps to. */
  readonly pinned: RemoteWorker | undefined;
  readonly avoided: readonly RemoteWorker[];
  size = 0;
  /** The number of slots requested from each worker; `Infinity` for one per call. */
  readonly requested = new Map<RemoteWorker, number>();
  /** Whether slots for all calls are requested from every worker, or from the whole subset of a large route. */
  isBacklog = false;
  /** Whether a call has been sent since the queue's last update. */
  wasServed = false;
  /** The call that was added last, while it waits. */
  latest: QueueEntry | undefined = undefined;
  /** No list is empty. */
  readonly lists: Record<TrafficClass, Rotation<KeyList> | undefined> = {
    control: undefined,
    data: undefined,
    bulk: undefined,
  };
  private turns = 0;

  constructor(key: string, filter: WorkerFilter, pinned: RemoteWorker | undefined, avoided: readonly RemoteWorker[]) {
    this.key = key;
    this.filter = filter;
    this.pinned = pinned;
    this.avoided = avoided;
  }

  get first(): QueueEntry | undefined {
    const { control, data, bulk } = this.lists;
    return control?.find(headOf) ?? data?.find(headOf) ?? bulk?.find(headOf);
  }

  firstWith(fairnessKey: string): QueueEntry | undefined {
    const { control, data, bulk } = this.lists;
    return (control?.get(fairnessKey) ?? data?.get(fairnessKey) ?? bulk?.get(fairnessKey))?.first;
  }

  /**
   * If another worker has served the key of `entry` while a key still waits for its first turn, returns the call of that key.
   * Otherwise returns `entry`.
   */
  newcomerBefore(entry: QueueEntry, worker: RemoteWorker): QueueEntry {
    const rotation = this.lists[entry.priority] as Rotation<KeyList>;
    const own = rotation.get(entry.fairnessKey) as KeyList;
    if ((own.servedBy ?? worker) === worker) return entry;
    const isDue = (list: KeyList): boolean => list === own || (list.servedBy === undefined && list.turn < own.turn);
    return rotation.find((list) => (isDue(list) ? list.first : undefined)) as QueueEntry;
  }

  /** Ends the turn of a call's key. */
  markServed({ priority, fairnessKey }: QueueEntry, worker: RemoteWorker): void {
    const rotation = this.lists[priority] as Rotation<KeyList>;
    const list = rotation.get(fairnessKey) as KeyList;
    this.wasServed = true;
    list.servedBy = worker;
    list.turn = ++this.turns;
    rotation.markServed(fairnessKey);
  }

  /** Whether a worker that serves the method may get these calls. */
  accepts(worker: RemoteWorker): boolean {
    if (worker.usability === USABILITY.failed || (this.pinned ?? worker) !== worker) return false;
    return !this.avoided.includes(worker) && this.filter(worker.record);
  }

  /** The list of a waiting call. */
  listOf({ priority, fairnessKey }: QueueEntry): KeyList {
    return this.lists[priority]?.get(fairnessKey) as KeyList;
  }

  add(entry: QueueEntry, groups: QueueGroups): KeyList {
    const rotation = this.lists[entry.priority] ?? new Rotation();
    const list = rotation.get(entry.fairnessKey) ?? {
      first: undefined,
      last: undefined,
      size: 0,
      servedBy: undefined,
      turn: this.turns,
      group: groups.ofCall(entry, this.pinned),
    };
    this.lists[entry.priority] = rotation;
    list.group.enter(entry.call);
    if (++list.size === 1) rotation.set(entry.fairnessKey, list);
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
    this.latest = entry;
    this.size += 1;
    return list;
  }

  remove(entry: QueueEntry): void {
    const rotation = this.lists[entry.priority] as Rotation<KeyList>;
    const list = rotation.get(entry.fairnessKey) as KeyList;
    list.group.leave(entry.call);
    if (--list.size === 0) rotation.delete(entry.fairnessKey);
    const { previous, next } = entry;
    if (previous === undefined) list.first = next;
    else previous.next = next;
    if (next === undefined) list.last = previous;
    else next.previous = previous;
    entry.subqueue = undefined;
    entry.previous = undefined;
    entry.next = undefined;
    if (this.latest === entry) this.latest = undefined;
    this.size -= 1;
  }

  /** When the oldest call of any priority began. */
  sinceMs(): number {
    let sinceMs = Number.POSITIVE_INFINITY;
    for (const rotation of Object.values(this.lists)) {
      for (const { first } of rotation?.values() ?? [])
        sinceMs = Math.min(sinceMs, (first as QueueEntry).call.startedAtMs);
    }
    return sinceMs;
  }
}

function headOf({ first }: KeyList): QueueEntry | undefined {
  return first;
}
