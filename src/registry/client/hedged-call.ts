import {
  type Clock,
  offAbort,
  onAbort,
  processHealth,
  RpcError,
  type SocketAddress,
  sameAddress,
  setLivenessTimer,
  type Timer,
} from '../../base/index.js';
import { anyDirectorAt, type Directors } from '../../discovery/index.js';
import {
  type CallOptions,
  type Carrier,
  type ChannelPool,
  type MethodRef,
  type NodeChannel,
  watchAnswer,
} from '../../rpc/index.js';

export interface HedgedCallDependencies {
  readonly directors: Directors;
  readonly channels: ChannelPool;
  readonly clock: Clock;
}

export interface HedgedRequest {
  readonly method: MethodRef;
  readonly input: unknown;
  /** The directors to ask, in this order. */
  readonly candidates: readonly SocketAddress[];
  /** The next director is asked after this time without an answer, or immediately after a failure. */
  readonly hedgeMs: number;
  /** After this time without an answer, the directors may be gone, and a search for one begins. */
  readonly searchMs: number;
  /** Ends the call with `CLOSED`. */
  readonly signal: AbortSignal;
  /** Called every `hedgeMs`. `waitedMs` excludes pauses of this process. */
  readonly onWaiting?: (waitedMs: number) => void;
  /** Called when a search has found no director. The call keeps waiting. */
  readonly onSearchFailed?: (error: RpcError) => void;
}

export interface DirectorAnswer {
  readonly reply: unknown;
  readonly director: SocketAddress;
  /** The connection on which the reply arrived. */
  readonly carrier: Carrier | undefined;
  /** When the request was sent to this director. */
  readonly sentMs: number;
}

/** A copy of the request that a director has not answered yet. */
interface Attempt {
  readonly director: SocketAddress;
  channel: NodeChannel | undefined;
  carrier: Carrier | undefined;
  /** Set while the connection is watched for silence. */
  watch: Pick<Timer, 'cancel'> | undefined;
}

/**
 * One request of a worker that any director can answer. When a director is late, another one is asked too, and the
 * first answer counts. Lateness alone cancels nothing, and no connection carries the request twice at a time.
 */
export class HedgedCall {
  private readonly deps: HedgedCallDependencies;
  private readonly request: HedgedRequest;
  private readonly outcome = Promise.withResolvers<DirectorAnswer>();
  private readonly ended = new AbortController();
  private readonly unasked: SocketAddress[];
  private readonly inFlight = new Set<Attempt>();
  private timer: Timer | undefined;
  private waitedMs = 0;
  /** The value of `waitedMs` from which the next search may begin; `Infinity` during a search. */
  private searchAtMs: number;
  private failedSearches = 0;
  /** How many waits did not count, because this process was late itself. */
  private stalls = 0;
  /** The value of `waitedMs` from which a process that was late repeatedly counts as punctual again. */
  private punctualAtMs = 0;
  private firstError: RpcError | undefined;

  constructor(deps: HedgedCallDependencies, request: HedgedRequest) {
    this.deps = deps;
    this.request = request;
    this.unasked = [...request.candidates];
    this.searchAtMs = request.searchMs;
  }

  /** @throws RpcError a rejection that any director would repeat, or else the first error once all calls have failed */
  async run(): Promise<DirectorAnswer> {
    const { signal } = this.request;
    const stop = (): void => this.outcome.reject(RpcError.of('CLOSED', 'the worker was closed'));
    onAbort(signal, stop);
    if (signal.aborted) stop();
    else this.askNext();
    this.wait();
    try {
      return await this.outcome.promise;
    } finally {
      offAbort(signal, stop);
      this.timer?.cancel();
      // Aborting creates an exception with a stack trace, and a usual renewal leaves nothing to abort.
      if (this.inFlight.size > 0 || this.isSearching) this.ended.abort();
    }
  }

  private get isSearching(): boolean {
    return this.searchAtMs === Number.POSITIVE_INFINITY;
  }

  private wait(): void {
    const { clock } = this.deps;
    const { hedgeMs, onWaiting } = this.request;
    const dueMs = clock.nowMs() + hedgeMs;
    this.timer = setLivenessTimer(clock, hedgeMs, () => {
      // The director is not at fault: the request may not even have left this process, and a handshake would slow it more.
      const isLate = processHealth(clock).pausedSince(dueMs) > hedgeMs / 2;
      const isExcused = isLate && this.stalls < STALLS_MAX;
      if (isLate && this.stalls > 0) this.punctualAtMs = this.waitedMs + PUNCTUAL_WAITS * hedgeMs;
      if (isExcused) this.stalls += 1;
      else this.waitedMs += hedgeMs;
      onWaiting?.(this.waitedMs);
      if (!isExcused) this.escalate();
      this.wait();
    });
  }

  private escalate(): void {
    const earliestMs = Math.min(this.punctualAtMs, SEARCH_PAUSE_MS_MAX);
    if (this.waitedMs >= Math.max(UNWATCHED_WAITS * this.request.hedgeMs, earliestMs)) {
      for (const attempt of this.inFlight) this.watch(attempt);
    }
    if (this.waitedMs >= Math.max(this.searchAtMs, earliestMs)) void this.search();
    else this.askNext();
  }

  private askNext(): void {
    const director = this.unasked.shift();
    if (director !== undefined) void this.ask(director);
  }

  /**
   * @param probedMs when a probe was sent that the director has answered. A connection that has been silent since then was
   * replaced, and may lead to a process that is gone, so a copy on it does not count.
   */
  private async ask(director: SocketAddress, probedMs = Number.NEGATIVE_INFINITY): Promise<void> {
    const { channels, clock } = this.deps;
    const hasRequest = [...this.inFlight].some(
      (each) => sameAddress(each.director, director) && (each.carrier?.heardMs ?? probedMs) >= probedMs,
    );
    if (hasRequest || this.ended.signal.aborted) return;
    const attempt: Attempt = { director, channel: undefined, carrier: undefined, watch: undefined };
    const isHedge = this.inFlight.size > 0 || this.firstError !== undefined;
    this.inFlight.add(attempt);
    const sentMs = clock.nowMs();
    const onCarrier = (used: Carrier): void => {
      attempt.carrier = used;
    };
    const options = { ...CALL_OPTIONS, signal: this.ended.signal, onCarrier };
    let stopListening: (() => void) | undefined;
    try {
      const reply = await channels.use(anyDirectorAt(director), (channel) => {
        attempt.channel = channel;
        if (isHedge) this.watch(attempt); // An unused connection may lead to a process that is long gone.
        // If the director has moved, nothing replaces a silent connection, and the call on it does not fail for seconds.
        stopListening = channel.onState((state) => {
          if (state === 'unavailable') this.advanceSearch();
        });
        channel.connect(); // The channel's backoff may be longer than the lease.
        return channel.unary(this.request.method, this.request.input, options);
      });
      this.inFlight.delete(attempt);
      this.outcome.resolve({ reply, director, carrier: attempt.carrier, sentMs });
    } catch (thrown) {
      this.inFlight.delete(attempt);
      const error = RpcError.from(thrown);
      const isReplaced = error.reason === 'CONNECTION_LOST' && channels.isConnected(anyDirectorAt(director));
      if (isReplaced) void this.ask(director);
      else this.onFailure(error);
    } finally {
      attempt.watch?.cancel();
      stopListening?.();
    }
  }

  /**
   * Replaces the attempt's connection if it is half-open. A search does that too, but after a slow answer it begins too late
   * for the lease. The channel itself is patient with a director whose packets were late recently.
   */
  private watch(attempt: Attempt): void {
    if (attempt.channel?.state === 'ready') attempt.watch ??= watchAnswer(attempt.channel, this.deps.clock);
  }

  /**
   * A director has failed, so slowness no longer explains the wait: those that still have the request may be gone too. The
   * search then waits only until the remaining directors have been asked.
   */
  private advanceSearch(): void {
    if (this.isSearching) return;
    this.searchAtMs = Math.min(this.searchAtMs, this.waitedMs + this.unasked.length * this.request.hedgeMs);
  }

  private onFailure(error: RpcError): void {
    if (VERDICTS.has(error.reason)) {
      this.outcome.reject(error);
      return;
    }
    this.firstError ??= error;
    this.advanceSearch();
    if (this.unasked.length === 0) this.punctualAtMs = 0;
    this.askNext();
    if (this.inFlight.size === 0) this.outcome.reject(this.firstError);
  }

  /** Probes all directors, which also replaces dead connections, and asks the one that responds. */
  private async search(): Promise<void> {
    const { directors, clock } = this.deps;
    const startMs = clock.nowMs();
    this.searchAtMs = Number.POSITIVE_INFINITY;
    try {
      const found = await directors.find(this.failedSearches, this.ended.signal);
      void this.ask(found, directors.hasFoundReady ? startMs : undefined);
      // A director is alive, so the cluster is only slow. The pauses between searches double.
      this.searchAtMs = this.waitedMs + Math.max(this.request.searchMs, Math.min(this.waitedMs, SEARCH_PAUSE_MS_MAX));
    } catch (thrown) {
      this.failedSearches += 1;
      this.searchAtMs = this.waitedMs;
      if (!this.ended.signal.aborted) this.request.onSearchFailed?.(RpcError.from(thrown));
    }
  }
}

/** These follow from the replicated state, so every director would answer the same. */
const VERDICTS: ReadonlySet<string> = new Set(['LEASE_UNKNOWN', 'WORKER_ID_IN_USE', 'FORBIDDEN']);
/** A process that is always late must still be able to leave a dead director. */
const STALLS_MAX = 2;
/** A single wait may end on time by chance. */
const PUNCTUAL_WAITS = 3;
/**
 * The waits before the connection to the worker's own director is watched. After more, a new connection would come too late for
 * the lease. After fewer, a director that is starved but keeps the lease alive would get needless handshakes.
 */
const UNWATCHED_WAITS = 2;
/** The longest pause between searches. A process that keeps being late also waits this long for the first one. */
const SEARCH_PAUSE_MS_MAX = 5_000;
/** Only a last resort: directors have shorter timeouts, and a search bypasses a dead connection. */
const TIMEOUT_MS = 60_000;
/** The remedy for an unknown lease is to register again, which a retry by the channel would only delay. */
const CALL_OPTIONS: CallOptions = { priority: 'control', timeoutMs: TIMEOUT_MS, expectedReason: 'LEASE_UNKNOWN' };
