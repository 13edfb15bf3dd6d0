import type { DirectorCaller } from '../admin/index.js';
import {
  type AbortSource,
  Attempts,
  abortError,
  eitherSignal,
  isTransient,
  KeyedSemaphore,
  REASONS,
  type RetryPolicy,
  RpcError,
  setOrigin,
  waitAtMost,
} from '../base/index.js';
import type { Directors, KnownDirector } from '../discovery/index.js';
import type { RegistryWatcher } from '../registry/index.js';
import { type CallOptions, type MethodRef, type NodeChannel, restoreMessage, watchSignals } from '../rpc/index.js';
import type { CallEnvironment } from './calls/environment.js';
import { isOutdated, JobSession } from './job-session.js';

/**
 * Sends calls to the director from which the client currently receives the registry. A call that certainly did not
 * reach a director is retried until its deadline, for example while the client fails over to another director, or when
 * its director rejects the call. It fails with `NOT_CONNECTED` if no director could be reached in that time.
 */
export class CurrentDirector implements DirectorCaller {
  private readonly watcher: RegistryWatcher;
  private readonly directors: Directors;
  private readonly env: Pick<CallEnvironment, 'clock' | 'random' | 'waiting'>;
  private readonly slots = new KeyedSemaphore(LEADER_CALLS_MAX);
  private readonly session = new JobSession((method, input) => this.leader(method, input, {}));
  private leaderHeardMs = Number.NEGATIVE_INFINITY;
  /** When a call for the leader last ran out of time. */
  private leaderMissedMs = Number.NEGATIVE_INFINITY;
  /** The director that has received the latest call for the leader. */
  private relay: KnownDirector | undefined;

  constructor(watcher: RegistryWatcher, env: CurrentDirector['env']) {
    this.watcher = watcher;
    this.directors = watcher.directors;
    this.env = env;
  }

  unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.call(method, input, isUnexecuted, options);
  }

  repeatable(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    return this.call(method, input, () => true, options);
  }

  /**
   * Makes a call to the leader, directly or through another director. It is retried after any transient error, unless `idempotent`
   * is false, and fails with `NO_LEADER` at its timeout. A burst waits here, so that it leaves the director's slots to other calls.
   *
   * Without `timeoutMs`, an attempt may outlast that time, because a large message needs long on a slow link. It still ends if
   * its director is silent, or the leader commits nothing. Once the call may have been executed, its copies get no such
   * extension: the leader recognises them only for as long as it must keep a job.
   */
  async leader(method: MethodRef, input: unknown, given: CallOptions): Promise<unknown> {
    const { timeoutMs = LEADER_WAIT_MS, idempotent = true, context } = given;
    // Idle workers only poll, so they do not all connect to a new leader together.
    const onHeaders = method.definition.isLongPoll === true ? undefined : this.directors.route.onHeaders;
    // The call may be sent later, when its caller has reused the object.
    const headers = given.headers && { ...given.headers };
    // Without `idempotent`, no call is sent as 0-RTT data.
    const options: CallOptions = { ...given, headers, timeoutMs, idempotent: false, onHeaders };
    if (!this.slots.tryAcquire(method.name)) await this.waitForSlot(method.name, timeoutMs, watchSignals(given));
    const attempts = new Attempts(LEADER_RETRY, this.env.clock.nowMs() + timeoutMs);
    const { requestId } = method.definition;
    const write = requestId && {
      ...(restoreMessage(input) as object),
      ...(requestId === 'generated' && { requestId: this.env.random.int(2 ** 32) }),
    };
    let history: string | undefined;
    const send: Send = async (channel, abandoned) => {
      const { clusterId } = this.directors;
      if (!attempts.maybeExecuted) history = clusterId;
      if (write !== undefined && (history ?? clusterId) !== clusterId) throw historyEnded();
      const timed = this.optionsOf(attempts, options, abandoned);
      const call = (request: unknown) =>
        channel.unary(method, request, isExtended(attempts, given) ? { ...timed, timeoutMs: ATTEMPT_MS_MAX } : timed);
      return await (write === undefined ? call(input) : this.session.send(write, call));
    };
    const attempt = () => this.attempt(method, send, attempts, idempotent);
    const isOver = (): boolean => context?.signal.aborted === true || context?.remainingMs() === 0;
    try {
      const reply = await this.retry(write === undefined ? attempt : () => this.inSession(attempt, attempts, given), {
        attempts,
        options,
        mayRetry: (error) => idempotent && !isOver() && isTransient(error, LEADER_RETRY.exceptions),
        explain: (error) => noLeader(error, attempts),
      });
      this.leaderHeardMs = this.env.clock.nowMs();
      if (write !== undefined) this.session.end(write, false);
      return reply;
    } catch (error) {
      if (RpcError.from(error).reason === 'NO_LEADER') this.leaderMissedMs = this.env.clock.nowMs();
      if (write !== undefined) this.session.end(write, RpcError.from(error).maybeExecuted);
      throw error;
    } finally {
      this.slots.release(method.name);
    }
  }

  /** The relay, while it is usable and has calls in flight. */
  private get busyRelay(): KnownDirector | undefined {
    return this.relay?.isUsable === true && this.relay.calls.size > 0 ? this.relay : undefined;
  }

  /** Makes an attempt of a write once the session is open, and repeats it if the leader no longer knows that session. */
  private async inSession(attempt: () => Promise<unknown>, attempts: Attempts, given: CallOptions): Promise<unknown> {
    const { clock } = this.env;
    for (const signal = watchSignals(given); ;) {
      const opening = this.session.open();
      const isPatient = isExtended(attempts, given) && !attempts.hasRetried;
      const waitMs = isPatient ? ATTEMPT_MS_MAX : attempts.deadlineMs - clock.nowMs();
      if (opening !== undefined && !(await waitAtMost(clock, waitMs, opening, signal))) {
        if (signal?.aborted === true) throw setOrigin(abortError(signal, false), 'cluster');
        throw RpcError.of('NO_LEADER', this.watcher.lastError?.message ?? 'the directors have no leader');
      }
      try {
        return await attempt();
      } catch (error) {
        if (!isOutdated(error)) throw error;
        // The rejected request may have needed minutes on a slow link.
        if (isExtended(attempts, given)) attempts.deadlineMs = clock.nowMs() + LEADER_WAIT_MS;
      }
    }
  }

  /** One attempt of {@link leader}. */
  private attempt(method: MethodRef, send: Send, attempts: Attempts, isIdempotent: boolean): Promise<unknown> {
    const director = this.director();
    if (method.definition.isLongPoll === true) return this.poll(this.directors.route.leaderOrNear, send);
    return isIdempotent ? this.sendMovable(send, attempts) : send(director.channel);
  }

  /** A long poll is late by design. The registry watch notices a failure of `near`; elsewhere, the route checks the poll once it is due. */
  private async poll(director: KnownDirector, send: Send): Promise<unknown> {
    const { name, channel, watches, calls } = director;
    const { route, near } = this.directors;
    const left = new AbortController();
    const abandon = (why: string): void => left.abort(RpcError.of('CONNECTION_LOST', `left director ${name}: ${why}`));
    const call = { startedMs: this.env.clock.nowMs() + POLL_MS, isForLeader: true, abandon };
    const due = director === near ? undefined : this.env.clock.setTimer(POLL_MS, () => route.track(director, call));
    watches.add(abandon);
    try {
      return await send(channel, left.signal);
    } catch (error) {
      if (director !== near) route.onFailure(director, RpcError.from(error));
      throw error;
    } finally {
      due?.cancel();
      calls.delete(call);
      watches.delete(abandon);
    }
  }

  /** When its director is abandoned, the call is sent again immediately, so that all calls move together and in order. */
  private sendMovable(send: Send, attempts: Attempts): Promise<unknown> {
    const { route } = this.directors;
    return new Promise((resolve, reject) => {
      const sendNow = (): void => {
        // A call through another director could overtake the earlier ones.
        const director = this.busyRelay ?? route.director;
        this.relay = director;
        const abandoned = new AbortController();
        const abandon = (): void => {
          if (!director.calls.delete(call)) return;
          abandoned.abort();
          attempts.maybeExecuted = true;
          if (this.relay === director) this.relay = undefined;
          sendNow();
        };
        const call = { startedMs: this.env.clock.nowMs(), isForLeader: true, abandon };
        const onReply = (reply: unknown): void => {
          if (director.calls.delete(call)) resolve(reply);
        };
        route.track(director, call);
        send(director.channel, abandoned.signal).then(onReply, (error: unknown) => {
          if (!director.calls.delete(call)) return;
          route.onFailure(director, RpcError.from(error));
          reject(error);
        });
      };
      sendNow();
    });
  }

  /**
   * Waits for as long as the leader answers the calls ahead, or they are in flight to a usable director and none times out.
   *
   * @throws RpcError `NO_LEADER`, `CANCELLED_BY_CALLER`
   */
  private async waitForSlot(name: string, timeoutMs: number, signal: AbortSource | undefined): Promise<void> {
    const { clock } = this.env;
    const acquired = this.slots.acquire(name);
    const startMs = clock.nowMs();
    const isSending = (): boolean => this.busyRelay !== undefined && this.leaderMissedMs < startMs;
    do {
      if (await waitAtMost(clock, timeoutMs, acquired, signal)) return;
    } while (signal?.aborted !== true && (clock.nowMs() - this.leaderHeardMs < timeoutMs || isSending()));
    void acquired.then(() => this.slots.release(name));
    const message = 'the call was still waiting for the leader to answer earlier ones';
    if (signal?.aborted === true) throw setOrigin(abortError(signal, false).copy({}, message), 'cluster');
    throw RpcError.of('NO_LEADER', message);
  }

  /** The stream may be retried as long as no reply has been delivered. */
  async *serverStream(method: MethodRef, input: unknown, options: CallOptions = {}): AsyncGenerator<unknown, void> {
    const attempts = this.attemptsFor(options);
    const open = async () => {
      const stream = this.director().channel.serverStream(method, input, this.optionsOf(attempts, options));
      const replies = stream[Symbol.asyncIterator]();
      return { replies, first: await replies.next() };
    };
    const { replies, first } = await this.retry(open, { attempts, options, mayRetry: isUnexecuted });
    try {
      for (let next = first; next.done !== true; next = await replies.next()) yield next.value;
    } finally {
      await replies.return?.();
    }
  }

  private call(
    method: MethodRef,
    input: unknown,
    mayRetry: Retries['mayRetry'],
    options: CallOptions = {},
  ): Promise<unknown> {
    const attempts = this.attemptsFor(options);
    const send = () => this.director().channel.unary(method, input, this.optionsOf(attempts, options));
    return this.retry(send, { attempts, options, mayRetry });
  }

  private async retry<Result>(attempt: () => Promise<Result>, retries: Retries): Promise<Result> {
    const { attempts, mayRetry, explain } = retries;
    const { clock, waiting } = this.env;
    for (;;) {
      try {
        return await attempt();
      } catch (thrown) {
        const error = RpcError.from(thrown);
        attempts.failed(error);
        if (!mayRetry(error)) throw attempts.outcome(error);
        const lastError = (): RpcError => explain?.(error) ?? error;
        const pauseMs = attempts.retryDelayMs(error, true, clock.nowMs());
        if (pauseMs === undefined) throw attempts.outcome(lastError());
        const finalError = await waiting.pause(retries, { pauseMs, explain: lastError });
        if (finalError !== undefined) throw finalError;
      }
    }
  }

  /** @throws RpcError `CLOSED`, `NOT_CONNECTED` */
  private director(): KnownDirector {
    const { watcher } = this;
    watcher.closed.throwIfAborted();
    // A director that has not sent the registry yet may be dead, and a call to it would be slow to fail.
    if (watcher.isConnected) return this.directors.near;
    const cause = watcher.lastError;
    const why = cause === undefined ? '' : `: ${cause.message}`;
    throw RpcError.of('NOT_CONNECTED', `no director can be reached at the moment${why}`, { cause });
  }

  private attemptsFor({ timeoutMs = WAIT_MS }: CallOptions): Attempts {
    return new Attempts(RETRY, timeoutMs === 0 ? Number.POSITIVE_INFINITY : this.env.clock.nowMs() + timeoutMs);
  }

  /**
   * Returns the options of one attempt. A call without `timeoutMs` keeps the channel's default timeout; the deadline then only
   * limits how long it waits for a director. Closing a worker's client closes no channel, so a signal ends the call.
   */
  private optionsOf({ deadlineMs }: Attempts, options: CallOptions, abandoned?: AbortSignal): CallOptions {
    const ownerSignal = eitherSignal(eitherSignal(this.watcher.closed, abandoned), options.ownerSignal);
    if (options.timeoutMs === undefined || options.timeoutMs === 0) return { ...options, ownerSignal };
    return { ...options, ownerSignal, timeoutMs: Math.max(1, deadlineMs - this.env.clock.nowMs()) };
  }
}

type Send = (channel: NodeChannel, abandoned?: AbortSignal) => Promise<unknown>;

interface Retries {
  readonly attempts: Attempts;
  readonly options: CallOptions;
  /** Restricts the retries that the policy of `attempts` allows. */
  readonly mayRetry: (error: RpcError) => boolean;
  /** Returns the error of a call that has no time left after `error`. Default: that one. */
  readonly explain?: (error: RpcError) => RpcError;
}

function isUnexecuted({ maybeExecuted }: RpcError): boolean {
  return !maybeExecuted;
}

function isExtended({ maybeExecuted }: Attempts, { timeoutMs }: CallOptions): boolean {
  return timeoutMs === undefined && !maybeExecuted;
}

/** Only the former cluster could have recognised a second copy of the write. */
function historyEnded(): RpcError {
  return RpcError.of('KV_SESSION_EXPIRED', 'the cluster was replaced while the request was in flight', {
    maybeExecuted: true,
  });
}

function noLeader(cause: RpcError, { maybeExecuted }: Attempts): RpcError {
  return RpcError.of('NO_LEADER', `no leader has answered: ${cause.message}`, { maybeExecuted, cause });
}

/**
 * Only a call that was not accepted or was lost is retried. The loss may be that of the director, or of the leader that
 * it forwarded to. Any other error is the director's answer.
 */
const RETRY: RetryPolicy = {
  backoff: { baseMs: 50, maxMs: 50 },
  only: ({ reason }) => REASONS[reason].arrived === 'no' || RETRIED_REASONS.includes(reason),
  listsAttempts: false,
};
const RETRIED_REASONS: readonly string[] = ['DRAINING', 'STARTING', 'CONNECTION_LOST', 'PROPOSAL_UNKNOWN'];
const LEADER_RETRY: RetryPolicy = {
  backoff: { baseMs: 50, maxMs: 400 },
  exceptions: { DEADLINE: true },
  listsAttempts: false,
};
const LEADER_WAIT_MS = 20_000;
/** A director needs a finite timeout. */
const ATTEMPT_MS_MAX = 600_000;
/** How long the leader holds a long poll. */
const POLL_MS = 2_000;
const LEADER_CALLS_MAX = 256;
/** How long a call without `timeoutMs` waits for a director. */
const WAIT_MS = 60_000;
