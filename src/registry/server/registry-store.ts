import { type Clock, type Logger, type NodeId, RpcError, silentLogger, waitAtMost } from '../../base/index.js';
import type { Comparison, MetadataStore, PutOp, TxnOp, TxnReply } from '../../metadata/index.js';
import type {
  RegistryChange,
  RegistrySnapshot,
  WorkerKey,
  WorkerRecord,
  WorkerRegistration,
  WorkerState,
} from '../worker-record.js';
import { type CertificateShares, compareCertificates } from './certificate-share.js';
import type { ChangeLog } from './change-log.js';
import { IdGuard, type IdGuardDependencies } from './id-guard.js';
import { type LoggedChange, RegisteredWorkers } from './registered-workers.js';
import { removalOps, revokeLeases, warnOfExpiry } from './registration-end.js';
import { RenewalBatcher } from './renewal-batcher.js';
import { encodeWorker, type LeasedWorker, workerKeyOf } from './worker-codec.js';

export interface RegistryStoreDependencies {
  readonly metadata: Pick<MetadataStore, 'execute' | 'watch' | 'machine' | 'group'>;
  readonly clusterId: string;
  readonly clock: Clock;
  /** Checks whether a worker is still running when another one claims its id. */
  readonly probeInstance: IdGuardDependencies['probeInstance'];
  /** Gets a warning from the leader when a worker has not renewed its lease. Default: none. */
  readonly logger?: Logger | undefined;
}

export type RegistryWatch =
  | { readonly type: 'watching'; stop(): void }
  | {
      readonly type: 'compacted';
      /** The oldest revision after which a watch can still begin. */
      readonly oldestRevision: number;
    };

/**
 * The registry of workers: who serves what, under which lease. It is stored in the replicated metadata, so it is the
 * same at every director, and lives as long as a majority of them does.
 *
 * Writes go through the leader. Reads are answered from this director's copy. Revisions are those of the metadata: they
 * grow with every change, have gaps, and changes of one transaction share one.
 *
 * The record of a worker belongs to a lease of the metadata. So a worker can renew at any director, and leases do not
 * expire while there is no leader. `registration-end.ts` says how a registration ends.
 */
export class RegistryStore {
  /** The cluster's id. Revisions of the same epoch are comparable, also between directors. */
  readonly epoch: string;
  private readonly metadata: RegistryStoreDependencies['metadata'];
  private readonly clock: Clock;
  private readonly workers: RegisteredWorkers;
  private readonly renewals: RenewalBatcher;
  private readonly idGuard: IdGuard;
  /** For each lease that this director is replacing, the length of the next one. */
  private readonly replacements = new Map<number, number>();

  constructor({ metadata, clusterId, clock, probeInstance, logger = silentLogger }: RegistryStoreDependencies) {
    this.epoch = clusterId;
    this.metadata = metadata;
    this.clock = clock;
    this.workers = new RegisteredWorkers(metadata, clock);
    this.renewals = new RenewalBatcher(metadata, clock);
    this.idGuard = new IdGuard({ metadata, probeInstance, logger });
    this.workers.onChange((change) => warnOfExpiry(change, metadata, logger));
  }

  /** All changes up to this revision are in {@link snapshot}, and watches have been notified of them. */
  get revision(): number {
    return this.workers.revision;
  }

  get workerCount(): number {
    return this.workers.size;
  }

  /** The latest changes of workers. */
  get log(): Pick<ChangeLog<LoggedChange>, 'after' | 'revision' | 'oldestRevision'> {
    return this.workers.log;
  }

  /** See {@link RegisteredWorkers.lastLeftMs}. */
  lastLeftMs(test: (worker: WorkerRecord) => boolean, revision: number): number {
    return this.workers.lastLeftMs(test, revision);
  }

  /**
   * Resolves when this director's copy is at least as recent as any earlier reply of any director.
   *
   * @throws RpcError `NO_LEADER`
   */
  async sync(timeoutMs: number): Promise<void> {
    await this.metadata.group.readBarrier('linearizable', { timeoutMs });
  }

  /**
   * Adds a worker, or replaces the record with the same id when the worker was restarted. If the worker is registered
   * already, with the same description, its lease is renewed and clients notice nothing. A worker that is
   * draining stays so.
   *
   * @param ownsAddress whether the worker is known to be at the address that it claims. Then no other worker can be
   * there, and the records of those that claim to be are removed. Otherwise a worker could remove others by claiming
   * their addresses.
   * @param signal aborted when the worker no longer waits for this request
   * @throws RpcError `WORKER_ID_IN_USE` when another process with this id runs at another address
   */
  async register(
    registration: WorkerRegistration,
    leaseMs: number,
    ownsAddress: boolean,
    signal?: AbortSignal,
  ): Promise<WorkerRecord> {
    const { id } = registration;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const present = await this.latest(id);
      // Another director has answered. This request would overwrite a newer description, or undo a deregistration.
      signal?.throwIfAborted();
      // The request may have waited at a director that was paused, and the worker may have got a longer lease elsewhere
      // since.
      const own = present?.record.instance === registration.instance ? present.record : undefined;
      const worker = { ...registration, state: own?.state ?? 'active', leaseMs: Math.max(leaseMs, own?.leaseMs ?? 0) };
      if (present !== undefined) await this.idGuard.check(present, registration, ownsAddress);
      const others = ownsAddress ? this.othersAtAddress(registration) : [];
      const isThere = others.length === 0 && present !== undefined && isSame(present.record, worker);
      if (isThere && (await this.renewals.keepAlive(present.lease)) !== undefined) return present.record;
      const storing = this.store(worker, present, others);
      // The worker sends no renewal while it waits for this answer.
      if (present !== undefined && own !== undefined) await this.renewDuring(storing, present.lease, own.leaseMs);
      const { succeeded, revision } = await storing;
      if (succeeded) return { ...worker, revision };
    }
    throw changedTooOften(id);
  }

  /**
   * Renews the lease of a worker. This does not change its record, and creates no revision.
   *
   * @param leaseMs how long the lease should last; by default as long as before. A new duration creates a new record.
   * @param heldMs the last duration that the worker received. If it is outdated, the duration is not changed, because
   * the worker would renew a shorter lease too late. Default: the current duration
   * @returns how long the lease lasts from now on, in milliseconds
   * @throws RpcError `LEASE_UNKNOWN` when this process of the worker has no lease: it has to register again;
   * `FORBIDDEN`
   */
  async renew(key: WorkerKey, leaseMs?: number, heldMs?: number): Promise<number> {
    const known = this.workers.get(key.id);
    // This director's copy is usually recent enough. It is only brought up to date when the lease in it is not the
    // right one.
    if (known?.record.instance === key.instance) {
      checkCertificate(known, key);
      const ttlMs = await this.renewals.keepAlive(known.lease);
      const nextMs = this.replacements.get(known.lease);
      if (ttlMs !== undefined && nextMs !== undefined) return Math.min(ttlMs, nextMs);
      const isOld = heldMs !== undefined && heldMs !== known.record.leaseMs;
      if (ttlMs !== undefined) return (isOld ? undefined : await this.replaceLease(known, leaseMs)) ?? ttlMs;
    }
    const { lease } = assertRegistered(await this.latest(key.id), key);
    const ttlMs = lease === known?.lease ? undefined : await this.renewals.keepAlive(lease);
    if (ttlMs === undefined) throw unknownLease(key);
    return ttlMs;
  }

  /** @throws RpcError `LEASE_UNKNOWN`, `FORBIDDEN` */
  async setState(key: WorkerKey, state: WorkerState): Promise<WorkerRecord> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const present = assertRegistered(await this.latest(key.id), key);
      if (present.record.state === state) return present.record;
      const worker = { ...present.record, state };
      const { succeeded, revision } = await this.write([isUnchanged(present)], [putOp(worker, present.lease)]);
      if (succeeded) return { ...worker, revision };
    }
    throw changedTooOften(key.id);
  }

  /** Removes a worker that leaves. Does nothing when it is not registered. @throws RpcError `FORBIDDEN` */
  async deregister(key: WorkerKey): Promise<void> {
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
      const present = await this.latest(key.id);
      if (present?.record.instance !== key.instance) return;
      checkCertificate(present, key);
      const { succeeded } = await this.write([isUnchanged(present)], removalOps([present], 'deregistered'));
      if (!succeeded) continue;
      void revokeLeases(this.metadata, [present], COMMAND_TIMEOUT_MS);
      return;
    }
    throw changedTooOften(key.id);
  }

  /** The record of a worker in this director's copy. */
  get(id: NodeId): WorkerRecord | undefined {
    return this.workers.get(id)?.record;
  }

  /** The workers that claim an instance, in this director's copy. */
  withInstance(instance: string): readonly WorkerRecord[] {
    return this.workers.withInstance(instance).map(({ record }) => record);
  }

  get shares(): Pick<CertificateShares, 'check'> {
    return this.workers.shares;
  }

  /** Its `workers` are the same array until one of them changes. */
  snapshot(): RegistrySnapshot {
    const { revision } = this.workers;
    return { epoch: this.epoch, revision, workers: this.workers.list() };
  }

  /**
   * Calls `listener` for every change after `afterRevision`: for past changes before this method returns, for each
   * later one when it is made. Returns `compacted`, and calls nothing, when the history does not reach back that far.
   */
  watch(afterRevision: number, listener: (change: RegistryChange) => void): RegistryWatch {
    const { revision } = this.workers;
    if (afterRevision > revision) return { type: 'compacted', oldestRevision: revision };
    const history = this.log.after(afterRevision);
    if (history === undefined) return { type: 'compacted', oldestRevision: this.log.oldestRevision };
    for (const { change } of history) listener(change);
    return { type: 'watching', stop: this.workers.onChange(listener) };
  }

  close(): void {
    this.renewals.close();
    this.workers.close();
  }

  /** Gives a worker a lease of another length. Returns a length that it can rely on; `undefined` if none was asked for. */
  private async replaceLease(present: LeasedWorker, leaseMs: number | undefined): Promise<number | undefined> {
    if (leaseMs === undefined || leaseMs === present.record.leaseMs) return undefined;
    this.replacements.set(present.lease, leaseMs);
    const replacing = this.store({ ...present.record, leaseMs }, present, []).finally(() =>
      this.replacements.delete(present.lease),
    );
    // The renewal must not wait for a slow log. And another director may have made the same change, because the worker
    // has asked both.
    const isDone = await waitAtMost(this.clock, present.record.leaseMs / RENEWALS_PER_LEASE, replacing);
    return isDone && (await replacing).succeeded ? leaseMs : Math.min(leaseMs, present.record.leaseMs);
  }

  /** Writes a worker's record under a new lease, in place of `present` and `others`, unless one of them has changed. */
  private async store(
    worker: Omit<WorkerRecord, 'revision'>,
    present: LeasedWorker | undefined,
    others: readonly LeasedWorker[],
  ): Promise<WriteResult> {
    const lease = await this.grantLease(worker.leaseMs);
    const compare = [...others.map(isUnchanged), present === undefined ? isAbsent(worker.id) : isUnchanged(present)];
    const writing = this.write(compare, [...removalOps(others, 'replaced'), putOp(worker, lease)]);
    await this.renewDuring(writing, lease, worker.leaseMs);
    const result = await writing;
    if (result.succeeded) {
      const revoking = revokeLeases(this.metadata, present ? [...others, present] : others, COMMAND_TIMEOUT_MS);
      // Until the former lease is gone, a director that lacks the new record renews that one instead.
      void this.renewDuring(revoking, lease, worker.leaseMs);
    } else {
      // Competing registrations of one worker could otherwise use up the leases of the cluster.
      void revokeLeases(this.metadata, [{ lease }], COMMAND_TIMEOUT_MS);
    }
    return result;
  }

  /** Keeps a lease alive until `work` is done, which may take longer than the lease behind large values. */
  private async renewDuring(work: Promise<unknown>, lease: number, leaseMs: number): Promise<void> {
    while (!(await waitAtMost(this.clock, leaseMs / RENEWALS_PER_LEASE, work))) {
      this.renewals.keepAlive(lease).catch(() => undefined);
    }
  }

  /** The latest record of a worker in the cluster, which may be newer than this director's copy. */
  private async latest(id: NodeId): Promise<LeasedWorker | undefined> {
    await this.sync(COMMAND_TIMEOUT_MS);
    return this.workers.get(id);
  }

  private othersAtAddress({ id, address }: WorkerRegistration): LeasedWorker[] {
    // If there are more, their claims are false, and their leases will expire.
    return this.workers
      .at(address)
      .filter(({ record }) => record.id !== id)
      .slice(0, REMOVED_MAX);
  }

  private async grantLease(ttlMs: number): Promise<number> {
    const { answer } = await this.metadata.execute({ type: 'grantLease', ttlMs: Math.ceil(ttlMs), nowMs: 0 }, OPTIONS);
    return answer.type === 'lease' ? answer.lease : 0;
  }

  private async write(compare: readonly Comparison[], thenOps: readonly TxnOp[]): Promise<WriteResult> {
    const command = { type: 'txn', compare, thenOps, elseOps: [] } as const;
    try {
      const { answer, revision } = await this.metadata.execute(command, OPTIONS);
      return { succeeded: (answer as TxnReply).succeeded, revision };
    } catch (error) {
      // The lease has ended before the record was written. The caller tries again, as when a record has changed.
      if (RpcError.from(error).reason === 'KV_LEASE_UNKNOWN') return { succeeded: false, revision: 0 };
      throw error;
    }
  }
}

interface WriteResult {
  readonly succeeded: boolean;
  /** The revision of the change. */
  readonly revision: number;
}

function assertRegistered(present: LeasedWorker | undefined, key: WorkerKey): LeasedWorker {
  if (present?.record.instance !== key.instance) throw unknownLease(key);
  checkCertificate(present, key);
  return present;
}

/** Everybody can read the instance of a worker, so that is no proof. @throws RpcError `FORBIDDEN` */
function checkCertificate({ record }: LeasedWorker, key: WorkerKey): void {
  if (compareCertificates(key, record) >= 0) return;
  throw RpcError.of(
    'FORBIDDEN',
    `worker ${record.id} has a dedicated certificate; this certificate belongs to ${key.certificate}`,
  );
}

function unknownLease({ id, instance }: WorkerKey): RpcError {
  return RpcError.of('LEASE_UNKNOWN', `worker ${id} (instance ${instance}) has no lease`);
}

function changedTooOften(id: NodeId): RpcError {
  return RpcError.of('PROPOSAL_LOST', `the record of worker ${id} changed ${ATTEMPTS_MAX} times during the update`);
}

function isSame(present: WorkerRecord, worker: Omit<WorkerRecord, 'revision'>): boolean {
  return encodeWorker(present) === encodeWorker(worker);
}

/** Holds as long as nobody has changed the worker's record. */
function isUnchanged({ record }: LeasedWorker): Comparison {
  return { target: 'modRevision', key: workerKeyOf(record.id), operator: '=', operand: record.revision };
}

/** Holds as long as no worker with this id is registered. */
function isAbsent(id: NodeId): Comparison {
  return { target: 'exists', key: workerKeyOf(id), operand: false };
}

function putOp(worker: Omit<WorkerRecord, 'revision'>, lease: number): PutOp {
  const value = Buffer.from(encodeWorker(worker));
  return { type: 'put', key: workerKeyOf(worker.id), value, lease, returnPrevious: false };
}

const ATTEMPTS_MAX = 5;
const RENEWALS_PER_LEASE = 3;
/** Maximum number of workers that one registration removes. It keeps the transaction within its limits. */
const REMOVED_MAX = 64;
/** Long enough for a slow cluster, where an error would only make the worker start again. */
const COMMAND_TIMEOUT_MS = 10_000;
const OPTIONS = { timeoutMs: COMMAND_TIMEOUT_MS };
