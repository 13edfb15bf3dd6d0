import type { EtcdAccounts } from '../access/index.js';
import {
  type Clock,
  KeyedSemaphore,
  LIMITS,
  type Logger,
  type NodeId,
  type Random,
  RpcError,
  type SocketAddress,
  waitAtMost,
} from '../base/index.js';
import {
  type AdmittedRequest,
  decodeReply,
  encodeRequest,
  type KvCommand,
  type KvReply,
  type MetadataStore,
  type MetadataUser,
  type RangeOp,
  type RangeReply,
  type ReadCommand,
  type ReplyReader,
  type ReplyTo,
  type RequestGuard,
  SPLIT_OUTDATED,
} from '../metadata/index.js';
import type { LeadershipView } from '../raft/index.js';
import { Drain } from './drain.js';
import { type EtcdReason, etcdError, etcdErrorOf } from './errors.js';
import type { GrpcCall } from './grpc/method.js';
import { CANCELLED, type GrpcError } from './grpc/status.js';
import { LeaseIds } from './import/lease-ids.js';
import { Alarms } from './kv/alarms.js';
import { LeaseShares } from './lease/shares.js';
import { type EtcdMember, type EtcdMemberChange, idOf } from './members.js';
import type { ClientMemory, UserMemory } from './memory.js';
import type { ResponseHeader } from './messages.js';
import type { Draft } from './protobuf/schema.js';
import { ReplyWaiters } from './reply-waiters.js';
import { WatchSlots } from './watch/slots.js';

/** The audit log for administrative actions and denied calls. */
export interface CallAudit {
  /** @param method such as `etcdserverpb.KV/Put` */
  denied(user: MetadataUser, method: string, error: GrpcError): void;
  recordAction(user: MetadataUser, method: string, input: object, result: string): void;
}

export interface EtcdHost {
  readonly store: MetadataStore;
  readonly guard: RequestGuard;
  readonly node: NodeId;
  readonly clusterId: string;
  /** The options `metadata.etcd`. */
  readonly settings: {
    readonly requestBytesMax: number;
    readonly txnOpsMax: number;
    readonly progressIntervalMs: number;
  };
  /** The directors of the cluster. */
  members(): readonly EtcdMember[];
  /** @throws RpcError as `flotilla member` */
  changeMembers(change: EtcdMemberChange, askedBy: NodeId, timeoutMs: number): Promise<void>;
  /** The users and roles, as this director knows them. */
  readonly accounts: () => EtcdAccounts;
  /** Calls `listener` after each change of the rules. Returns a function that removes the listener. */
  onAccessChange(listener: () => void): () => void;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** State shared by the etcd services, and access to the metadata store with the caller's permissions. */
export class EtcdContext {
  readonly host: EtcdHost;
  readonly audit: CallAudit;
  readonly alarms: Alarms;
  readonly leaseIds: LeaseIds;
  readonly leaseShares: LeaseShares;
  readonly replyWaiters: ReplyWaiters;
  readonly watchSlots = new WatchSlots();
  readonly drain = new Drain();
  /** One per user at a time. Interleaved reads would all hold memory until the first one completes. */
  readonly largeReads = new KeyedSemaphore();
  private readonly memory: ClientMemory;
  private readonly queueWrites = new KeyedSemaphore(QUEUE_WRITES_MAX);
  private readonly clusterId: number;
  private readonly memberId: number;
  private readonly shares = new WeakMap<MetadataUser, UserShare>();
  /** The leadership at the start of the last read barrier that succeeded. */
  private caughtUpAt: LeadershipView | undefined;

  constructor(host: EtcdHost, memory: ClientMemory, audit: CallAudit) {
    this.host = host;
    this.replyWaiters = new ReplyWaiters(host.clock);
    this.memory = memory;
    this.audit = audit;
    this.leaseIds = new LeaseIds(host.store.machine);
    this.leaseShares = new LeaseShares(host.store.machine, host.clock);
    this.clusterId = idOf(host.clusterId);
    this.memberId = idOf(host.node);
    this.alarms = new Alarms(host.store, this.memberId);
  }

  /** The header of a response. */
  header(revision = this.host.store.machine.revision): Draft<typeof ResponseHeader> {
    const { term } = this.host.store.group.leadership;
    return { cluster_id: this.clusterId, member_id: this.memberId, revision, raft_term: term };
  }

  /**
   * Executes a command at most once. As in etcd, this director has applied a change of keys when it resolves, so that serializable reads
   * and new watches here come after it.
   *
   * @param invalid the error when the store finds the command invalid
   * @throws GrpcError
   */
  async execute<Command extends Exclude<KvCommand, { readonly type: 'grantLease' | 'openLease' }>>(
    command: Command,
    call: RequestOrigin,
    invalid?: EtcdReason,
  ): Promise<ReplyTo<Command>> {
    const { store } = this.host;
    const { timeoutMs } = call;
    try {
      if (this.mayHaveMissedChanges) await this.barrier(timeoutMs);
      if (this.alarms.isAnyActive) await this.alarms.check(command, timeoutMs);
      const reply = await this.propose(command, call);
      if (reply.answer.type === 'error') throw RpcError.of(reply.answer.reason, reply.answer.message);
      const mayChangeKeys = command.type !== 'keepAlive' && command.type !== 'createLease';
      if (mayChangeKeys && store.machine.revision < reply.revision) await this.untilApplied(timeoutMs);
      return reply as ReplyTo<Command>;
    } catch (error) {
      throw etcdErrorOf(error, invalid);
    }
  }

  /** Splits the command's ranges again, with a newer state, as long as the split is outdated. @throws RpcError, GrpcError */
  private async propose(command: Parameters<RequestGuard['admitCommand']>[0], call: RequestOrigin): Promise<KvReply> {
    const { guard, clock } = this.host;
    const endMs = clock.nowMs() + call.timeoutMs;
    for (let { timeoutMs } = call; timeoutMs > 0; timeoutMs = endMs - clock.nowMs()) {
      const admitted = guard.admitCommand(command, call.user);
      const request = encodeRequest({ command: admitted.split ?? command, origin: 'user', session: undefined });
      const reply = decodeReply(await this.submit({ request, ...admitted }, call, timeoutMs));
      if (reply.answer.type !== 'error' || reply.answer.message !== SPLIT_OUTDATED.message) return reply;
      await this.barrier(timeoutMs);
    }
    throw etcdError('timeout');
  }

  /** Waits beyond `timeoutMs` if the caller does, but only while there is a leader, so that a client leaves a cut-off director. */
  private async submit(admitted: AdmittedRequest, call: RequestOrigin, timeoutMs: number): Promise<Uint8Array> {
    const { store, clock } = this.host;
    const hasLeader = (): boolean => store.group.leadership.leader !== undefined;
    const extraMs = hasLeader() ? Math.min(call.givenTimeoutMs ?? 0, COMMIT_MS_MAX) - call.timeoutMs : 0;
    const caller = extraMs > 0 ? new AbortController() : undefined;
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const options = { timeoutMs: timeoutMs + Math.max(0, extraMs), caller };
    store.submitAdmitted(admitted, this.readerOf(call), options, { resolve, reject });
    if (caller === undefined) return await promise;
    while (!(await waitAtMost(clock, call.timeoutMs, promise))) {
      if (hasLeader()) continue;
      caller.abort();
      throw etcdError('timeout');
    }
    return await promise;
  }

  /** Waits until this director's state has everything that was acknowledged before. @throws GrpcError */
  async barrier(timeoutMs: number): Promise<void> {
    const { group } = this.host.store;
    const { leadership } = group;
    try {
      await group.readBarrier('linearizable', { timeoutMs });
    } catch (error) {
      throw etcdErrorOf(error);
    }
    this.caughtUpAt = leadership;
  }

  /** Waits until this director has applied a command that the leader has executed. @throws GrpcError */
  async untilApplied(timeoutMs: number): Promise<void> {
    try {
      await this.barrier(timeoutMs);
    } catch (cause) {
      // Clients take the other errors to mean that nothing was written, and retry.
      throw etcdError('timeout', { cause });
    }
  }

  /** False until a {@link barrier} has succeeded. A restarted director may not know yet that authentication is enabled. */
  get hasCaughtUp(): boolean {
    return this.caughtUpAt !== undefined;
  }

  /**
   * Whether the leader was lost or has changed since the last {@link barrier}. The leader does not check permissions again, so a write
   * must not be authorized with this state.
   */
  get mayHaveMissedChanges(): boolean {
    return this.caughtUpAt !== this.host.store.group.leadership;
  }

  /**
   * Schedules one slice of a read. A slice takes a few milliseconds at most, and callers are served round-robin; all connections
   * with the same certificate count as one caller. The slice is skipped if the caller has cancelled.
   *
   * @throws GrpcError
   */
  async schedule<Result>(call: RequestOrigin, read: () => Result): Promise<Result> {
    try {
      return await this.host.store.reads.run(this.nameOf(call.user), call.timeoutMs, () => {
        if (call.isCancelled ?? call.signal?.aborted) throw CANCELLED;
        return read();
      });
    } catch (error) {
      throw etcdErrorOf(error);
    }
  }

  /** Like {@link schedule}, for a longer slice: at most one of these runs per event-loop iteration. */
  scheduleAlone<Result>({ user }: RequestOrigin, read: () => Result): Promise<Result> {
    return this.host.store.reads.runPart(this.nameOf(user), read);
  }

  /**
   * Reads the current state of this director. Returns at most 1,000 items, or counts 10,000 keys and names the last one.
   *
   * @throws GrpcError
   */
  read(op: RangeOp, user: MetadataUser): RangeReply {
    const limit = op.limit === 0 ? PAGE_ITEMS : Math.min(op.limit, PAGE_ITEMS);
    try {
      this.host.guard.admitRange(op, user);
      return this.host.store.machine.range({ ...op, limit, countsAll: false }, 'user', LIMITS.kvCountedKeysMax);
    } catch (error) {
      throw etcdErrorOf(error);
    }
  }

  /**
   * Schedules a read-only command against the current state of this director.
   *
   * @throws GrpcError
   */
  async answer<Command extends ReadCommand>(command: Command, call: RequestOrigin): Promise<ReplyTo<Command>> {
    const { guard, store } = this.host;
    return await this.schedule(call, () => {
      guard.admitCommand(command, call.user).check?.();
      return { answer: store.machine.read(command), revision: store.machine.revision } as ReplyTo<Command>;
    });
  }

  /** Runs a large read after the caller's earlier ones. @throws GrpcError */
  queueLargeRead<Result>(call: RequestOrigin, read: () => Promise<Result>): Promise<Result> {
    return this.runLimited(this.largeReads, call, read);
  }

  /**
   * Runs the writes by which a client enters or leaves the queue of a lock, with a concurrency limit per user. Thousands of
   * concurrent ones would block all other writes. @throws GrpcError
   */
  limitQueueWrite<Result>(call: RequestOrigin, write: () => Promise<Result>): Promise<Result> {
    return this.runLimited(this.queueWrites, call, write);
  }

  /** Skips work whose deadline has passed while it was queued. */
  private runLimited<Result>(
    semaphore: KeyedSemaphore,
    { user, timeoutMs }: RequestOrigin,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const endMs = this.host.clock.nowMs() + timeoutMs;
    return semaphore.run(this.nameOf(user), () => {
      if (this.host.clock.nowMs() >= endMs) throw etcdError('timeout');
      return work();
    });
  }

  private readerOf(call: RequestOrigin): ReplyReader {
    return {
      user: this.nameOf(call.user),
      get unsentBytes() {
        return call.waitingBytes ?? 0;
      },
    };
  }

  /** The caller's name for fair scheduling and quotas. Anonymous clients count by address, because connections cost them nothing. */
  nameOf(user: MetadataUser): string {
    return this.shareOf(user).name;
  }

  memoryOf(user: MetadataUser): UserMemory {
    return this.shareOf(user).memory;
  }

  /** It stays the same when authentication is disabled during a call, so that the call releases what it has taken. */
  private shareOf(user: MetadataUser & { readonly remote?: SocketAddress }): UserShare {
    let share = this.shares.get(user);
    if (share === undefined) {
      const name = user.id === ANONYMOUS_ID ? `etcd ${user.remote?.host}` : `${user.role}:${user.id}`;
      share = { name, memory: this.memory.of(name) };
      this.shares.set(user, share);
    }
    return share;
  }
}

interface UserShare {
  readonly name: string;
  readonly memory: UserMemory;
}

/** Calls that never read much need only these two fields. */
export type RequestOrigin = Pick<GrpcCall<MetadataUser>, 'user' | 'timeoutMs'> & Partial<GrpcCall<MetadataUser>>;
/** The id of clients without a certificate. */
export const ANONYMOUS_ID = 'etcd' as NodeId;
const QUEUE_WRITES_MAX = 32;
const PAGE_ITEMS = 1_000;
/** Maximum time that a write waits for its commit, whatever its deadline. */
const COMMIT_MS_MAX = 600_000;
