import { type Clock, decodeByteList, encodeByteList, LIMITS, type Logger, RpcError } from '../../base/index.js';
import type { CommandSettle, Consistency, LeadershipView, ProposeOptions, ReplicatedGroup } from '../../raft/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import { joinAnswer } from '../machine/split-ranges.js';
import type { KvWatch, KvWatchOptions } from '../machine/watch.js';
import type { KvCommand, KvRequest, ReadCommand } from '../protocol/command.js';
import { encodeRequest } from '../protocol/command-codec.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import type { KvAnswer, KvReply } from '../protocol/reply.js';
import { decodeReply } from '../protocol/reply-codec.js';
import { encodeReply } from '../protocol/reply-encoder.js';
import { asUserRequest, countPuts, hasTime, withTime } from '../protocol/request-bytes.js';
import type { ReadPolicy } from '../read-policy.js';
import { isClaimRead } from './claim-read.js';
import { HistoryCompactor, type HistoryOptions } from './history-compactor.js';
import { LeaseKeeper, leaseRequestOf, type ToLog } from './lease-keeper.js';
import { LeaseOwners } from './lease-owners.js';
import { ReadScheduler } from './read-scheduler.js';
import { ReplyBudget, type ReplyReader } from './reply-budget.js';
import { type WriteOptions, WriteWindows } from './write-windows.js';

export interface MetadataStoreDependencies {
  /** The group that replicates `machine`. */
  readonly group: ReplicatedGroup;
  readonly machine: KvMachine;
  readonly clock: Clock;
  readonly logger: Logger;
  /** How much history is kept for reads and watches. */
  readonly history: HistoryOptions;
  /** Which consistency users' reads get. */
  readonly readPolicy: ReadPolicy;
  /** Whether several commands may share a log entry. Default: yes. */
  readonly isBatching?: (() => boolean) | undefined;
  /** Whether every voter would honour a renewal that is not in the log, once it is elected. Default: yes. */
  readonly allInheritLeases?: (() => boolean) | undefined;
  /** The option `raft.uncommittedBytesMax`, of which each user gets a share. Default: no limit. */
  readonly uncommittedBytesMax?: number | undefined;
}

export interface ExecuteOptions {
  /**
   * `cluster` may touch reserved keys. Default `cluster`, because only the director itself passes commands as objects;
   * those of clients arrive encoded.
   */
  readonly origin?: KvRequest['origin'] | undefined;
  /** Timeout in milliseconds, waiting for a leader included. Default: that of the group. */
  readonly timeoutMs?: number | undefined;
}

export interface UserRangeOptions {
  readonly consistency: Consistency;
  readonly timeoutMs: number;
  readonly reader: ReplyReader;
}

/** A request that may be proposed. */
export interface AdmittedRequest {
  readonly request: Uint8Array;
  /** `request` is a list of puts. */
  readonly isList?: boolean | undefined;
  /**
   * The cost of the reply in bytes (see `ReplySize`); 0 for a small reply, and for a read, which is scheduled
   * separately.
   */
  readonly replyBytes: number;
  /** A small read-only command, which needs no log entry. */
  readonly read?: ReadCommand | undefined;
  /** A check that needs the latest state and runs before the request is proposed or read; see `leaseKeysCheck`. */
  readonly check?: (() => void) | undefined;
  /** The user's command, if `request` has the result of `splitRanges` instead. */
  readonly unsplit?: KvCommand | undefined;
}

/**
 * The metadata store as a director uses it: this member's `KvMachine`, and the Raft group that replicates it. It works
 * on every director, because commands are forwarded to the leader. On the leader, the store also keeps the leases and
 * compacts the history.
 *
 * A lease command gets the leader's time, whoever proposes it: other directors set `nowMs` to 0, and the leader sets it
 * to its `ClusterTime`, including in forwarded commands ({@link serveForwarded}).
 */
export class MetadataStore {
  readonly machine: KvMachine;
  readonly group: ReplicatedGroup;
  readonly readPolicy: ReadPolicy;
  readonly leases: LeaseKeeper;
  readonly owners: LeaseOwners;
  private readonly clock: Clock;
  private readonly history: HistoryCompactor;
  /** Schedules users' reads of ranges and history. */
  readonly reads: ReadScheduler;
  readonly replies: ReplyBudget;
  private readonly windows: WriteWindows;
  private readonly proposeOne = this.submitEncoded.bind(this);
  private readonly proposeList = this.submitAllEncoded.bind(this);
  private readonly isBatching: () => boolean;
  private readonly allInheritLeases: () => boolean;
  private readonly stopListening: () => void;
  private isLeading = false;

  constructor(deps: MetadataStoreDependencies) {
    const { group, machine, clock, logger } = deps;
    this.readPolicy = deps.readPolicy;
    this.machine = machine;
    this.group = group;
    this.clock = clock;
    this.isBatching = deps.isBatching ?? (() => true);
    this.allInheritLeases = deps.allInheritLeases ?? (() => true);
    this.reads = new ReadScheduler(clock);
    this.replies = new ReplyBudget(clock);
    this.windows = new WriteWindows(clock, deps.uncommittedBytesMax ?? Number.POSITIVE_INFINITY);
    this.leases = new LeaseKeeper({ group, machine, clock, logger, allInheritLeases: this.allInheritLeases });
    this.owners = new LeaseOwners({ machine, clock, execute: (command, options) => this.execute(command, options) });
    this.history = new HistoryCompactor(
      { machine, clock, logger, execute: (command) => this.execute(command) },
      deps.history,
    );
    this.stopListening = group.onLeadership((view) => this.onLeadership(view));
    this.onLeadership(group.leadership);
  }

  /**
   * Proposes a command and waits for its reply. `nowMs` of a lease command is filled in later: pass 0.
   *
   * @throws RpcError the reason of an error reply (`KV_INVALID`, `KV_LEASE_UNKNOWN`, ...), and any error from
   *   `ReplicatedGroup.propose`
   */
  async execute(command: KvCommand, options: ExecuteOptions = {}): Promise<KvReply> {
    const request = encodeRequest({ command, origin: options.origin ?? 'cluster', session: undefined });
    // The cluster's own commands (leases, keys, members) must not wait behind users' commands.
    const priority = options.origin === 'user' ? 'normal' : 'urgent';
    const proposing = { timeoutMs: options.timeoutMs, priority } as const;
    const bytes = await new Promise<Uint8Array>((resolve, reject) =>
      this.submit(request, proposing, { resolve, reject }),
    );
    const reply = decodeReply(bytes);
    if (reply.answer.type === 'error') throw RpcError.of(reply.answer.reason, reply.answer.message);
    return reply;
  }

  /**
   * Proposes a user's encoded request. It gets origin `user`, whatever it claims, and the leader's time. Settles with
   * the encoded reply, which may be an error reply, or with any error from `ReplicatedGroup.propose`.
   */
  submitEncoded(request: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    if (request.length > LIMITS.kvCommandBytesMax) settle.reject(entryTooLarge(request.length));
    else this.submit(asUserRequest(request), options, settle);
  }

  /**
   * Like {@link submitEncoded} or {@link submitAllEncoded}, but waits for the user's write window, and for reply budget if
   * the reply is large. Read-only commands bypass the log.
   */
  submitAdmitted(
    { request, isList, replyBytes, read: command, check, unsplit }: AdmittedRequest,
    reader: ReplyReader,
    options: WriteOptions,
    given: CommandSettle,
  ): void {
    const settle = unsplit === undefined ? given : joining(unsplit, given);
    if (command !== undefined) {
      const read = () => {
        check?.();
        return answerEncoded(this.machine, command);
      };
      const { timeoutMs } = options;
      settleWith(this.read(read, request.length, { consistency: 'linearizable', timeoutMs, reader }), settle);
      return;
    }
    if (check !== undefined) {
      this.checkLatest(check, reader, options.timeoutMs).then(
        (timeoutMs) => this.submitAdmitted({ request, isList, replyBytes }, reader, { ...options, timeoutMs }, settle),
        (error: unknown) => settle.reject(RpcError.from(error)),
      );
      return;
    }
    if (replyBytes === 0) {
      // This priority gives renewals a window of their own, and the control lane to the leader.
      const isRenewal = !isList && leaseRequestOf(request)?.command.type === 'keepAlive';
      const writing = isRenewal ? ({ ...options, priority: 'urgent' } as const) : options;
      this.windows.submit(reader.user, isList ? this.proposeList : this.proposeOne, request, writing, settle);
      return;
    }
    const endMs = this.clock.nowMs() + options.timeoutMs;
    const submit = (leave: () => void): void => {
      const timeoutMs = Math.max(1, endMs - this.clock.nowMs());
      this.windows.submit(
        reader.user,
        this.proposeOne,
        request,
        { ...options, timeoutMs },
        new LargeReply(settle, leave),
      );
    };
    const leave = this.replies.tryAcquire(reader, replyBytes);
    if (leave !== undefined) submit(leave);
    else
      this.replies
        .acquire(reader, replyBytes, request.length, options.timeoutMs)
        .then(submit, settle.reject.bind(settle));
  }

  /** Runs a user's `check` on a state that includes all acknowledged writes. Resolves with the remaining timeout. */
  private async checkLatest(check: () => void, { user }: ReplyReader, timeoutMs: number): Promise<number> {
    const endMs = this.clock.nowMs() + timeoutMs;
    await this.group.readBarrier('linearizable', { timeoutMs });
    await this.reads.run(user, timeoutMs, check);
    return Math.max(1, endMs - this.clock.nowMs());
  }

  /**
   * Like {@link submitEncoded}, for a list of puts (see `countPuts`). Resolves with the list of their replies. On the
   * leader the puts share a log entry, unless batching is disabled. Rejects when one of them has no reply, even if
   * others were executed.
   */
  submitAllEncoded(requests: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    if (requests.length > LIMITS.kvCommandBytesMax) {
      settle.reject(entryTooLarge(requests.length));
      return;
    }
    const count = countPuts(requests);
    if (count === undefined) settle.reject(notAListOfPuts());
    else if (count > LIMITS.kvSessionCommandsMax) settle.reject(tooMany(count));
    else if (!this.isLeading || !this.isBatching()) this.submitEach(requests, options, settle);
    else this.group.submitAll(requests, count, options, new Submission(this, requests, true, options, settle));
  }

  /** Submits the puts of a list separately. They may then be reordered or lost, so each waits for the one before it to its key. */
  submitEach(requests: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    const endMs = options?.timeoutMs && this.clock.nowMs() + options.timeoutMs;
    const latest = new Map<string | undefined, Promise<Uint8Array>>();
    const replies = (decodeByteList(requests) ?? []).map((request) => {
      const submit = (): Promise<Uint8Array> => {
        const timeoutMs = endMs && Math.max(1, endMs - this.clock.nowMs());
        return new Promise((resolve, reject) =>
          this.submitEncoded(request, { ...options, timeoutMs }, { resolve, reject }),
        );
      };
      const key = keyOfPut(request);
      const reply = latest.get(key)?.then(submit) ?? submit();
      latest.set(key, reply);
      return reply;
    });
    void settleList(replies, settle);
  }

  /**
   * Executes a user's encoded range request on this member's state, once that is as fresh as `consistency` requires.
   * Resolves with the encoded reply, which may be an error reply.
   *
   * @param options.reader under load, users are served round-robin
   * @throws RpcError `NO_LEADER`, `OVERLOADED`, `DEADLINE`, `CLOSED`
   */
  rangeEncoded(request: Uint8Array, options: UserRangeOptions): Promise<Uint8Array> {
    const { consistency, timeoutMs } = options;
    if (!this.isLeading && consistency !== 'eventual' && isClaimRead(request) && this.allInheritLeases()) {
      return this.group.propose(request, { priority: 'urgent', timeoutMs });
    }
    return this.read(() => this.machine.rangeEncoded(request), request.length, options);
  }

  /** Serves a request that another director has forwarded to this one. `toLog` proposes it here. */
  async serveForwarded(request: Uint8Array, options: ProposeOptions | undefined, toLog: ToLog): Promise<Uint8Array> {
    if (!isClaimRead(request)) return this.leases.propose(request, options, toLog);
    await this.group.readBarrier('linearizable', { timeoutMs: options?.timeoutMs });
    return this.machine.rangeEncoded(request);
  }

  /** Watches this member's state; see `KvMachine.watch`. The caller has to cancel the watch. */
  watch(options: KvWatchOptions, wake: () => void, origin: KvRequest['origin'] = 'cluster'): KvWatch {
    return this.machine.watch(options, wake, origin);
  }

  /** Stops the background work. Idempotent. */
  close(): void {
    this.stopListening();
    this.stopLeading();
  }

  /** Calls `read` once it is scheduled and the reader has consumed its earlier replies. */
  private async read(read: () => Uint8Array, requestBytes: number, options: UserRangeOptions): Promise<Uint8Array> {
    const { consistency, timeoutMs, reader } = options;
    if (consistency !== 'eventual') await this.group.readBarrier(consistency, { timeoutMs });
    const readIfTaken = () => (ReplyBudget.isKeepingUp(reader) ? read() : undefined);
    const reply = await this.reads.run(reader.user, timeoutMs, readIfTaken, sendingMs);
    if (reply !== undefined) return reply;
    const leave = await this.replies.acquire(reader, LIMITS.kvReplyBytesMax, requestBytes, timeoutMs);
    try {
      return await this.reads.run(reader.user, timeoutMs, read, sendingMs);
    } finally {
      leave();
    }
  }

  private submit(request: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    if (!hasTime(request)) {
      this.submitToLog(request, options, settle);
      return;
    }
    const toLog = (timed: Uint8Array) =>
      new Promise<Uint8Array>((resolve, reject) => this.submitToLog(timed, options, { resolve, reject }));
    settleWith(this.leases.propose(request, options, toLog), settle);
  }

  private submitToLog(request: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    if (this.isLeading) this.group.submit(request, options, new Submission(this, request, false, options, settle));
    else this.forward(request, options, settle);
  }

  /** Proposes a request wherever the leader is. */
  forward(request: Uint8Array, options: ProposeOptions | undefined, settle: CommandSettle): void {
    settleWith(this.group.propose(withTime(request, 0), options), settle);
  }

  private onLeadership({ isLeading }: LeadershipView): void {
    if (!isLeading) {
      this.stopLeading();
      return;
    }
    this.isLeading = true;
    this.leases.start();
    this.history.start();
  }

  private stopLeading(): void {
    this.isLeading = false;
    this.leases.stop();
    this.history.stop();
  }
}

export function settleWith(reply: Promise<Uint8Array>, settle: CommandSettle): void {
  reply.then(
    (bytes) => settle.resolve(bytes),
    (error: unknown) => settle.reject(RpcError.from(error)),
  );
}

/** Settles with the reply to `command`, given that to its split form. */
function joining(command: KvCommand, settle: CommandSettle): CommandSettle {
  return {
    resolve: (bytes) => {
      let joined: Uint8Array;
      try {
        const { revision, answer } = decodeReply(bytes);
        joined = encodeReply({ revision, answer: joinAnswer(command, answer) });
      } catch (cause) {
        // A session returns its stored reply for a sequence number, whichever command repeats it.
        settle.reject(RpcError.of('KV_INVALID', 'the sequence number was used for another command', { cause }));
        return;
      }
      settle.resolve(joined);
    },
    reject: (error) => settle.reject(error),
  };
}

/** Releases the reply budget once the reply is complete. */
class LargeReply implements CommandSettle {
  private readonly settle: CommandSettle;
  private readonly leave: () => void;

  constructor(settle: CommandSettle, leave: () => void) {
    this.settle = settle;
    this.leave = leave;
  }

  resolve(reply: Uint8Array): void {
    this.settle.resolve(reply);
    this.leave();
  }

  reject(error: RpcError): void {
    this.settle.reject(error);
    this.leave();
  }
}

/**
 * A command or a list of commands for the group that this director leads. They are forwarded if it has lost leadership.
 */
class Submission implements CommandSettle {
  private readonly store: MetadataStore;
  private readonly request: Uint8Array;
  private readonly isList: boolean;
  private readonly options: ProposeOptions | undefined;
  private readonly settle: CommandSettle;

  constructor(
    store: MetadataStore,
    request: Uint8Array,
    isList: boolean,
    options: ProposeOptions | undefined,
    settle: CommandSettle,
  ) {
    this.store = store;
    this.request = request;
    this.isList = isList;
    this.options = options;
    this.settle = settle;
  }

  resolve(reply: Uint8Array): void {
    this.settle.resolve(reply);
  }

  reject(error: RpcError): void {
    // A leader that is transferring leadership replies with `NO_LEADER`.
    if (error.reason !== 'NOT_LEADER' && error.reason !== 'NO_LEADER') this.settle.reject(error);
    else if (this.isList) this.store.submitEach(this.request, this.options, this.settle);
    else this.store.forward(this.request, this.options, this.settle);
  }
}

/** Returns `undefined` for a malformed request, which the state machine rejects. */
function keyOfPut(request: Uint8Array): string | undefined {
  try {
    const { command } = decodeRequest(request);
    return command.type === 'put' ? command.key : undefined;
  } catch {
    return undefined;
  }
}

/** Approximate time to compress and send a reply. */
function sendingMs(reply: Uint8Array | undefined): number {
  return (reply?.length ?? 0) / SENT_BYTES_PER_MS;
}

const SENT_BYTES_PER_MS = 200 * 1024;

function notAListOfPuts(): RpcError {
  return RpcError.of(
    'INPUT_INVALID',
    'the bytes are not a list of puts, each under a session and without returnPrevious',
  );
}

function tooMany(count: number): RpcError {
  return RpcError.of(
    'KV_TOO_LARGE',
    `${count} requests in one batch; at most ${LIMITS.kvSessionCommandsMax} are allowed`,
  );
}

function entryTooLarge(sizeBytes: number): RpcError {
  return RpcError.of(
    'KV_TOO_LARGE',
    `a command of ${sizeBytes} bytes; at most ${LIMITS.kvCommandBytesMax} are allowed`,
  );
}

/** Executes a user's read-only command. Returns the encoded reply, which may be an error reply. */
function answerEncoded(machine: Pick<KvMachine, 'read' | 'revision'>, command: ReadCommand): Uint8Array {
  let answer: KvAnswer;
  try {
    answer = machine.read(command);
    if (answer.type === 'lease') checkKeys(answer.keys);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    answer = { type: 'error', reason: error.reason, message: error.message };
  }
  return encodeReply({ revision: machine.revision, answer });
}

/** The keys of a lease can total 40 MB. @throws RpcError `KV_TOO_LARGE` */
function checkKeys(keys: readonly string[]): void {
  const bytes = keys.reduce((sum, key) => sum + key.length, 0);
  if (bytes > LIMITS.kvReplyBytesMax)
    throw RpcError.of(
      'KV_TOO_LARGE',
      `the keys of the lease have ${bytes} bytes; ${LIMITS.kvReplyBytesMax} fit into a reply`,
    );
}

/** Waits for the results of several commands, and settles with the list of all replies, or with an error. */
export async function settleList(pending: readonly Promise<Uint8Array>[], settle: CommandSettle): Promise<void> {
  const results = await Promise.allSettled(pending);
  const replies = results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []));
  const errors = results.flatMap((result) => (result.status === 'rejected' ? [RpcError.from(result.reason)] : []));
  // A "not executed" error must not be reported for a batch in which other commands may have been executed.
  const error = errors.find(({ maybeExecuted }) => maybeExecuted) ?? errors[0];
  if (error === undefined) settle.resolve(encodeByteList(replies));
  else settle.reject(replies.length > 0 && !error.maybeExecuted ? partlyExecuted(error) : error);
}

function partlyExecuted(error: RpcError): RpcError {
  const message = `some commands of the list were executed, but not all: ${error.message}`;
  return RpcError.of('PROPOSAL_UNKNOWN', message, { cause: error });
}
