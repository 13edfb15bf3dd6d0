import {
  BYTE_LIST_HEAD_BYTES,
  ByteWriter,
  LIMITS,
  LIST_LENGTH_BYTES,
  Listeners,
  listItemEnd,
  type RpcError,
  reachedParts,
  skipsOwnKeys,
} from '../../base/index.js';
import type { LogIndex, RetryFilter, StateMachine } from '../../raft/index.js';
import {
  type KvCommand,
  type KvRequest,
  LARGE_LEVEL,
  type RangeOp,
  type ReadCommand,
  rangeOp,
  type SessionStamp,
} from '../protocol/command.js';
import { decodeRequest } from '../protocol/command-decoder.js';
import { deletesComparedRange, omitsResults } from '../protocol/executed-command.js';
import {
  JOB_KEYS,
  type KeyRange,
  type KeyValue,
  NO_VALUE,
  RESERVED_PREFIX,
  singleKey,
  withoutReserved,
} from '../protocol/key-value.js';
import type { LeaseOwner } from '../protocol/lease-id.js';
import { CommandRejection, rejectionOf, TooManyKeys, withRpcErrors } from '../protocol/rejection.js';
import type { KvAnswer, RangeReply } from '../protocol/reply.js';
import { encodePutReply, encodeReply, putReplyBytes, writePutReply } from '../protocol/reply-encoder.js';
import { asBuffer, isUserRequest } from '../protocol/request-bytes.js';
import { checkRequest, limitsAt } from './check-command.js';
import { LEVEL_KEY, readLevel, setsLevel } from './cluster-level.js';
import { execute, read, readRange } from './execute.js';
import { executeInSteps } from './execute-in-steps.js';
import type { Lease, LeaseTable } from './lease-table.js';
import {
  type MemoryBudget,
  type MemoryUse,
  memoryFull,
  memoryUse,
  NO_BUDGET,
  PRESSURE_SHARE,
} from './memory-budget.js';
import { PutReader } from './put-reader.js';
import type { StoredReply } from './reply-window.js';
import { SessionRetryFilter } from './retry-filter.js';
import { type Checksum, decodeSnapshot, encodeSnapshot, hashState } from './snapshot-codec.js';
import { joinAnswer, joinRanges, splitRanges } from './split-ranges.js';
import { KvState, USER_BYTES_MAX } from './state.js';
import { runSteps, type Steps } from './versions/steps.js';
import { type KvWatch, type KvWatchOptions, WatchHub } from './watch.js';

/**
 * The metadata store as a Raft state machine: an ordered key-value store with history, transactions, leases, client
 * sessions and watches. It has a single revision, which every change increments. It is deterministic: members that have
 * applied the same entries have equal states and give equal replies, whether or not they started from a snapshot.
 *
 * `KvMachine` has four kinds of methods:
 *
 * - A. Getters for single values, such as `revision`, `bytes`, `level` and `nextLeaseExpiryMs`.
 * - B. Replication: `apply`, `applyList`, `applyInSteps`, `mayUseReserve`, `whyFull`, `snapshot` and `restore`. Only
 *   the Raft group calls them.
 * - C. Reads of this member's state: `range`, `read`, and `rangeEncoded` for encoded requests.
 * - D. Watches: `watch` returns a `KvWatch`, which is polled for events.
 *
 * Call them in this order:
 *
 * 1. `restore`, if the member starts from a snapshot or has received one. It replaces the whole state.
 * 2. `apply`, `applyList` or `applyInSteps` with each committed entry after that, in log order.
 * 3. Reads, whenever `apply` is not running, including between two steps. A read that must see everything acknowledged
 *    so far waits for `ReplicatedGroup.readBarrier` first.
 * 4. `watch`, then `KvWatch.poll` until it has no more events, and again each time the watch's `wake` is called.
 *
 * A command sees the effects of all preceding commands, including those of its own entry. No command makes `apply`
 * throw: a rejected command gets an error reply and changes nothing.
 */
export class KvMachine implements StateMachine {
  /** Reports the revision before a command whose caller may have to read some of its results from the history. */
  readonly onOmission = new Listeners<[revision: number]>();
  private state = new KvState();
  private readonly hub: WatchHub;
  private readonly checksum: Checksum;
  private readonly plainPut = new PutReader();
  private readonly replies = new ByteWriter(REPLIES_BYTES);
  private readonly budget: MemoryBudget;
  private clusterLevel = 1;

  /**
   * @param checksum CRC-32; all members have to use the same function
   * @param budget may differ between members, because only the leader enforces it. Default: no limit
   */
  constructor(checksum: Checksum, budget = NO_BUDGET) {
    this.checksum = checksum;
    this.budget = budget;
    this.state.store.pressureBytes = budget.bytesMax * PRESSURE_SHARE;
    this.hub = new WatchHub(this.state.store);
  }

  /** The revision of the last change; 0 for an empty store. */
  get revision(): number {
    return this.state.store.revision;
  }

  /** The oldest revision that can be read. */
  get compactRevision(): number {
    return this.state.store.compactRevision;
  }

  /** Cluster time: the largest `nowMs` of all commands so far; see `ClusterTime`. */
  get clockMs(): number {
    return this.state.leases.clockMs;
  }

  /** Size of all keys and values in bytes, including their history. */
  get bytes(): number {
    return this.state.store.bytes;
  }

  /** The memory that keys, values and history use on this member. */
  get memory(): MemoryUse {
    return memoryUse(this.state.store.memory, this.budget);
  }

  /**
   * Fraction of the capacity in use: of the memory budget or of the fixed size limit, whichever is higher. Users can
   * write while it is below 1.
   */
  get fullness(): number {
    return Math.max(this.memory.share, this.bytes / USER_BYTES_MAX);
  }

  /** Maximum total size of keys and values at which users can still write. */
  get usersBytesMax(): number {
    return USER_BYTES_MAX;
  }

  /** The part of `bytes` that belongs to the history. Compacting everything but the latest state would free it. */
  get historyBytes(): number {
    return this.state.store.bytes - this.state.store.liveBytes;
  }

  /** True while memory of compacted history is still being reclaimed. Each command reclaims a part of it. */
  get isReclaiming(): boolean {
    const { reclaimedRevision, compactRevision } = this.state.store;
    return reclaimedRevision < (this.clusterLevel < LARGE_LEVEL ? compactRevision : compactRevision - 1);
  }

  get keyCount(): number {
    return this.state.store.keyCount;
  }

  get leaseCount(): number {
    return this.state.leases.leases.size;
  }

  /** All leases, including those of the cluster itself. {@link restore} replaces the table. */
  get leaseTable(): Pick<LeaseTable, 'has' | 'find' | 'expiredAt'> {
    return this.state.leases;
  }

  /** Whether this member has applied an `openLease`. If so, all directors support the command. */
  get hasOwnedLeases(): boolean {
    return this.state.leases.hasOwned;
  }

  /** The feature level of the cluster; see `ClusterLevel`. */
  get level(): number {
    return this.clusterLevel;
  }

  get watchCount(): number {
    return this.hub.size;
  }

  /** Cluster time at which the next lease expires according to the log; `Infinity` without leases. */
  get nextLeaseExpiryMs(): number {
    return this.state.leases.nextExpiryMs();
  }

  /** Users' leases in id order starting at `fromId`, including client sessions. Default: all of them. */
  leases(fromId?: number, limit?: number): Lease[] {
    return this.state.leases.ofUsers(fromId, limit);
  }

  /** Cluster time at which a lease expires according to the log; `undefined` when it has ended. */
  leaseExpiryMs(lease: number): number | undefined {
    return this.state.leases.leases.get(lease)?.expiresAtMs;
  }

  apply(_index: LogIndex, commands: readonly Uint8Array[], repliesWanted = true): readonly Uint8Array[] {
    const replies: Uint8Array[] = [];
    for (const command of commands) {
      const bytes = asBuffer(command);
      const begun = this.applyCommand(bytes, 0, bytes.length);
      const reply = isReply(begun) ? begun : runSteps(begun);
      if (repliesWanted) replies.push(typeof reply === 'number' ? encodePutReply(reply) : reply);
    }
    this.hub.wakeWatches();
    return replies;
  }

  applyList(index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array {
    const result = this.applyInSteps(index, commands, repliesWanted);
    return result instanceof Uint8Array ? result : runSteps(result);
  }

  applyInSteps(_index: LogIndex, commands: Uint8Array, repliesWanted: boolean): Uint8Array | Steps<Uint8Array> {
    const list = asBuffer(commands);
    this.replies.clear();
    this.replies.append(list.subarray(0, BYTE_LIST_HEAD_BYTES)); // There are as many replies as commands.
    const rest = this.applyFrom(list, BYTE_LIST_HEAD_BYTES, repliesWanted);
    return rest === undefined ? this.endEntry(list, repliesWanted) : this.applyRest(list, rest, repliesWanted);
  }

  /**
   * Reads a range of this member's state, which may lag behind the leader's.
   *
   * @param countedMax maximum number of keys to count; the reply names the last one if there are more. Default: no
   *   limit
   * @throws RpcError `KV_COMPACTED`, `KV_REVISION_FUTURE`, `KV_INVALID`, `KV_RESERVED`, `KV_TOO_LARGE`
   */
  range(op: RangeOp, origin: KvRequest['origin'] = 'user', countedMax?: number): RangeReply {
    return withRpcErrors(() => {
      checkRequest({ command: op, origin, session: undefined });
      return origin === 'user' ? this.userRange(op, countedMax) : readRange(this.state, op, false, countedMax);
    });
  }

  /** Reads one key of this member's state. It may be a reserved key. */
  get(key: string): KeyValue | undefined {
    return this.range(rangeOp(singleKey(key), { limit: 1 }), 'cluster').items[0];
  }

  /** Yields all keys of a range, even if they exceed one reply. They may be reserved keys. */
  *items({ from, to }: KeyRange): Generator<KeyValue> {
    for (let next = from; ;) {
      const { items, more } = this.range(rangeOp({ from: next, to }), 'cluster');
      yield* items;
      const last = items.at(-1);
      if (!more || last === undefined) return;
      next = `${last.key}\0`;
    }
  }

  /**
   * Executes a user's read-only command on the latest state of this member.
   *
   * @throws RpcError as {@link KvMachine.range}
   */
  read(command: ReadCommand): KvAnswer {
    return withRpcErrors(() => {
      checkRequest({ command, origin: 'user', session: undefined }, limitsAt(this.clusterLevel));
      const split = splitRanges(command, this) as ReadCommand | undefined;
      return split === undefined ? read(this.state, command) : joinAnswer(command, read(this.state, split));
    });
  }

  /** Counts up to `max + 1` keys in a user's range at a revision (0: the latest), and up to `skippedMax` deleted keys and other versions on the way. */
  countKeys(
    range: KeyRange,
    max: number,
    revision: number,
    skippedMax?: number,
  ): { readonly found: number; readonly skipped: number } {
    return reachedParts(withoutReserved(range))
      .map((part) => this.state.store.count(part, max + 1, revision, skippedMax))
      .reduce((a, b) => ({ ...b, found: a.found + b.found, skipped: a.skipped + b.skipped }));
  }

  leaseKeyCount(lease: number): number {
    return this.state.leases.keyCount(lease);
  }

  leaseHasOwnKeys(lease: number): boolean {
    return this.state.leases.hasOwnKeys(lease);
  }

  /** Whether a user is below the lease quota; see `LeaseTable`. */
  isBelowLeaseQuota(owner: LeaseOwner | undefined, added = 0): boolean {
    return this.state.leases.isBelowQuota(owner, added);
  }

  /** Like {@link range}, for a user's encoded request. Returns the encoded reply, which may be an error reply. */
  rangeEncoded(request: Uint8Array): Uint8Array {
    let answer: KvAnswer;
    try {
      const decoded = decodeRequest(request);
      if (decoded.command.type !== 'range')
        throw new CommandRejection('KV_INVALID', 'only ranges can be read without a log entry');
      checkRequest({ ...decoded, origin: 'user' });
      answer = this.userRange(decoded.command, LIMITS.kvCountedKeysMax);
    } catch (error) {
      answer = rejectionOf(error);
    }
    return this.reply(answer);
  }

  /**
   * Watches a range of this member's state.
   *
   * @param wake called when there are new events, while an entry is being applied: it must not throw or apply commands
   */
  watch(options: KvWatchOptions, wake: () => void, origin: KvRequest['origin'] = 'user'): KvWatch {
    if (origin === 'cluster') return this.hub.add(options, wake);
    const range = withoutReserved(options.range);
    const fromRevision = this.watchStart(options.fromRevision);
    return this.hub.add({ ...options, range, fromRevision, skipsOwnKeys: skipsOwnKeys(range) }, wake);
  }

  /**
   * The revision at which a user's watch from `fromRevision` starts. Revision 1 asks for all changes since the store was
   * empty, and a history that began empty has them until its first compaction.
   */
  watchStart(fromRevision: number): number {
    const { compactRevision } = this;
    const isFromEmpty = fromRevision === 1 && this.get(BEGAN_EMPTY_KEY)?.modRevision === compactRevision;
    return isFromEmpty ? compactRevision + 1 : fromRevision;
  }

  /**
   * Skips to a higher revision, and compacts everything before it, so that whoever continues from a revision of an
   * earlier history is told to read the state again. Keys keep their revisions. This is not a command: it prepares the
   * snapshot from which a cluster starts.
   */
  beginHistory(revision: number): void {
    const { store } = this.state;
    if (store.revision === 0) {
      store.revision = revision - 1;
      this.state.put(BEGAN_EMPTY_KEY, NO_VALUE, 0);
      store.commit();
    }
    store.revision = revision;
    store.compact(revision);
    store.reclaimSome(Number.POSITIVE_INFINITY);
  }

  mayUseReserve(command: Uint8Array): boolean {
    return mayUseReserve(command);
  }

  /** A client that needs an order waits for the earlier write. */
  mayBeOvertaken(command: Uint8Array): boolean {
    return isUserRequest(command);
  }

  retryFilter(): RetryFilter {
    return new SessionRetryFilter(this, (stamp) => this.state.sessions.has(stamp));
  }

  whyFull(): RpcError | undefined {
    const { memory } = this;
    return memory.share < 1 ? undefined : memoryFull(memory);
  }

  snapshot(): AsyncIterable<Uint8Array> {
    // The state is frozen now, not when the first chunk is read.
    const frozen = this.state.copy();
    return chunksOf(frozen, this.checksum);
  }

  /** A snapshot of the current state with only the keys for which `keeps` returns true, and without their history. */
  latest(keeps: (key: string) => boolean): AsyncIterable<Uint8Array> {
    return chunksOf(this.state.copy(), this.checksum, keeps);
  }

  /**
   * Replaces the state with a snapshot. Watches continue with the new events, or report `compacted`.
   *
   * @throws FlotillaError `SNAPSHOT_CORRUPT`, `FORMAT_UNSUPPORTED`
   */
  async restore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    this.state = await decodeSnapshot(chunks, this.checksum);
    this.state.store.pressureBytes = this.budget.bytesMax * PRESSURE_SHARE;
    this.readLevel();
    this.hub.replaceStore(this.state.store);
  }

  /** A hash that is equal on members that have applied the same entries. Computing it reads the whole state. */
  stateHash(): string {
    return hashState(this.state);
  }

  private userRange(op: RangeOp, countedMax: number | undefined): RangeReply {
    const [first, second] = reachedParts(op.range);
    const readPart = (range: KeyRange): RangeReply => readRange(this.state, { ...op, range }, true, countedMax);
    return second === undefined ? readPart(first) : joinRanges(op, readPart(first), () => readPart(second));
  }

  private addReply(reply: StoredReply): void {
    const { replies } = this;
    replies.uint32LE(typeof reply === 'number' ? putReplyBytes(reply) : reply.length);
    if (typeof reply === 'number') writePutReply(replies, reply);
    else replies.append(reply);
  }

  /** Applies the commands of a list, starting at offset `from`, until one needs incremental execution. */
  private applyFrom(list: Buffer, from: number, repliesWanted: boolean): LargeCommand | undefined {
    const { length } = list;
    for (let at = from; at < length;) {
      const end = listItemEnd(list, at);
      const reply = this.applyCommand(list, at + LIST_LENGTH_BYTES, end);
      if (!isReply(reply)) return { steps: reply, end };
      if (repliesWanted) this.addReply(reply);
      at = end;
    }
    return undefined;
  }

  private *applyRest(list: Buffer, first: LargeCommand, repliesWanted: boolean): Steps<Uint8Array> {
    for (let large: LargeCommand | undefined = first; large !== undefined;) {
      const reply = yield* large.steps;
      if (repliesWanted) this.addReply(reply);
      large = this.applyFrom(list, large.end, repliesWanted);
    }
    return this.endEntry(list, repliesWanted);
  }

  private endEntry(list: Buffer, repliesWanted: boolean): Uint8Array {
    this.hub.wakeWatches();
    return repliesWanted ? this.replies.copyOut() : list;
  }

  /** Applies the command in bytes `from` to `to` of `list`, or returns the steps that apply it. */
  private applyCommand(list: Buffer, from: number, to: number): StoredReply | Steps<StoredReply> {
    const { plainPut } = this;
    if (plainPut.read(list, from, to)) {
      return this.replyWithoutExecuting(plainPut, true) ?? this.remember(plainPut, true, this.runPut());
    }
    return this.decodeAndApply(list.subarray(from, to));
  }

  private decodeAndApply(bytes: Uint8Array): StoredReply | Steps<StoredReply> {
    let request: KvRequest;
    try {
      if (bytes.length > LIMITS.kvCommandBytesMax) {
        throw new CommandRejection(
          'KV_TOO_LARGE',
          `a command of ${bytes.length} bytes; at most ${LIMITS.kvCommandBytesMax} are allowed`,
        );
      }
      const limits = limitsAt(this.clusterLevel);
      request = decodeRequest(bytes, limits.stepsMax);
      checkRequest(request, limits);
    } catch (error) {
      return this.reply(rejectionOf(error));
    }
    const { session, origin } = request;
    const known = session === undefined ? undefined : this.replyWithoutExecuting(session, origin === 'user');
    return known ?? this.run(request);
  }

  /**
   * The reply to a command that must not be executed, because it is a duplicate within its session or is rejected.
   * `undefined` if the command should be executed now.
   */
  private replyWithoutExecuting(session: SessionStamp, isUser: boolean): StoredReply | undefined {
    const { leases, sessions } = this.state;
    if (!leases.has(session.id, isUser)) {
      const message = `session ${session.id} has expired: it is not known whether command ${session.sequence} was executed`;
      return this.reply({ type: 'error', reason: 'KV_SESSION_EXPIRED', message });
    }
    try {
      return sessions.replyTo(session);
    } catch (error) {
      return this.reply(rejectionOf(error));
    }
  }

  private remember(session: SessionStamp, isUser: boolean, reply: StoredReply): StoredReply {
    const { leases, sessions } = this.state;
    // The command may have ended its own session.
    if (leases.has(session.id, isUser)) sessions.remember(session, reply);
    return reply;
  }

  /** Executes the put that `plainPut` has read. */
  private runPut(): StoredReply {
    const { plainPut } = this;
    const size = plainPut.keyEnd - plainPut.keyStart + plainPut.valueEnd - plainPut.valueStart;
    let rejection: KvAnswer | undefined;
    try {
      this.state.checkCapacity(size, true);
      this.state.putEncoded(plainPut);
    } catch (error) {
      rejection = rejectionOf(error);
    }
    this.commit();
    return rejection === undefined ? this.state.store.revision : this.reply(rejection);
  }

  private run(request: KvRequest): StoredReply | Steps<StoredReply> {
    const mayTakeSteps = this.clusterLevel >= LARGE_LEVEL;
    if (mayTakeSteps && request.command.type === 'compact') return this.runInSteps(request);
    let answer: KvAnswer;
    try {
      answer = execute(this.state, request, this.clusterLevel);
    } catch (error) {
      if (mayTakeSteps && error instanceof TooManyKeys) return this.runInSteps(request);
      answer = rejectionOf(error);
    }
    return this.finish(request, answer);
  }

  private *runInSteps(request: KvRequest): Steps<StoredReply> {
    const { store, leases } = this.state;
    // A watch that is polled during a pause must see the earlier commands of this entry.
    this.hub.wakeWatches();
    leases.isInSteps = true;
    const steps = executeInSteps(this.state, request);
    for (;;) {
      let step: IteratorResult<void, KvAnswer>;
      try {
        step = steps.next();
      } catch (error) {
        step = { done: true, value: rejectionOf(error) };
      }
      if (step.done === true) {
        leases.isInSteps = false;
        return this.finish(request, step.value);
      }
      store.isPaused = true;
      yield;
      store.isPaused = false;
    }
  }

  private finish(request: KvRequest, answer: KvAnswer): StoredReply {
    const before = this.state.store.revision;
    this.commit();
    if (request.origin === 'cluster' && setsLevel(request.command)) this.readLevel();
    const isPlain = answer.type === 'put' && answer.previous === undefined;
    const reply = isPlain ? this.state.store.revision : this.reply(answer);
    // A director shortens a reply that exceeds a message.
    const isLarge = typeof reply !== 'number' && reply.length > LIMITS.kvReplyBytesMax;
    if (isLarge || omitsResults(request.command, answer) || deletesComparedRange(request.command, answer))
      this.onOmission.emit(before);
    return request.session === undefined ? reply : this.remember(request.session, request.origin === 'user', reply);
  }

  /** @throws FlotillaError `FORMAT_UNSUPPORTED`, which stops this member before it reaches an unsupported command */
  private readLevel(): void {
    this.clusterLevel = readLevel(this.get(LEVEL_KEY)?.value);
  }

  private commit(): void {
    const { store } = this.state;
    this.hub.collectChanges(store.commit());
    if (this.clusterLevel < LARGE_LEVEL) store.reclaimSome(RECLAIMED_PER_COMMAND);
    else store.reclaimSmall(RECLAIMED_PER_COMMAND);
  }

  private reply(answer: KvAnswer): Uint8Array {
    return encodeReply({ revision: this.state.store.revision, answer });
  }
}

/** A command in a list that executes incrementally, and the offset after it. */
interface LargeCommand {
  readonly steps: Steps<StoredReply>;
  readonly end: number;
}

function isReply(result: StoredReply | Steps<StoredReply>): result is StoredReply {
  return typeof result === 'number' || result instanceof Uint8Array;
}

/**
 * Number of changes whose memory each command reclaims. A command usually makes fewer, so reclaiming finishes even
 * under load.
 */
const RECLAIMED_PER_COMMAND = 4;

/** Written at the first revision of a history that begins without data. Backups omit it. */
const BEGAN_EMPTY_KEY = `${RESERVED_PREFIX}began-empty`;

/** Initial size of the buffer for the replies of one entry. */
const REPLIES_BYTES = 16 * 1024;

async function* chunksOf(...snapshot: Parameters<typeof encodeSnapshot>): AsyncGenerator<Uint8Array> {
  yield* encodeSnapshot(...snapshot);
}

/**
 * Whether the request is accepted while the disk is full: when it frees space, when it keeps a lease alive, and when it
 * comes from the cluster itself, for example for the registration of a worker. A client needs a lease for its session,
 * without which it could not delete anything.
 */
function mayUseReserve(request: Uint8Array): boolean {
  try {
    const { origin, command } = decodeRequest(request, LIMITS.kvLargeTxnStepsMax);
    // Jobs are users' data, although the cluster writes them.
    const isOfJobs =
      command.type === 'txn' &&
      command.compare[0]?.key === JOB_KEYS.leader &&
      command.thenOps.some((op) => op.type === 'put' && op.key !== JOB_KEYS.leader);
    return (origin === 'cluster' && !isOfJobs) || !writesValues(command);
  } catch {
    return false; // The state machine would reject it.
  }
}

function writesValues(command: KvCommand): boolean {
  if (command.type !== 'txn') return command.type === 'put';
  return [...command.thenOps, ...command.elseOps].some(({ type }) => type === 'put');
}
