import {
  type Clock,
  formatAddress,
  type Logger,
  type Random,
  RpcError,
  type SocketAddress,
  type Timer,
} from '../../../base/index.js';
import { type CommandSettle, callOptionsFor, type WritePriority } from '../../../raft/index.js';
import { type CallOptions, type ChannelPool, type Headers, type MethodRef, methodRef } from '../../../rpc/index.js';
import type { MetadataBackend, MetadataWatchRequest, SharedPut } from '../../backend.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import type { AskedConsistency } from '../../read-policy.js';
import { CONSISTENCIES, LEADER_HEADER, type LeaderReply, MetadataService } from '../../service.js';
import { RemoteWatches } from '../watches/remote-watches.js';
import { Attempt } from './attempt.js';
import { CommandBatcher } from './command-batcher.js';
import { type DirectorLink, DirectorLinks } from './director-links.js';

export interface RemoteBackendDependencies {
  /** The directors that the rest of the client knows. Those that are asked name the others. */
  readonly directors: () => readonly SocketAddress[];
  /** The channels to the directors. Others may use them too, and their owner closes them. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Sends commands, reads and watches to the directors. Commands go to the leader, which the client finds in two ways. A
 * director that does not lead names the leader in its replies. And when an answer takes long, the client asks another
 * director who leads. If the leader has changed, the calls that wait for the old one are given up, so that they are
 * repeated at the new one at once instead of after their timeout.
 */
export class RemoteBackend implements MetadataBackend {
  private readonly deps: RemoteBackendDependencies;
  private readonly links: DirectorLinks;
  private readonly ended = new AbortController();
  private readonly batchers: Readonly<Record<WritePriority, CommandBatcher>>;
  /** The options of calls with the usual timeout, which share them. That saves an allocation for each call. */
  private readonly usual: Readonly<Record<WritePriority, CallOptions>>;
  private readonly onHeaders = (headers: Headers): void => {
    const leader = headers[LEADER_HEADER];
    if (leader !== undefined) this.links.follow(leader);
  };
  private readonly watches: RemoteWatches;
  private checkTimer: Timer | undefined;
  private isAskingForLeader = false;
  private askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
  private knownDirectors: readonly SocketAddress[];
  private lastAsked: DirectorLink | undefined;

  constructor(deps: RemoteBackendDependencies) {
    this.deps = deps;
    this.watches = new RemoteWatches({
      ...{ clock: deps.clock, logger: deps.logger, ended: this.ended.signal },
      onDirectorFailed: (link, error) => this.onDirectorFailed(link, error),
    });
    this.knownDirectors = deps.directors();
    this.links = new DirectorLinks(this.knownDirectors, deps.channels, deps.clock, deps.random);
    const usual = (priority: WritePriority) => this.optionsOf(priority, USUAL_TIMEOUT_MS);
    this.usual = { high: usual('high'), normal: usual('normal'), low: usual('low') };
    this.batchers = { high: this.newBatcher('high'), normal: this.newBatcher('normal'), low: this.newBatcher('low') };
  }

  /** `HOST:PORT` of the director that the client believes to lead. */
  get leader(): string {
    return this.links.leader.address;
  }

  execute(request: Uint8Array, timeoutMs: number, settle: CommandSettle, priority: WritePriority): void {
    this.batchers[priority].send(); // The puts that came before are sent first.
    this.begin(this.links.leader, EXECUTE, request, timeoutMs, settle, priority);
  }

  executeShared(put: SharedPut, timeoutMs: number, priority: WritePriority): void {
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
      isForLeader ? this.links.leader : this.links.near,
      RANGE,
      input,
      timeoutMs,
      settle,
      'normal',
      isForLeader,
    );
  }

  watch(request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage> {
    const link = this.links.near;
    this.askForDirectors(link, this.deps.clock.nowMs());
    return this.watches.watch(link, request, signal);
  }

  async close(): Promise<void> {
    if (this.ended.signal.aborted) return;
    this.ended.abort(RpcError.of('CLOSED', 'the metadata client was closed'));
    this.checkTimer?.cancel();
    this.links.close();
  }

  /** A call to the director of `link` has failed. */
  onDirectorFailed(link: DirectorLink, error: RpcError): void {
    if (this.ended.signal.aborted) return;
    this.addKnownDirectors();
    this.links.onFailure(link, error);
  }

  private newBatcher(priority: WritePriority): CommandBatcher {
    const send = (method: MethodRef) => (input: Uint8Array, timeoutMs: number, settle: CommandSettle) =>
      this.begin(this.links.leader, method, input, timeoutMs, settle, priority);
    return new CommandBatcher({ sendOne: send(EXECUTE), sendList: send(EXECUTE_ALL) });
  }

  private optionsOf(priority: WritePriority, timeoutMs: number): CallOptions {
    return { timeoutMs, onHeaders: this.onHeaders, ...callOptionsFor(priority) };
  }

  private begin(
    link: DirectorLink,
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
    const options = timeoutMs === USUAL_TIMEOUT_MS ? this.usual[priority] : this.optionsOf(priority, timeoutMs);
    const nowMs = this.deps.clock.nowMs();
    const attempt = new Attempt(this, link, nowMs, isForLeader, settle);
    link.channel.begin(method, input, options, attempt);
    this.askForDirectors(link, nowMs);
    this.checkTimer ??= this.deps.clock.setTimer(CHECK_MS, () => this.checkPending(), { unref: true });
  }

  /** Asks a director for all directors and the leader, once every few seconds, because both may change. */
  private askForDirectors(link: DirectorLink, nowMs: number): void {
    if (nowMs - this.askedForDirectorsAtMs < ASK_FOR_DIRECTORS_MS) return;
    this.askedForDirectorsAtMs = nowMs;
    const settle = {
      resolve: (reply: unknown) => this.onLeaderReply(link, reply),
      reject: () => {
        this.askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
      },
    };
    link.channel.begin(LEADER, {}, ASK_OPTIONS, settle);
  }

  /** Runs while calls wait for answers, and checks the directors that have not answered for long. */
  private checkPending(): void {
    this.checkTimer = undefined;
    this.addKnownDirectors();
    const nowMs = this.deps.clock.nowMs();
    let isBusy = false;
    for (const link of this.links.all()) {
      const [oldest] = link.pending;
      if (oldest === undefined) continue;
      isBusy = true;
      if (nowMs - oldest.startedMs < ASK_AFTER_MS) continue;
      this.askIfAlive(link);
      if (link === this.links.leader) this.askForLeader(link);
    }
    if (isBusy) this.checkTimer = this.deps.clock.setTimer(CHECK_MS, () => this.checkPending(), { unref: true });
  }

  /**
   * Asks a director that has not answered for long whether it is alive. If it replies and leads, it is only slow. If another one
   * leads, that one is asked instead. Without a reply, the connection or the process is gone, and the next call makes a new
   * connection.
   */
  private askIfAlive(silent: DirectorLink): void {
    if (silent.isAsked) return;
    silent.isAsked = true;
    const askedMs = this.deps.clock.nowMs();
    const settle = {
      resolve: (reply: unknown) => {
        silent.isAsked = false;
        this.onLeaderReply(silent, reply);
        // It lives, but lags behind the leader, for example because its disk is full. What waits there need not wait longer.
        const { leader } = this.links;
        if (silent !== leader && leader.isReachable) silent.giveUpAsLeader(`${leader.address} is asked instead`);
      },
      reject: () => {
        silent.isAsked = false;
        if (this.ended.signal.aborted) return;
        if (silent.pending.size > 0 && silent !== this.links.leader) this.links.leave(silent);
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
    this.links.learn('client', known.map(formatAddress));
  }

  /** Asks a director other than `silent` who leads. */
  private askForLeader(silent: DirectorLink): void {
    if (this.isAskingForLeader || this.links.size < 2) return;
    const next = this.links.after(this.lastAsked ?? silent);
    const asked = next === silent ? this.links.after(silent) : next;
    this.lastAsked = asked;
    if (asked === silent) return;
    this.isAskingForLeader = true;
    const settle = {
      resolve: (reply: unknown) => {
        this.isAskingForLeader = false;
        this.onLeaderReply(asked, reply);
        if (silent === this.links.leader && silent.channel.state !== 'ready') this.links.avoidAsLeader(silent);
        if (silent !== this.links.leader) silent.giveUp(`${this.links.leader.address} is asked instead`);
      },
      reject: () => {
        this.isAskingForLeader = false;
      },
    };
    asked.channel.begin(LEADER, { waitMs: LEADER_WAIT_MS, former: silent.address }, ASK_OPTIONS, settle);
  }

  /** Applies what a director says about the leader and the other directors. What is malformed is ignored. */
  private onLeaderReply(link: DirectorLink, reply: unknown): void {
    const { leader, term, directors } = (reply ?? {}) as Partial<LeaderReply>;
    if (Array.isArray(directors)) {
      const named = directors.filter((director) => typeof director === 'string');
      this.links.learn('director', named.slice(0, NAMED_MAX));
    }
    if (typeof leader !== 'string' || typeof term !== 'number') return;
    if (this.links.follow(leader, term)) {
      this.deps.logger.debug({ leader, term, toldBy: link.address }, 'the metadata client follows another leader');
    }
  }
}

const EXECUTE = methodRef(MetadataService, 'execute');
const EXECUTE_ALL = methodRef(MetadataService, 'executeAll');
const RANGE = methodRef(MetadataService, 'range');
const LEADER = methodRef(MetadataService, 'leader');

/** A larger put gets a call of its own. */
const SHARED_BYTES_MAX = 8 * 1024;
/** Timeout of an attempt, unless its command has less time left. */
const USUAL_TIMEOUT_MS = 5_000;
const ASK_OPTIONS: CallOptions = { timeoutMs: 500, priority: 'control' };
/** A director that knows no other leader answers as soon as there is one, or after this time. */
const LEADER_WAIT_MS = 400;
/** Timeout of the question whether a director is alive. A busy director replies sooner. */
const ALIVE_OPTIONS: CallOptions = { timeoutMs: 1_000, priority: 'control' };
const CHECK_MS = 100;
const ASK_FOR_DIRECTORS_MS = 5_000;
/** When an answer takes longer, the client asks whether the director is alive, and another director who leads. */
const ASK_AFTER_MS = 250;
/** More directors than any cluster has. What a director names beyond them is ignored. */
const NAMED_MAX = 32;
