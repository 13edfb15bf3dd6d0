import {
  type Clock,
  formatAddress,
  offAbort,
  onAbort,
  operationError,
  processHealth,
  type RpcError,
  type SocketAddress,
  type Timer,
} from '../base/index.js';
import { type ChannelPool, type MethodRef, unary } from '../rpc/index.js';
import { directorsIn } from './informants.js';
import { anyDirectorAt } from './known-director.js';

/** What a search uses of its `Directors`. */
interface Candidates {
  readonly size: number;
  readonly lacksLeader: boolean;
  list(): readonly SocketAddress[];
  next(): SocketAddress;
  askOthers(leaderless: readonly SocketAddress[]): Promise<number>;
}

interface SearchOptions {
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly directors: Candidates;
  /** Whether a director is probed only after the previous probe has failed. */
  readonly isSequential: boolean;
  readonly onRejection?: (() => void) | undefined;
  readonly failures: number;
  /** The search updates it. */
  readonly withoutLeader: Set<string>;
}

/**
 * One search for a director that answers.
 *
 * While no director has a leader, all nodes search again and again, and their probes would delay the election. So a search
 * then ends when half of the directors, rounded down, have confirmed it. Two searches still reach any majority.
 */
export class ProbeRace {
  readonly startedMs: number;
  /** The directors that have rejected a probe, and so are alive. */
  readonly answering: SocketAddress[] = [];
  /** Whether a probe has succeeded. */
  hasSucceeded = false;
  /** The directors that its reply has listed. */
  listed: readonly string[] = [];
  private readonly found = Promise.withResolvers<SocketAddress>();
  private readonly options: SearchOptions;
  private readonly first: SocketAddress;
  private readonly ended = new AbortController();
  /** The callers of {@link wait}. */
  private waiters = 0;
  /** Known directors that were not probed yet. */
  private left: number;
  /** Probes in flight. */
  private waiting = 0;
  /** Whether the node has lost its director. */
  private readonly isLost: boolean;
  /** Whether no director had a leader before this search. */
  private readonly awaitsElection: boolean;
  private isAskingOthers = false;
  private readonly leaderless: SocketAddress[] = [];
  /** Why a director has rejected a probe, or else why the first probe failed. */
  private error: RpcError | undefined;
  /** A rejected certificate at another address, which may be the real cause. */
  private rejection: RpcError | undefined;

  constructor(options: SearchOptions, first: SocketAddress, isLost: boolean) {
    this.options = options;
    this.startedMs = options.clock.nowMs();
    this.first = first;
    this.isLost = isLost;
    this.left = options.directors.size;
    this.awaitsElection = options.directors.list().every((each) => options.withoutLeader.has(formatAddress(each)));
    this.ask(first);
  }

  get isRunning(): boolean {
    return !this.ended.signal.aborted;
  }

  /** Returns the result, or the first address if `signal` is aborted. The search ends when nobody waits for it. */
  async wait(signal: AbortSignal): Promise<SocketAddress> {
    const aborted = Promise.withResolvers<SocketAddress>();
    const stop = (): void => aborted.resolve(this.first);
    onAbort(signal, stop);
    this.waiters += 1;
    try {
      return await Promise.race([this.found.promise, aborted.promise]);
    } finally {
      offAbort(signal, stop);
      this.waiters -= 1;
      if (this.waiters === 0) this.ended.abort();
    }
  }

  private ask(address: SocketAddress): void {
    this.left -= 1;
    this.waiting += 1;
    let isNextDue = true;
    const askNext = (): void => {
      if (isNextDue) this.askNext();
      isNextDue = false;
    };
    const timer = this.options.isSequential ? undefined : this.after(this.attemptDelayMs, askNext);
    const failed = (error: RpcError): void => {
      timer?.cancel();
      const isAnswer = REJECTIONS.includes(error.reason);
      if (isAnswer) this.error = error;
      else if (address === this.first) this.error ??= error;
      else if (error.reason === 'UNAUTHENTICATED') this.rejection ??= error;
      if (error.reason === 'UNAUTHENTICATED') this.options.onRejection?.();
      if (isAnswer) this.answering.push(address);
      if (error.reason === 'NO_LEADER') this.onLeaderless(address);
      else this.options.withoutLeader.delete(formatAddress(address));
      askNext();
      this.onProbeEnded();
    };
    this.probe(address).catch((error: RpcError) => {
      failed(error);
      if (!this.options.isSequential) this.retryProbe(address, RETRY_MS);
    });
  }

  private after(delayMs: number, step: () => void): Timer {
    const { clock } = this.options;
    return clock.setTimer(processHealth(clock).scale(delayMs), step, { unref: true });
  }

  private get attemptDelayMs(): number {
    if (this.awaitsElection) return ATTEMPT_DELAY_MS_IN_ELECTION;
    return this.isLost ? ATTEMPT_DELAY_MS_WHEN_LOST : ATTEMPT_DELAY_MS;
  }

  private onLeaderless(address: SocketAddress): void {
    const { directors, withoutLeader } = this.options;
    this.leaderless.push(address);
    withoutLeader.add(formatAddress(address));
    const isConfirmed = this.awaitsElection && this.leaderless.length === Math.floor(directors.size / 2);
    // A pending probe delays the next search, so this one must then ask the others.
    if (isConfirmed && this.waiting === 1) this.left = 0;
    if (this.options.isSequential && directors.lacksLeader) this.left = 0;
  }

  /** Ends the search when the director replies successfully. Rejects with an `RpcError` otherwise. */
  private async probe(address: SocketAddress): Promise<void> {
    const { channels, clock, failures, isSequential } = this.options;
    const usualMs = Math.min(Math.max(1, failures) * PROBE_TIMEOUT_MS, PROBE_TIMEOUT_MS_MAX);
    const stretchedMs = Math.round(processHealth(clock).scale(isSequential ? PROBE_TIMEOUT_MS_MAX : usualMs));
    const timeoutMs = Math.min(stretchedMs, SINGLE_DIRECTOR_MS);
    // A director that refuses the connection is retried soon. The channel's backoff may be longer than a worker's
    // lease.
    const call = { priority: 'control', timeoutMs, signal: this.ended.signal, waitForReady: false } as const;
    const reply = await channels.ask(anyDirectorAt(address), READY, {}, { expectedReason: 'NO_LEADER', ...call });
    this.listed = directorsIn(reply);
    this.hasSucceeded = true;
    this.found.resolve(address);
  }

  /**
   * Retries a failed probe, while the search waits for others: they may be gone permanently, and this one may have
   * found the leader since.
   */
  private retryProbe(address: SocketAddress, afterMs: number): void {
    const again = (): void => {
      if (this.ended.signal.aborted) return;
      this.probe(address).catch(() => this.retryProbe(address, 2 * afterMs));
    };
    if (!this.ended.signal.aborted) this.after(afterMs, again);
  }

  private askNext(): void {
    if (this.ended.signal.aborted) return;
    if (this.left > 0) this.ask(this.options.directors.next());
    else if (this.isLost && !this.isAskingOthers) void this.askOthers();
  }

  /** Asks others for the addresses of directors, and keeps asking while the search continues. */
  private async askOthers(): Promise<void> {
    const { directors } = this.options;
    this.isAskingOthers = true;
    this.waiting += 1;
    this.left = await directors.askOthers(this.leaderless);
    const proceed = (): void => {
      this.isAskingOthers = false;
      this.askNext();
    };
    if (this.left > 0) proceed();
    else this.after(ASK_OTHERS_MS, proceed);
    this.onProbeEnded();
  }

  private onProbeEnded(): void {
    this.waiting -= 1;
    if (this.waiting > 0) return;
    const { error, rejection } = this;
    if (!this.isLost || error === undefined) this.found.resolve(this.answering[0] ?? this.first);
    else if (rejection === undefined || error.reason === rejection.reason) this.found.reject(error);
    else this.found.reject(operationError(error.reason, `${error.message}; ${rejection.message}`, { cause: error }));
  }
}

export const READY: MethodRef = { name: 'flotilla.registry.ready', definition: unary({ idempotent: true }) };
const REJECTIONS: readonly string[] = ['NO_LEADER', 'STARTING', 'DRAINING', 'OVERLOADED'];
/**
 * The delay between attempts that RFC 8305 recommends (section 5), and the minimum. A worker that has lost its director
 * has little time.
 */
const ATTEMPT_DELAY_MS = 250;
const ATTEMPT_DELAY_MS_WHEN_LOST = 100;
/** The directors have just answered, so one that is late is more likely slow than gone. */
const ATTEMPT_DELAY_MS_IN_ELECTION = 1_000;
/** A director that needs longer is not worth waiting for as long as there are others. */
const PROBE_TIMEOUT_MS = 1_000;
const PROBE_TIMEOUT_MS_MAX = 5_000;
/** How long a starved node stays with a director that is running but not ready. An absent one fails its handshake sooner. */
export const SINGLE_DIRECTOR_MS = 15_000;
/** The delay before a probe is retried. It doubles each time. */
const RETRY_MS = 500;
/** A search looks for further addresses at this interval, because they change while directors move. */
const ASK_OTHERS_MS = 500;
