import { type Clock, formatAddress, Listeners, type NodeId, type SocketAddress } from '../../base/index.js';
import type { KvWatch, MetadataStore, WatchEvent } from '../../metadata/index.js';
import { recordBytes } from '../record-bytes.js';
import type { RegistryChange, RemovalCause, WorkerRecord } from '../worker-record.js';
import { CertificateShares } from './certificate-share.js';
import { ChangeLog } from './change-log.js';
import { CAUSE_KEY, causeOf } from './registration-end.js';
import { decodeWorker, type LeasedWorker, REGISTRY_PREFIX, REGISTRY_RANGE } from './worker-codec.js';
import { WorkerIndex } from './worker-index.js';

export interface LoggedChange {
  readonly revision: number;
  readonly change: RegistryChange;
  /** The record that the change has replaced or removed. */
  readonly previous: WorkerRecord | undefined;
}

/**
 * The workers in this director's copy of the metadata, decoded. It changes together with that copy, so after a read
 * barrier it is as recent as the barrier promises.
 */
export class RegisteredWorkers {
  readonly log = new ChangeLog<LoggedChange & { readonly atMs: number }>(retainedBytes);
  readonly shares = new CertificateShares();
  private readonly metadata: Pick<MetadataStore, 'machine' | 'watch'>;
  private readonly clock: Clock;
  /** When this director last replaced its state, which empties the log. */
  private replaced = { revision: 0, atMs: 0 };
  private readonly workersById = new Map<NodeId, LeasedWorker>();
  private readonly byAddress = new WorkerIndex(({ record }) => formatAddress(record.address));
  private readonly byInstance = new WorkerIndex(({ record }) => record.instance);
  private readonly listeners = new Listeners<[change: RegistryChange]>();
  private listed: readonly WorkerRecord[] | undefined;
  private kvWatch: KvWatch;
  /** All changes up to this revision are in the map, and listeners have been called for them. */
  private revisionReached = 0;

  constructor(metadata: Pick<MetadataStore, 'machine' | 'watch'>, clock: Clock) {
    this.clock = clock;
    this.metadata = metadata;
    this.kvWatch = this.watchFrom(1);
    this.catchUp();
  }

  /** The revision of the metadata, which also grows when no worker has changed. */
  get revision(): number {
    this.catchUp();
    return this.revisionReached;
  }

  get(id: NodeId): LeasedWorker | undefined {
    return this.workersById.get(id);
  }

  /** Returns the same array until a worker changes. */
  list(): readonly WorkerRecord[] {
    this.listed ??= Array.from(this.workersById.values(), ({ record }) => record);
    return this.listed;
  }

  get size(): number {
    return this.workersById.size;
  }

  /** The workers that claim to be at an address. */
  at(address: SocketAddress): readonly LeasedWorker[] {
    return this.byAddress.get(formatAddress(address));
  }

  withInstance(instance: string): readonly LeasedWorker[] {
    return this.byInstance.get(instance);
  }

  /**
   * The latest wall-clock time at which a record that passes the test may have been replaced or removed after a revision, or
   * `-Infinity`. A change that this director has replayed or no longer knows counts as late as it could have been.
   */
  lastLeftMs(test: (worker: WorkerRecord) => boolean, revision: number): number {
    const { oldestRevision } = this.log;
    const changes = this.log.after(Math.max(revision, oldestRevision)) ?? [];
    const last = changes.findLast(({ previous }) => previous !== undefined && test(previous));
    if (last !== undefined || revision >= oldestRevision) return last?.atMs ?? Number.NEGATIVE_INFINITY;
    return oldestRevision === this.replaced.revision ? this.replaced.atMs : (changes[0]?.atMs ?? this.clock.wallMs());
  }

  /**
   * Calls `listener` for every change from now on, before the command that made the change is answered at this
   * director. Returns a function that removes the listener.
   */
  onChange(listener: (change: RegistryChange) => void): () => void {
    return this.listeners.add(listener);
  }

  close(): void {
    this.kvWatch.cancel();
    this.listeners.clear();
  }

  private watchFrom(revision: number): KvWatch {
    return this.metadata.watch({ range: REGISTRY_RANGE, fromRevision: revision, withPrevious: false }, () =>
      this.catchUp(),
    );
  }

  private catchUp(): void {
    for (;;) {
      const answer = this.kvWatch.poll(EVENTS_PER_POLL);
      if (answer.type === 'compacted') {
        this.onStateReplaced();
        return;
      }
      this.applyEvents(answer.events);
      this.revisionReached = answer.revision;
      if (!answer.more) return;
    }
  }

  /** The events have to be those of whole revisions. */
  private applyEvents(events: readonly WatchEvent[]): void {
    let causeRevision = 0;
    let cause: RemovalCause = 'expired';
    for (const { key, revision, item } of events) {
      if (key === CAUSE_KEY) {
        causeRevision = revision;
        cause = causeOf(item);
      } else if (item !== undefined) {
        const put = decodeWorker(item);
        if (put !== undefined) this.apply({ type: 'put', revision, worker: put.record }, put.lease);
      } else {
        const gone = this.workersById.get(key.slice(REGISTRY_PREFIX.length) as NodeId);
        if (gone === undefined) continue;
        const { id, instance } = gone.record;
        const why = revision === causeRevision ? cause : 'expired';
        this.apply({ type: 'removed', revision, id, instance, cause: why }, 0);
      }
    }
  }

  /**
   * A restored snapshot has replaced the state, and the history does not show what has changed. So listeners are called
   * for the differences.
   */
  private onStateReplaced(): void {
    const { machine } = this.metadata;
    const { revision } = machine;
    this.kvWatch.cancel();
    this.kvWatch = this.watchFrom(revision + 1);
    this.kvWatch.poll(1); // marks the watch as current, so that a later compaction does not look like a gap
    const found = this.readAll();
    const gone = [...this.workersById.values()].filter(({ record }) => !found.has(record.id));
    const changed = [...found.values()].filter(
      ({ record }) => this.workersById.get(record.id)?.record.revision !== record.revision,
    );
    changed.sort((a, b) => a.record.revision - b.record.revision);
    for (const { record, lease } of changed) {
      this.apply({ type: 'put', revision: record.revision, worker: record }, lease);
    }
    for (const { record } of gone) {
      const { id, instance } = record;
      this.apply({ type: 'removed', revision, id, instance, cause: 'expired' }, 0);
    }
    this.revisionReached = revision;
    // The differences are of no use to a client whose revision lies between the two states.
    this.log.restartAt(revision);
    this.replaced = { revision, atMs: this.clock.wallMs() };
  }

  private readAll(): Map<NodeId, LeasedWorker> {
    const found = new Map<NodeId, LeasedWorker>();
    for (const item of this.metadata.machine.items(REGISTRY_RANGE)) {
      const worker = decodeWorker(item);
      if (worker !== undefined) found.set(worker.record.id, worker);
    }
    return found;
  }

  private apply(change: RegistryChange, lease: number): void {
    const previous = this.workersById.get(change.type === 'put' ? change.worker.id : change.id);
    this.log.append({ revision: change.revision, change, previous: previous?.record, atMs: this.clock.wallMs() });
    this.listed = undefined;
    if (previous !== undefined) this.unindex(previous);
    if (change.type === 'put') this.put({ record: change.worker, lease });
    else this.workersById.delete(change.id);
    this.revisionReached = Math.max(this.revisionReached, change.revision);
    this.listeners.emit(change);
  }

  private put(worker: LeasedWorker): void {
    this.workersById.set(worker.record.id, worker);
    this.byAddress.add(worker);
    this.byInstance.add(worker);
    this.shares.add(worker.record);
  }

  private unindex(worker: LeasedWorker): void {
    this.byAddress.delete(worker);
    this.byInstance.delete(worker);
    this.shares.delete(worker.record);
  }
}

/** The record that a change has put is either still registered, or the previous one of a later change. */
function retainedBytes({ previous }: LoggedChange): number {
  return previous === undefined ? 0 : recordBytes(previous);
}

const EVENTS_PER_POLL = 1_000;
