import type * as v from 'valibot';
import { LIMITS, type NodeId, RpcError } from '../../base/index.js';
import { CHANGE_KIND, REMOVAL_CAUSES, TableSpace } from '../compact-format.js';
import {
  type CompactChange,
  checkWatchValue,
  decodeWatchMessage,
  methodsSchema,
  statusSchema,
  tagsSchema,
  type WatchMessage,
  type WorkerRow,
} from '../messages.js';
import type { RegistryChange, RemovalCause, WorkerRecord } from '../worker-record.js';
import type { WorkerTable } from './worker-table.js';

/**
 * Decodes the messages of one watch, and expands those of `compact-format.ts` to complete records. Records with equal
 * methods share that list. Each worker has its own tags, or a program that edits them would change the routing to others.
 */
export class WatchDecoder {
  private readonly table: Pick<WorkerTable, 'get'>;
  private readonly methods = new ReceivedValues(methodsSchema);
  private readonly tags = new ReceivedValues(tagsSchema);
  private readonly statuses = new ReceivedValues(statusSchema);
  /** The methods of all records of the current message. */
  private methodCount = 0;

  /** @param table must have applied each message before the next one is decoded */
  constructor(table: Pick<WorkerTable, 'get'>) {
    this.table = table;
  }

  /** @throws RpcError `PEER_VIOLATION`, also for a change of a record that the table does not have */
  decode(received: unknown): WatchMessage {
    const message = decodeWatchMessage(received);
    this.methodCount = 0;
    if (Array.isArray(message)) return { type: 'changes', changes: this.changes(message) };
    if (message.type !== 'compactSnapshot') return message;
    const workers = message.workers.map((row) => this.record(row));
    const lapsed = message.lapsed.map(({ worker, agoMs }) => ({ worker: this.record(worker), agoMs }));
    return { ...message, type: 'snapshot', workers, lapsed };
  }

  private changes(changes: readonly CompactChange[]): RegistryChange[] {
    // A change may refer to a record of the same message, which is not in the table yet.
    const pending = new Map<NodeId, WorkerRecord>();
    return changes.map((compact) => {
      const change = this.change(compact, pending);
      if (change.type === 'put') pending.set(change.worker.id, change.worker);
      return change;
    });
  }

  private change(change: CompactChange, pending: ReadonlyMap<NodeId, WorkerRecord>): RegistryChange {
    if (change[0] === CHANGE_KIND.put) {
      const worker = this.record(change[1]);
      return { type: 'put', revision: worker.revision, worker };
    }
    const [kind, revision, id, age, value] = change;
    const previous = pending.get(id) ?? this.table.get(id);
    if (previous?.revision !== revision - age) {
      throw RpcError.of('PEER_VIOLATION', `the director changed a record of worker ${id} that this client lacks`);
    }
    const { instance, address, bulkPort, tags, methods } = previous;
    if (kind === CHANGE_KIND.removed) {
      return { type: 'removed', revision, id, instance, cause: REMOVAL_CAUSES[value] as RemovalCause };
    }
    const worker = { id, instance, address, bulkPort, tags, methods, revision, ...this.statuses.decode(value) };
    return { type: 'put', revision, worker: this.counted(worker) };
  }

  private record([revision, id, instance, host, port, bulkPort, methods, tags, status]: WorkerRow): WorkerRecord {
    return this.counted({
      id,
      instance,
      address: { host, port },
      bulkPort: bulkPort ?? undefined,
      tags: { ...this.tags.decode(tags) },
      methods: this.methods.decode(methods),
      revision,
      ...this.statuses.decode(status),
    });
  }

  /** References must not let a message cause more work than a plain one could. */
  private counted(worker: WorkerRecord): WorkerRecord {
    this.methodCount += worker.methods.length;
    if (this.methodCount <= LIMITS.messageElementsMax) return worker;
    throw RpcError.of('PEER_VIOLATION', 'the director sent too many methods in one registry watch message');
  }
}

/** The client's side of a table. */
class ReceivedValues<Schema extends v.GenericSchema> {
  private readonly schema: Schema;
  private readonly space = new TableSpace();
  private values: v.InferOutput<Schema>[] = [];

  constructor(schema: Schema) {
    this.schema = schema;
  }

  decode(indexOrValue: unknown): v.InferOutput<Schema> {
    if (typeof indexOrValue === 'number') {
      const known = this.values[indexOrValue];
      if (known !== undefined) return known;
      throw RpcError.of('PEER_VIOLATION', `the director referred to the unknown shared value ${indexOrValue}`);
    }
    const value = checkWatchValue(this.schema, indexOrValue);
    if (this.space.allocate(indexOrValue as object) === 0) this.values = [];
    this.values.push(value);
    return value;
  }
}
