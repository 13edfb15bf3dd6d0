import { Listeners, type NodeId } from '../../base/index.js';
import type { WatchMessage } from '../messages.js';
import type { LapsedWorker, RegistryChange, RegistrySnapshot, RemovalCause, WorkerRecord } from '../worker-record.js';

export type WorkerChange =
  | { readonly type: 'added'; readonly worker: WorkerRecord }
  /** `previous` has another `instance` when the worker was restarted. */
  | { readonly type: 'updated'; readonly worker: WorkerRecord; readonly previous: WorkerRecord }
  | { readonly type: 'removed'; readonly worker: WorkerRecord; readonly cause: RemovalCause };

/**
 * The failure detector's view of a worker, independent of its lease. A `suspected` worker is used only when no better
 * one is left, a `failed` one only if it also responds to the client.
 */
export type Liveness = 'alive' | 'suspected' | 'failed';

/**
 * A client's copy of the registry. It outlives the loss of all directors: the last known state stays until a director
 * sends another one.
 */
export class WorkerTable {
  /** Grows with every change. Compare it to find out whether something derived from the table is outdated. */
  version = 0;
  /** The epoch and the revision that the copy has reached; `undefined` before the first snapshot. */
  position: { readonly epoch: string; readonly revision: number } | undefined;
  /** The number of workers in the snapshot that is being applied; otherwise 0. @internal */
  incomingSize = 0;
  private readonly workersById = new Map<NodeId, WorkerRecord>();
  /** Kept in order from the first `list` on. */
  private sorted: WorkerRecord[] | undefined;
  /** The copy of `sorted` that callers get, which never changes. */
  private listed: readonly WorkerRecord[] | undefined;
  private readonly listeners = new Listeners<[change: WorkerChange]>();
  /**
   * Workers that are missing in the snapshot of a director that has just started. They are kept until `settledAtMs`.
   */
  private readonly unconfirmed = new Set<NodeId>();
  private settledAtMs = 0;
  /** The workers that are suspected or failed. */
  private readonly unhealthy = new Map<NodeId, Exclude<Liveness, 'alive'>>();
  private readonly busy = new Map<NodeId, { readonly instance: string; readonly methods: readonly string[] }>();
  private readonly livenessListeners = new Listeners<[id: NodeId, liveness: Liveness]>();
  private readonly lapsedListeners = new Listeners<[worker: WorkerRecord, agoMs: number]>();

  get size(): number {
    return this.workersById.size;
  }

  /** All workers, sorted by id. Returns the same array until something changes. */
  list(): readonly WorkerRecord[] {
    this.sorted ??= [...this.workersById.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
    this.listed ??= this.sorted.slice();
    return this.listed;
  }

  get(id: NodeId): WorkerRecord | undefined {
    return this.workersById.get(id);
  }

  /** Calls `listener` after each change. Returns a function that removes it. */
  onChange(listener: (change: WorkerChange) => void): () => void {
    return this.listeners.add(listener);
  }

  livenessOf(id: NodeId): Liveness {
    return this.unhealthy.get(id) ?? 'alive';
  }

  /**
   * Sets the liveness of the process that is registered now; an unknown worker is ignored. Another process that
   * registers under the same id begins as `alive`. Call this again if the failure detector suspects that one, too.
   */
  setLiveness(id: NodeId, liveness: Liveness): void {
    if (!this.workersById.has(id) || this.livenessOf(id) === liveness) return;
    if (liveness === 'alive') this.unhealthy.delete(id);
    else this.unhealthy.set(id, liveness);
    this.livenessListeners.emit(id, liveness);
  }

  /** Sets the liveness of all workers. Those that are in neither list are alive. */
  setDoubted(suspected: readonly NodeId[], failed: readonly NodeId[]): void {
    const named = new Set([...suspected, ...failed]);
    for (const id of [...this.unhealthy.keys()]) if (!named.has(id)) this.setLiveness(id, 'alive');
    for (const id of suspected) this.setLiveness(id, 'suspected');
    for (const id of failed) this.setLiveness(id, 'failed');
  }

  /** Sets the workers whose event loop is blocked by a handler. `methods` are indexes into their records. */
  setBusy(busy: readonly { readonly id: NodeId; readonly methods: readonly number[] }[]): void {
    this.busy.clear();
    for (const { id, methods } of busy) this.markBusy(id, methods);
  }

  /** Sets the liveness of the named workers, and whether they are busy. Other workers keep their state. @internal */
  applyLiveness({ alive, suspected, failed, busy = [] }: Extract<WatchMessage, { type: 'livenessChanges' }>): void {
    for (const id of [...alive, ...suspected, ...failed]) this.busy.delete(id);
    for (const { id, methods } of busy) this.markBusy(id, methods);
    for (const id of alive) this.setLiveness(id, 'alive');
    for (const id of suspected) this.setLiveness(id, 'suspected');
    for (const id of failed) this.setLiveness(id, 'failed');
  }

  /** The methods that have a running handler at a busy process of a worker; `undefined` when it is not busy. */
  busyWith({ id, instance }: WorkerRecord): readonly string[] | undefined {
    const busy = this.busy.get(id);
    return busy?.instance === instance ? busy.methods : undefined;
  }

  /** Calls `listener` whenever the liveness of a worker changes. Returns a function that removes it. */
  onLiveness(listener: (id: NodeId, liveness: Liveness) => void): () => void {
    return this.livenessListeners.add(listener);
  }

  /** Passes on the lapsed workers of a snapshot. They are not part of the table. */
  announceLapsed(lapsed: readonly LapsedWorker[]): void {
    for (const { worker, agoMs } of lapsed) this.lapsedListeners.emit(worker, agoMs);
  }

  /** Calls `listener` for each lapsed worker of a snapshot. Returns a function that removes it. */
  onLapsed(listener: (worker: WorkerRecord, agoMs: number) => void): () => void {
    return this.lapsedListeners.add(listener);
  }

  /**
   * Replaces the content by a snapshot. Workers that are missing in it are removed, but not before `settledAtMs`,
   * because a director that has just started only knows workers that have registered since.
   */
  reset(snapshot: RegistrySnapshot, settledAtMs: number, nowMs: number): void {
    const isSameEpoch = this.position?.epoch === snapshot.epoch;
    this.position = { epoch: snapshot.epoch, revision: snapshot.revision };
    // Sorting once is cheaper than inserting every worker.
    this.sorted = undefined;
    const absent = new Set(this.workersById.keys());
    this.incomingSize = snapshot.workers.length;
    for (const worker of snapshot.workers) {
      absent.delete(worker.id);
      // A record gets a new revision whenever it changes, so one with a known revision is unchanged.
      const isKnown = isSameEpoch && this.workersById.get(worker.id)?.revision === worker.revision;
      if (!isKnown) this.put(worker);
    }
    this.incomingSize = 0;
    this.unconfirmed.clear();
    this.settledAtMs = settledAtMs;
    for (const id of absent) {
      if (settledAtMs > nowMs) this.unconfirmed.add(id);
      else this.remove(id, 'expired');
    }
  }

  /**
   * Applies changes, except those of revisions that the table has. All changes of one revision have to come together.
   */
  apply(changes: readonly RegistryChange[]): void {
    const knownRevision = this.position?.revision ?? Number.POSITIVE_INFINITY;
    for (const change of changes) {
      if (change.revision <= knownRevision) continue;
      this.advanceTo(change.revision);
      this.applyOne(change);
    }
  }

  /** Records that the table has everything up to `revision`. */
  advanceTo(revision: number): void {
    if (this.position === undefined || revision <= this.position.revision) return;
    this.position = { epoch: this.position.epoch, revision };
  }

  /** Removes workers that no director has confirmed in time. */
  removeUnconfirmed(nowMs: number): void {
    if (this.unconfirmed.size === 0 || nowMs < this.settledAtMs) return;
    for (const id of this.unconfirmed) this.remove(id, 'expired');
    this.unconfirmed.clear();
  }

  private markBusy(id: NodeId, methods: readonly number[]): void {
    const worker = this.workersById.get(id);
    if (worker === undefined) return;
    const names = methods.flatMap((index) => worker.methods[index]?.name ?? []);
    this.busy.set(id, { instance: worker.instance, methods: names });
  }

  private applyOne(change: RegistryChange): void {
    if (change.type === 'put') {
      this.unconfirmed.delete(change.worker.id);
      this.put(change.worker);
    } else if (this.workersById.get(change.id)?.instance === change.instance) {
      this.unconfirmed.delete(change.id);
      this.remove(change.id, change.cause);
    }
  }

  private put(worker: WorkerRecord): void {
    const previous = this.workersById.get(worker.id);
    if (previous?.instance !== worker.instance) this.setLiveness(worker.id, 'alive');
    this.workersById.set(worker.id, worker);
    this.publish(previous === undefined ? { type: 'added', worker } : { type: 'updated', worker, previous });
  }

  private remove(id: NodeId, cause: RemovalCause): void {
    const worker = this.workersById.get(id);
    if (worker === undefined) return;
    this.workersById.delete(id);
    this.unhealthy.delete(id);
    this.publish({ type: 'removed', worker, cause });
    this.busy.delete(id);
  }

  private publish(change: WorkerChange): void {
    this.version += 1;
    this.listed = undefined;
    if (this.sorted !== undefined) applyInOrder(this.sorted, change);
    this.listeners.emit(change);
  }
}

function applyInOrder(sorted: WorkerRecord[], { type, worker }: WorkerChange): void {
  let low = 0;
  let high = sorted.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as WorkerRecord).id < worker.id) low = middle + 1;
    else high = middle;
  }
  if (type === 'added') sorted.splice(low, 0, worker);
  else if (type === 'removed') sorted.splice(low, 1);
  else sorted[low] = worker;
}
