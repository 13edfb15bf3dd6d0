import {
  type KvCommand,
  type MetadataStore,
  RESERVED_PREFIX,
  WatchedRecords,
  writeRecord,
} from '../../metadata/index.js';
import { etcdError } from '../errors.js';
import { GrpcError, STATUS } from '../grpc/status.js';

export interface Alarm {
  readonly memberID: number;
  /** An index into {@link ALARM_NAMES}. */
  readonly alarm: number;
}

/** The names of etcd's `AlarmType`. */
export const ALARM_NAMES = ['NONE', 'NOSPACE', 'CORRUPT'] as const;

/**
 * etcd's alarms. They are records of the cluster, so they apply at all directors and survive restarts. They restrict etcd clients
 * only: workers and Flotilla's own clients are not affected.
 */
export class Alarms {
  private readonly store: MetadataStore;
  private readonly memberId: number;
  private watched: WatchedRecords<Alarm> | undefined;

  /** @param memberId this director's id as an etcd member */
  constructor(store: MetadataStore, memberId: number) {
    this.store = store;
    this.memberId = memberId;
  }

  /** Whether an alarm has been activated, as far as this director knows. */
  get isAnyActive(): boolean {
    return this.records.size > 0;
  }

  /** The activated alarms, and `NOSPACE` for as long as this director's store is full. */
  list(): readonly Alarm[] {
    const full = { memberID: this.memberId, alarm: NO_SPACE };
    const alarms = [...this.records.values()];
    return this.store.machine.fullness > 1 && !this.has(full) ? [...alarms, full] : alarms;
  }

  has(alarm: Alarm): boolean {
    return this.records.has(nameOf(alarm));
  }

  /** @throws GrpcError when there are too many alarms; RpcError as `writeRecord` */
  async activate(alarm: Alarm): Promise<void> {
    if (this.has(alarm)) return;
    if (this.records.size >= ALARMS_MAX) throw new GrpcError(STATUS.resourceExhausted, 'flotilla: too many alarms');
    await writeRecord(this.store, PREFIX + nameOf(alarm), alarm);
  }

  /** @throws RpcError as `writeRecord` */
  async deactivate(alarm: Alarm): Promise<void> {
    await writeRecord(this.store, PREFIX + nameOf(alarm), undefined);
  }

  /**
   * Rejects a command that an alarm forbids. Call it only if {@link isAnyActive}: it waits for the latest state, because the alarm may
   * just have been deactivated at another director.
   *
   * @throws GrpcError; RpcError as `ReplicatedGroup.readBarrier`
   */
  async check(command: KvCommand, timeoutMs: number): Promise<void> {
    if (this.errorFor(command) === undefined) return;
    await this.store.group.readBarrier('linearizable', { timeoutMs });
    const error = this.errorFor(command);
    if (error !== undefined) throw error;
  }

  private errorFor(command: KvCommand): GrpcError | undefined {
    const types = [...this.records.values()].map(({ alarm }) => alarm);
    if (types.includes(CORRUPT) && command.type !== 'keepAlive') return CORRUPT_CLUSTER;
    return types.includes(NO_SPACE) && needsSpace(command) ? etcdError('noSpace') : undefined;
  }

  private get records(): ReadonlyMap<string, Alarm> {
    const decode = ({ value }: { readonly value: Uint8Array }): Alarm => JSON.parse(Buffer.from(value).toString());
    this.watched ??= new WatchedRecords(this.store, PREFIX, decode, () => undefined);
    return this.watched.records;
  }
}

function nameOf({ alarm, memberID }: Alarm): string {
  return `${alarm}/${memberID}`;
}

function needsSpace(command: KvCommand): boolean {
  if (command.type === 'txn') return [...command.thenOps, ...command.elseOps].some(needsSpace);
  return command.type === 'put' || command.type === 'createLease';
}

const PREFIX = `${RESERVED_PREFIX}etcd-alarms/`;
const NO_SPACE = 1;
const CORRUPT = 2;
const ALARMS_MAX = 100;
const CORRUPT_CLUSTER = new GrpcError(STATUS.dataLoss, 'etcdserver: corrupt cluster');
