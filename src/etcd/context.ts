import type { EtcdAccounts } from '../access/index.js';
import { type Clock, FixedQueue, LIMITS, type Logger, type NodeId, type Random, RpcError } from '../base/index.js';
import {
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
} from '../metadata/index.js';
import type { LeadershipView } from '../raft/index.js';
import { type EtcdReason, etcdError, etcdErrorOf } from './errors.js';
import type { Call } from './grpc/method.js';
import { CANCELLED, type GrpcError } from './grpc/status.js';
import { LeaseIds } from './import/lease-ids.js';
import { Alarms } from './kv/alarms.js';
import { type EtcdMember, idOf, type MemberChange } from './members.js';
import type { ClientMemory } from './memory.js';
import type { ResponseHeader } from './messages.js';
import type { Draft } from './protobuf/schema.js';

/** The audit log for administrative actions and denied calls. */
export interface CallAudit {
  /** @param method such as `etcdserverpb.KV/Put` */
  denied(user: MetadataUser, method: string, error: GrpcError): void;
  acted(user: MetadataUser, method: string, input: object, result: string): void;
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
  changeMembers(change: MemberChange, askedBy: NodeId, timeoutMs: number): Promise<void>;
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
  readonly memory: ClientMemory;
  readonly audit: CallAudit;
  readonly alarms: Alarms;
  readonly leaseIds: LeaseIds;
  readonly largeReads = new UserSemaphore();
  private readonly queueWrites = new UserSemaphore(QUEUE_WRITES_MAX);
  private readonly clusterId: number;
  private readonly memberId: number;
  private readonly names = new WeakMap<MetadataUser, string>();
  private connections = 0;
  /** The leadership at the start of the last read barrier that succeeded. */
  private caughtUpAt: LeadershipView | undefined;

  constructor(host: EtcdHost, memory: ClientMemory, audit: CallAudit) {
    this.host = host;
    this.memory = memory;
    this.audit = audit;
    this.leaseIds = new LeaseIds(host.store.machine);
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
    call: Caller,
    invalid?: EtcdReason,
  ): Promise<ReplyTo<Command>> {
    const { store, guard } = this.host;
    const { user, timeoutMs } = call;
    try {
      if (this.mayHaveMissedChanges) await this.barrier(timeoutMs);
      if (this.alarms.isAnyActive) await this.alarms.check(command, timeoutMs);
      const admitted = guard.admitCommand(command, user);
      const request = encodeRequest({ command, origin: 'user', session: undefined });
      const bytes = await new Promise<Uint8Array>((resolve, reject) =>
        store.submitAdmitted({ request, ...admitted }, this.readerOf(call), { timeoutMs }, { resolve, reject }),
      );
      const reply: KvReply = decodeReply(bytes);
      if (reply.answer.type === 'error') throw RpcError.of(reply.answer.reason, reply.answer.message);
      const mayChangeKeys = command.type !== 'keepAlive' && command.type !== 'createLease';
      if (mayChangeKeys && store.machine.revision < reply.revision) await this.untilApplied(timeoutMs);
      return reply as ReplyTo<Command>;
    } catch (error) {
      throw etcdErrorOf(error, invalid);
    }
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
  async schedule<Result>(call: Caller, read: () => Result): Promise<Result> {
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
  scheduleAlone<Result>({ user }: Caller, read: () => Result): Promise<Result> {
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
  async answer<Command extends ReadCommand>(command: Command, call: Caller): Promise<ReplyTo<Command>> {
    const { guard, store } = this.host;
    return await this.schedule(call, () => {
      guard.admitCommand(command, call.user).check?.();
      return { answer: store.machine.read(command), revision: store.machine.revision } as ReplyTo<Command>;
    });
  }

  /** Runs a large read after the caller's earlier ones; see {@link UserSemaphore}. @throws GrpcError */
  queueLargeRead<Result>(call: Caller, read: () => Promise<Result>): Promise<Result> {
    return this.runLimited(this.largeReads, call, read);
  }

  /**
   * Runs the writes by which a client enters or leaves the queue of a lock, with a concurrency limit per user. Thousands of
   * concurrent ones would block all other writes. @throws GrpcError
   */
  limitQueueWrite<Result>(call: Caller, write: () => Promise<Result>): Promise<Result> {
    return this.runLimited(this.queueWrites, call, write);
  }

  /** Skips work whose deadline has passed while it was queued. */
  private runLimited<Result>(
    semaphore: UserSemaphore,
    { user, timeoutMs }: Caller,
    work: () => Promise<Result>,
  ): Promise<Result> {
    const endMs = this.host.clock.nowMs() + timeoutMs;
    return semaphore.run(this.nameOf(user), () => {
      if (this.host.clock.nowMs() >= endMs) throw etcdError('timeout');
      return work();
    });
  }

  private readerOf(call: Caller): ReplyReader {
    return {
      user: this.nameOf(call.user),
      get unsentBytes() {
        return call.waitingBytes ?? 0;
      },
    };
  }

  /** The caller's name for fair scheduling and quotas. */
  nameOf(user: MetadataUser): string {
    let name = this.names.get(user);
    if (name === undefined) {
      this.connections += 1;
      name = user.id === ANONYMOUS_ID ? `etcd ${this.connections}` : `${user.role}:${user.id}`;
      this.names.set(user, name);
    }
    return name;
  }
}

/**
 * A per-user semaphore. Without it, the large reads of one user would be interleaved, and all of them would hold memory until the
 * first one completes.
 */
export class UserSemaphore {
  private readonly concurrency: number;
  /** For each user who holds a slot: the number of slots held, and the waiters. */
  private readonly users = new Map<string, { slots: number; readonly waiting: FixedQueue<() => void> }>();

  constructor(concurrency = 1) {
    this.concurrency = concurrency;
  }

  /** Acquires one of the user's slots if one is free. */
  takeNow(user: string): boolean {
    const known = this.users.get(user);
    if (known === undefined) this.users.set(user, { slots: 1, waiting: new FixedQueue() });
    else if (known.slots < this.concurrency) known.slots += 1;
    else return false;
    return true;
  }

  /** Resolves when the caller has a slot, which it holds until {@link give}. */
  async take(user: string): Promise<void> {
    if (this.takeNow(user)) return;
    await new Promise<void>((resolve) => this.users.get(user)?.waiting.push(resolve));
  }

  give(user: string): void {
    const known = this.users.get(user);
    const next = known?.waiting.shift();
    if (next !== undefined) next();
    else if (known !== undefined && known.slots > 1) known.slots -= 1;
    else this.users.delete(user);
  }

  /** Runs `work` while holding one of the user's slots. */
  async run<Result>(user: string, work: () => Promise<Result>): Promise<Result> {
    await this.take(user);
    try {
      return await work();
    } finally {
      this.give(user);
    }
  }
}

/** Calls that never read much need only these two fields. */
export type Caller = Pick<Call<MetadataUser>, 'user' | 'timeoutMs'> & Partial<Call<MetadataUser>>;
/** The id of clients without a certificate. */
export const ANONYMOUS_ID = 'etcd' as NodeId;
const QUEUE_WRITES_MAX = 32;
const PAGE_ITEMS = 1_000;
