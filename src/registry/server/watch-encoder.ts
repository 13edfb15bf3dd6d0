import { createHash } from 'node:crypto';
import { sameAddress } from '../../base/index.js';
import { CHANGE_KIND, REMOVAL_CAUSES, TableSpace } from '../compact-format.js';
import type { CompactChange, EncodedWatchMessage, SnapshotMessage, WorkerRow } from '../messages.js';
import type { WorkerRecord } from '../worker-record.js';
import type { LoggedChange } from './registered-workers.js';

/** Builds the messages of one watch that contain records. They must be sent in the order in which they were built. */
export interface WatchEncoder {
  snapshot(part: SnapshotMessage): EncodedWatchMessage;
  changes(changes: readonly LoggedChange[]): EncodedWatchMessage;
}

/** Sends every record in full. */
export const PLAIN_ENCODER: WatchEncoder = {
  snapshot: (part) => part,
  changes: (changes) => ({ type: 'changes', changes: changes.map(({ change }) => change) }),
};

/** Omits what the client already has; see `compact-format.ts`. */
export class CompactEncoder implements WatchEncoder {
  private readonly methods = new SentValues();
  private readonly tags = new SentValues();
  private readonly statuses = new SentValues();

  snapshot(part: SnapshotMessage): EncodedWatchMessage {
    const workers = part.workers.map((worker) => this.row(worker));
    const lapsed = (part.lapsed ?? []).map(({ worker, agoMs }) => ({ worker: this.row(worker), agoMs }));
    return { ...part, type: 'compactSnapshot', workers, lapsed };
  }

  changes(changes: readonly LoggedChange[]): EncodedWatchMessage {
    return changes.map((change) => this.change(change));
  }

  private change({ revision, change, previous }: LoggedChange): CompactChange {
    const age = revision - (previous?.revision ?? 0);
    if (change.type === 'removed') {
      return [CHANGE_KIND.removed, revision, change.id, age, REMOVAL_CAUSES.indexOf(change.cause)];
    }
    const { worker } = change;
    if (previous === undefined || !differsOnlyInStatus(previous, worker)) return [CHANGE_KIND.put, this.row(worker)];
    return [CHANGE_KIND.status, revision, worker.id, age, this.statuses.encode(sharedValuesOf(worker).status)];
  }

  private row(worker: WorkerRecord): WorkerRow {
    const { methods, tags, status } = sharedValuesOf(worker);
    return [
      worker.revision,
      worker.id,
      worker.instance,
      worker.address.host,
      worker.address.port,
      worker.bulkPort ?? null,
      this.methods.encode(methods),
      this.tags.encode(tags),
      this.statuses.encode(status),
    ];
  }
}

/** The director's side of a table. It keeps only digests, so that a watch retains no records. */
class SentValues {
  private readonly space = new TableSpace();
  private readonly indexes = new Map<string, number>();

  /** Returns the index of a value that the client has, and otherwise the value. */
  encode({ value, digest }: SharedValue): number | object {
    const known = this.indexes.get(digest);
    if (known !== undefined) return known;
    const index = this.space.allocate(value);
    if (index === 0) this.indexes.clear();
    this.indexes.set(digest, index);
    return value;
  }
}

interface SharedValue {
  readonly value: object;
  readonly digest: string;
}

type SharedValues = Readonly<Record<'methods' | 'tags' | 'status', SharedValue>>;

function sharedValuesOf(worker: WorkerRecord): SharedValues {
  return sharedValues.getOrInsertComputed(worker, () => {
    // The status is whatever a row has no place for, so that a new field of the record reaches clients too.
    const { revision, id, instance, certificate, address, bulkPort, methods, tags, ...status } = worker;
    return { methods: withDigest(methods), tags: withDigest(tags), status: withDigest(status) };
  });
}

function withDigest(value: object): SharedValue {
  const json = JSON.stringify(value);
  return {
    value,
    digest: json.length <= UNHASHED_CHARS_MAX ? json : createHash('sha256').update(json).digest('base64'),
  };
}

function differsOnlyInStatus(one: WorkerRecord, other: WorkerRecord): boolean {
  return (
    one.instance === other.instance &&
    sameAddress(one.address, other.address) &&
    one.bulkPort === other.bulkPort &&
    sharedValuesOf(one).methods.digest === sharedValuesOf(other).methods.digest &&
    sharedValuesOf(one).tags.digest === sharedValuesOf(other).tags.digest
  );
}

/** Records never change, and each is sent to all clients. */
const sharedValues = new WeakMap<WorkerRecord, SharedValues>();
/** A short value is its own digest, because hashing is most of the cost of a director's first snapshot. */
const UNHASHED_CHARS_MAX = 128;
