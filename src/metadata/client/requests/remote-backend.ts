import {
  BYTE_LIST_HEAD_BYTES,
  ByteWriter,
  byteListCount,
  type Clock,
  formatAddress,
  LIMITS,
  LIST_LENGTH_BYTES,
  type Logger,
  listItemEnd,
  type Random,
  RpcError,
  type Settle,
  type SocketAddress,
  type Timer,
} from '../../../base/index.js';
import { type CommandSettle, callOptionsFor, type WritePriority } from '../../../raft/index.js';
import {
  type CallOptions,
  type ChannelPool,
  type Headers,
  LANE_PAYLOAD_MAX,
  type MethodRef,
  methodRef,
} from '../../../rpc/index.js';
import { queueMicrotask } from '../../../system/index.js';
import type { MetadataBackend, MetadataWatchRequest, SharedPut } from '../../backend.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import type { AskedConsistency } from '../../read-policy.js';
import { CONSISTENCIES, LEADER_HEADER, type LeaderReply, MetadataService } from '../../service.js';
import { RemoteWatches } from '../watches/remote-watches.js';
import { ATTEMPT_MS, COMMAND_RETRIES } from './command-reply.js';
import { DirectorSelector, type KnownDirector, type PendingAttempt } from './director-selector.js';

export interface RemoteBackendDependencies {
  /** The directors known to the rest of the client. These report the others on request. */
  readonly directors: () => readonly SocketAddress[];
  /** The channels to the directors. They may be shared, and their owner closes them. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Sends commands, reads and watches to the directors. Commands go to the leader, which the client finds in two ways:
 * followers name the leader in their replies, and when a reply is slow, the client asks another director for the
 * leader. If the leader has changed, calls pending on the old one are abandoned and retried on the new one immediately,
 * instead of after their timeout.
 */
export class RemoteBackend implements MetadataBackend {
  isLeaderless = false;
  private readonly deps: RemoteBackendDependencies;
  private readonly selector: DirectorSelector;
  private readonly ended = new AbortController();
  private readonly batchers: Readonly<Record<WritePriority, CommandBatcher>>;
  /** Options shared by all calls with the default timeout, which saves an allocation per call. */
  private readonly defaultOptions: Readonly<Record<WritePriority, CallOptions>>;
  private readonly onHeaders = (headers: Headers): void => {
    const leader = headers[LEADER_HEADER];
    if (leader !== undefined) this.selector.follow(leader);
  };
  private readonly watches: RemoteWatches;
  /** The leader at the time when the batched puts were added. */
  private batchLeader: KnownDirector;
  private checkTimer: Timer | undefined;
  private isAskingForLeader = false;
  private askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
  private knownDirectors: readonly SocketAddress[];
  private lastAsked: KnownDirector | undefined;

  constructor(deps: RemoteBackendDependencies) {
    this.deps = deps;
    this.watches = new RemoteWatches({
      clock: deps.clock,
      logger: deps.logger,
      ended: this.ended.signal,
      onDirectorFailed: (director, error) => this.onDirectorFailed(director, error),
    });
    this.knownDirectors = deps.directors();
    this.selector = new DirectorSelector(this.knownDirectors, deps.channels, deps.clock, deps.random);
    this.batchLeader = this.selector.leader;
    const defaultOptions = (priority: WritePriority) => this.optionsOf(priority, ATTEMPT_MS);
    this.defaultOptions = {
      high: defaultOptions('high'),
      normal: defaultOptions('normal'),
      low: defaultOptions('low'),
    };
    this.batchers = { high: this.newBatcher('high'), normal: this.newBatcher('normal'), low: this.newBatcher('low') };
  }

  /** `HOST:PORT` of the director that the client considers the leader. */
  get leader(): string {
    return this.selector.leader.address;
  }

  execute(request: Uint8Array, timeoutMs: number, settle: CommandSettle, priority: WritePriority): void {
    this.batchers[priority].send(); // The puts that came before are sent first.
    this.begin(this.selector.leader, EXECUTE, request, timeoutMs, settle, priority);
  }

  executeShared(put: SharedPut, timeoutMs: number, priority: WritePriority): void {
    if (this.batchLeader !== this.selector.leader) {
      for (const batcher of Object.values(this.batchers)) batcher.send();
      this.batchLeader = this.selector.leader;
    }
    const batcher = this.batchers[priority];
    const isAlone = put.bytesMax > SHARED_BYTES_MAX; // A large put gains nothing from sharing a call.
    if (isAlone) batcher.send();
    batcher.add(put, timeoutMs);
    if (isAlone) batcher.send();
  }

  range(request: Uint8Array, consistency: AskedConsistency, timeoutMs: number, settle: CommandSettle): void {
    this.batchers.normal.send();
    const input = new Uint8Array(1 + request.length);
    input[0] = CONSISTENCIES.indexOf(consistency);
    input.set(request, 1);
    const isForLeader = consistency !== 'eventual';
    this.begin(
      isForLeader ? this.selector.leader : this.selector.near,
      RANGE,
      input,
      timeoutMs,
      settle,
      'normal',
      isForLeader,
    );
  }

  watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage> {
    const director = this.selector.near;
    this.askForDirectors(director, this.deps.clock.nowMs());
    return this.watches.watch(director, request, signal);
  }

  async close(): Promise<void> {
    if (this.ended.signal.aborted) return;
    this.ended.abort(RpcError.of('CLOSED', 'the metadata client was closed'));
    this.checkTimer?.cancel();
    this.selector.close();
  }

  /** A call to the director of `director` has failed. */
  onDirectorFailed(director: KnownDirector, error: RpcError): void {
    if (this.ended.signal.aborted) return;
    this.addKnownDirectors();
    this.selector.onFailure(director, error);
  }

  private newBatcher(priority: WritePriority): CommandBatcher {
    const send = (method: MethodRef) => (input: Uint8Array, timeoutMs: number, settle: CommandSettle) =>
      this.begin(this.batchLeader, method, input, timeoutMs, settle, priority);
    return new CommandBatcher({ sendOne: send(EXECUTE), sendList: send(EXECUTE_ALL) });
  }

  private optionsOf(priority: WritePriority, timeoutMs: number): CallOptions {
    return { timeoutMs, onHeaders: this.onHeaders, ...callOptionsFor(priority) };
  }

  private begin(
    director: KnownDirector,
    method: MethodRef,
    input: Uint8Array,
    timeoutMs: number,
    settle: CommandSettle,
    priority: WritePriority,
    isForLeader = true,
  ): void {
    if (this.ended.signal.aborted) {
      settle.reject(RpcError.of('CLOSED', 'the metadata client was closed'));
      return;
    }
    const options = timeoutMs === ATTEMPT_MS ? this.defaultOptions[priority] : this.optionsOf(priority, timeoutMs);
    const nowMs = this.deps.clock.nowMs();
    const attempt = new DirectorAttempt(this, director, nowMs, isForLeader, settle);
    director.channel.begin(method, input, options, attempt);
    this.askForDirectors(director, nowMs);
    this.checkTimer ??= this.deps.clock.setTimer(CHECK_MS, () => this.checkPending(), { unref: true });
  }

  /** Asks a director for all directors and the leader, once every few seconds, because both may change. */
  private askForDirectors(director: KnownDirector, nowMs: number): void {
    if (nowMs - this.askedForDirectorsAtMs < ASK_FOR_DIRECTORS_MS) return;
    this.askedForDirectorsAtMs = nowMs;
    const settle = {
      resolve: (reply: unknown) => this.onLeaderReply(director, reply),
      reject: () => {
        this.askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
      },
    };
    director.channel.begin(LEADER, {}, ASK_OPTIONS, settle);
  }

  /** Runs while calls are pending, and checks the directors whose replies are overdue. */
  private checkPending(): void {
    this.checkTimer = undefined;
    this.addKnownDirectors();
    const nowMs = this.deps.clock.nowMs();
    let isBusy = false;
    for (const director of this.selector.all()) {
      const [oldest] = director.pending;
      if (oldest === undefined) continue;
      isBusy = true;
      if (nowMs - oldest.startedMs < ASK_AFTER_MS) continue;
      this.probeLiveness(director);
      if (director === this.selector.leader) this.askForLeader(director);
    }
    if (isBusy) this.checkTimer = this.deps.clock.setTimer(CHECK_MS, () => this.checkPending(), { unref: true });
  }

  /**
   * Probes a director whose reply is overdue. If it responds and is the leader, it is merely slow. If another director
   * is the leader, calls move there. If it does not respond, the connection or the process is gone, and the next call
   * reconnects.
   */
  private probeLiveness(silent: KnownDirector): void {
    if (silent.isProbing) return;
    silent.isProbing = true;
    const askedMs = this.deps.clock.nowMs();
    const settle = {
      resolve: (reply: unknown) => {
        silent.isProbing = false;
        this.onLeaderReply(silent, reply);
        // It is alive but lags behind the leader, for example because its disk is full. Retry its calls on the leader.
        const { leader } = this.selector;
        if (silent !== leader && leader.isReachable) silent.abandonLeaderCalls(`${leader.address} is used instead`);
      },
      reject: () => {
        silent.isProbing = false;
        if (this.ended.signal.aborted) return;
        if (silent.pending.size > 0 && silent !== this.selector.leader) this.selector.leave(silent);
        silent.onSilence('it does not respond', askedMs);
      },
    };
    silent.channel.begin(LEADER, {}, ALIVE_OPTIONS, settle);
  }

  /** Adds the directors that the rest of the client has learned of. */
  private addKnownDirectors(): void {
    const known = this.deps.directors();
    if (known === this.knownDirectors) return;
    this.knownDirectors = known;
    this.selector.learn('client', known.map(formatAddress));
  }

  /** Asks a director other than `silent` for the leader. */
  private askForLeader(silent: KnownDirector): void {
    if (this.isAskingForLeader || this.selector.size < 2) return;
    const next = this.selector.after(this.lastAsked ?? silent);
    const asked = next === silent ? this.selector.after(silent) : next;
    this.lastAsked = asked;
    if (asked === silent) return;
    this.isAskingForLeader = true;
    const settle = {
      resolve: (reply: unknown) => {
        this.isAskingForLeader = false;
        this.onLeaderReply(asked, reply);
        if (silent === this.selector.leader && silent.channel.state !== 'ready') this.selector.avoidAsLeader(silent);
        if (silent !== this.selector.leader) silent.abandon(`${this.selector.leader.address} is used instead`);
      },
      reject: () => {
        this.isAskingForLeader = false;
      },
    };
    asked.channel.begin(LEADER, { waitMs: LEADER_WAIT_MS, former: silent.address }, ASK_OPTIONS, settle);
  }

  /** Applies a director's report of the leader and the other directors. Malformed fields are ignored. */
  private onLeaderReply(director: KnownDirector, reply: unknown): void {
    const { leader, term, directors } = (reply ?? {}) as Partial<LeaderReply>;
    if (Array.isArray(directors)) {
      const named = directors.filter((director) => typeof director === 'string');
      this.selector.learn('director', named.slice(0, NAMED_MAX));
    }
    this.isLeaderless = typeof leader !== 'string';
    if (typeof leader !== 'string' || typeof term !== 'number') return;
    if (this.selector.follow(leader, term)) {
      this.deps.logger.debug({ leader, term, toldBy: director.address }, 'the metadata client follows another leader');
    }
  }
}

/** One call to one director. After `abandon` its answer is ignored. */
class DirectorAttempt implements Settle, PendingAttempt {
  private readonly director: KnownDirector;
  readonly startedMs: number;
  readonly isForLeader: boolean;
  private readonly backend: RemoteBackend;
  private settle: CommandSettle | undefined;

  constructor(
    backend: RemoteBackend,
    director: KnownDirector,
    startedMs: number,
    isForLeader: boolean,
    settle: CommandSettle,
  ) {
    this.backend = backend;
    this.director = director;
    this.startedMs = startedMs;
    this.isForLeader = isForLeader;
    this.settle = settle;
    director.pending.add(this);
  }

  resolve(value: unknown): void {
    const settle = this.end();
    if (settle === undefined) return;
    if (value instanceof Uint8Array) settle.resolve(value);
    else
      settle.reject(
        RpcError.of('PEER_VIOLATION', `director ${this.director.address} answered with something other than bytes`),
      );
  }

  reject(error: RpcError): void {
    const settle = this.end();
    if (settle === undefined) return;
    this.backend.onDirectorFailed(this.director, error);
    settle.reject(error);
  }

  abandon(why: string): void {
    this.end()?.reject(RpcError.of('PROPOSAL_UNKNOWN', `no answer from director ${this.director.address}: ${why}`));
  }

  private end(): CommandSettle | undefined {
    const { settle } = this;
    this.settle = undefined;
    if (settle !== undefined) this.director.pending.delete(this);
    return settle;
  }
}

/** Sends a batch of puts: a single put as a request, several as a list of requests that gets a list of replies. */
interface BatcherOwner {
  sendOne(request: Uint8Array, timeoutMs: number, settle: CommandSettle): void;
  sendList(requests: Uint8Array, timeoutMs: number, settle: CommandSettle): void;
}

/**
 * Batches the puts of one event-loop iteration into one call, because a call costs the client and the leader several
 * times as much as an additional put in a batch. This adds no delay: the call is sent in a microtask, right after the
 * code that issued the puts.
 */
export class CommandBatcher {
  private readonly owner: BatcherOwner;
  private puts: SharedPut[] = [];
  /** The encoded requests (`encodeByteList`). The leading count is filled in when the batch is sent. */
  private readonly list = new ByteWriter(LIMITS.laneFrameBytesMax);
  /** The shortest and the longest timeout of the batched puts. */
  private shortestMs = 0;
  private longestMs = 0;

  constructor(owner: BatcherOwner) {
    this.owner = owner;
  }

  /** @throws RpcError `KV_INVALID` when the put cannot be encoded; then nothing was added */
  add(put: SharedPut, timeoutMs: number): void {
    if (!this.fits(put, timeoutMs)) this.send();
    this.write(put);
    if (this.puts.push(put) === 1) {
      this.shortestMs = timeoutMs;
      this.longestMs = timeoutMs;
      queueMicrotask(this.send);
    } else if (timeoutMs < this.shortestMs) this.shortestMs = timeoutMs;
    else if (timeoutMs > this.longestMs) this.longestMs = timeoutMs;
  }

  private fits({ bytesMax }: SharedPut, timeoutMs: number): boolean {
    const { puts, list } = this;
    if (puts.length === 0) return true;
    if (puts.length === COMMANDS_MAX || list.length + LIST_LENGTH_BYTES + bytesMax > BYTES_MAX) return false;
    // A director keeps all puts until the call ends, and should not execute one long after its timeout.
    return Math.max(timeoutMs, this.longestMs) <= TIMEOUT_RATIO_MAX * Math.min(timeoutMs, this.shortestMs);
  }

  private write(put: SharedPut): void {
    const { list } = this;
    if (this.puts.length === 0) {
      list.clear();
      list.uint32LE(0);
    }
    const start = list.length;
    try {
      list.uint32LE(0);
      put.write(list);
      list.setUint32LE(start, list.length - start - LIST_LENGTH_BYTES);
    } catch (error) {
      list.truncate(start);
      throw error;
    }
  }

  /** Sends the current batch. */
  readonly send = (): void => {
    const { puts, shortestMs, longestMs, list } = this;
    const [first] = puts;
    if (first === undefined) return;
    this.puts = [];
    list.setUint32LE(0, puts.length);
    const requests = list.copyOut();
    if (puts.length > 1) {
      // If the call ended while a put has time left for a retry, that put would fall behind later ones.
      const isUneven = longestMs - shortestMs >= COMMAND_RETRIES.backoff.baseMs / 2;
      if (isUneven) for (const put of puts) put.watchDeadline();
      this.owner.sendList(requests, isUneven ? longestMs : shortestMs, new ListSettle(puts, requests));
      return;
    }
    const request = requests.subarray(BYTE_LIST_HEAD_BYTES + LIST_LENGTH_BYTES);
    first.keep(request);
    this.owner.sendOne(request, shortestMs, first);
  };
}

class ListSettle implements CommandSettle {
  private readonly puts: readonly SharedPut[];
  private readonly requests: Uint8Array;

  constructor(puts: readonly SharedPut[], requests: Uint8Array) {
    this.puts = puts;
    this.requests = requests;
  }

  resolve(replies: Uint8Array): void {
    const { puts } = this;
    if (byteListCount(replies) !== puts.length) {
      this.reject(
        RpcError.of('PEER_VIOLATION', 'a director’s reply is not a list with one result per command', {
          maybeExecuted: true,
        }),
      );
      return;
    }
    let at = BYTE_LIST_HEAD_BYTES;
    for (const put of puts) {
      const end = listItemEnd(replies, at);
      put.resolveFrom(replies, at + LIST_LENGTH_BYTES, end);
      at = end;
    }
  }

  reject(error: RpcError): void {
    const { puts, requests } = this;
    let at = BYTE_LIST_HEAD_BYTES;
    for (const put of puts) {
      const end = listItemEnd(requests, at);
      put.keep(requests.subarray(at + LIST_LENGTH_BYTES, end));
      put.reject(error);
      at = end;
    }
  }
}

const EXECUTE = methodRef(MetadataService, 'execute');
const EXECUTE_ALL = methodRef(MetadataService, 'executeAll');
const RANGE = methodRef(MetadataService, 'range');
const LEADER = methodRef(MetadataService, 'leader');

/** A larger put is sent in a separate call. */
const SHARED_BYTES_MAX = 8 * 1024;
const ASK_OPTIONS: CallOptions = { timeoutMs: 500, priority: 'control' };
/** A director that knows of no other leader replies as soon as one is elected, or after this time. */
const LEADER_WAIT_MS = 400;
/** Timeout of a liveness probe. Even a busy director replies sooner. */
const ALIVE_OPTIONS: CallOptions = { timeoutMs: 1_000, priority: 'control' };
const CHECK_MS = 100;
const ASK_FOR_DIRECTORS_MS = 5_000;
/** When a reply takes longer, the client probes the director and asks another one for the leader. */
const ASK_AFTER_MS = 250;
/** More directors than any cluster has. Further addresses in a reply are ignored. */
const NAMED_MAX = 32;

/** A larger batch would be sent as a transfer on a dedicated stream. Encoding it as a message adds up to 5 bytes. */
const BYTES_MAX = LANE_PAYLOAD_MAX - 5;
const COMMANDS_MAX = 256;
const TIMEOUT_RATIO_MAX = 2;
