import {
  type Clock,
  type FlotillaError,
  linkSignals,
  REASONS,
  RpcError,
  rejectAtCaller,
  type Settle,
  type Timer,
} from '../../base/index.js';
import { type ClusterCallOptions, MethodCalls, type MethodRef } from '../../rpc/index.js';
import { isAnswer } from '../workers/health.js';
import type { Attempt, WorkerLink } from '../workers/link.js';
import type { CallEnvironment } from './environment.js';
import { knownOwner, type OwnedCallOptions, type OwnedMethod } from './owner-search.js';
import type { QueueTicket } from './queue/queue-ticket.js';
import { type AttemptHandler, CallRetries } from './retries.js';

/**
 * One unary call of a cluster client, with all its attempts. Usually only the main attempt is in flight. An extra
 * attempt runs concurrently at another worker when the hedging delay has passed, or when the workers of all running
 * attempts are unresponsive (a rescue). The first result wins.
 *
 * On the happy path, a call allocates only this object and the promise behind `settleWith`.
 */
export class ClusterCall implements Settle, Attempt, AttemptHandler {
  linkIndex = -1;
  private readonly env: CallEnvironment;
  private readonly method: MethodRef;
  private readonly input: unknown;
  private options: ClusterCallOptions | undefined;
  private readonly filter: string | undefined;
  private readonly settleWith: (result: unknown) => void;
  private readonly startedAtMs: number;
  /** Where the main attempt was sent. */
  private link: WorkerLink | undefined = undefined;
  private lazyRetries: CallRetries | undefined = undefined;
  private settled = false;
  private mainRuns = false;
  /** The workers of the extra attempts that are running. */
  private extras: readonly WorkerLink[] = NONE;
  /** The error of a main attempt that failed while an extra attempt was running. */
  private mainError: RpcError | undefined = undefined;
  private hedge: Hedge | undefined = undefined;

  /** @param settleWith resolves the promise of the call, with its value or with a promise that rejects */
  constructor(
    env: CallEnvironment,
    method: MethodRef,
    input: unknown,
    options: ClusterCallOptions | undefined,
    filter: string | undefined,
    settleWith: (result: unknown) => void,
  ) {
    this.env = env;
    this.method = method;
    this.input = input;
    this.options = options;
    this.filter = filter;
    this.settleWith = settleWith;
    this.startedAtMs = env.clock.nowMs();
  }

  /** Picks a worker and sends the call there. */
  start(): void {
    const { env } = this;
    const afterMs = this.options?.hedgeAfterMs;
    if (this.options !== undefined && afterMs !== undefined) {
      this.hedge = new Hedge(env.clock, this.options, afterMs, () => {
        if (this.extras.length === 0) this.sendExtra('hedges');
      });
      this.options = this.hedge.options;
    }
    const { options } = this;
    const isDirect = options?.waitForReady !== true && this.method.definition.concurrency === undefined;
    const { shardOf }: OwnedMethod = this.method.definition;
    if (shardOf !== undefined) {
      const isOpen = !env.closed && !env.draining;
      const owner = isOpen ? knownOwner(env, shardOf, (options as OwnedCallOptions | undefined)?.shard) : undefined;
      if (owner !== undefined) {
        this.send(owner, options);
        return;
      }
    } else if (isDirect && !env.closed && !env.draining) {
      let link: WorkerLink | undefined;
      try {
        const route = env.router.route(this.method.name, this.filter);
        link = route.isLimited ? undefined : env.router.pick(route, options);
      } catch (error) {
        this.fail(error);
        return;
      }
      if (link !== undefined) {
        this.send(link, options);
        return;
      }
    }
    this.retries().begin();
  }

  /** The main attempt has succeeded. */
  resolve(value: unknown): void {
    const link = this.link as WorkerLink;
    this.mainRuns = false;
    link.removeCall(this);
    this.lazyRetries?.ticket?.release(false);
    recordSuccess(this.env, link);
    this.succeed(value, link);
  }

  /** The main attempt has failed. */
  reject(error: RpcError): void {
    const link = this.link as WorkerLink;
    this.mainRuns = false;
    link.removeCall(this);
    const ticket = this.lazyRetries?.ticket;
    ticket?.release(true);
    recordFailure(this.env, link, error, ticket);
    if (this.settled) return;
    if (this.extras.length === 0 || isFinal(error)) {
      this.retries().retry(error, link, true);
      return;
    }
    this.retries().failedWhileOthersRun(error, link);
    this.mainError = error;
  }

  attempt(link: WorkerLink): void {
    this.send(link, this.retries().attemptOptions(link));
  }

  giveUp(error: RpcError | FlotillaError): void {
    this.fail(this.isRunning() && error instanceof RpcError ? error.asMaybeExecuted() : error);
  }

  /** Also sends the call to another worker if all its attempts are at unresponsive workers. */
  rescue(): void {
    if (!this.expectsAnswer()) this.sendExtra('rescues');
  }

  /** Whether an attempt is running at a responsive worker. */
  private expectsAnswer(): boolean {
    return (this.mainRuns && this.link?.isSilent === false) || this.extras.some(({ isSilent }) => !isSilent);
  }

  private isRunning(): boolean {
    return this.mainRuns || this.extras.length > 0;
  }

  /** Starts an extra attempt, if the call may be executed twice and another worker is healthy. */
  private sendExtra(why: 'rescues' | 'hedges'): void {
    // Once all attempts have failed, `CallRetries` decides when and where the next one is sent.
    if (this.settled || this.env.closed || !this.isRunning()) return;
    const running = this.mainRuns ? [this.link as WorkerLink, ...this.extras] : this.extras;
    const other = this.retries().pickExtraWorker(running, why);
    if (other === undefined) return;
    const end = (): void => {
      other.removeCall(extra);
      this.extras = this.extras.filter((link) => link !== other);
    };
    const extra: Attempt & Settle = {
      linkIndex: -1,
      rescue: () => this.rescue(),
      resolve: (value) => {
        end();
        recordSuccess(this.env, other);
        this.succeed(value, other);
      },
      reject: (error) => {
        end();
        recordFailure(this.env, other, error);
        if (!this.settled) this.extraFailed(error, other);
      },
    };
    this.extras = [...this.extras, other];
    other.countStart();
    other.addCall(extra);
    other.channel.begin(this.method, this.input, this.retries().attemptOptions(other), extra);
  }

  private extraFailed(error: RpcError, link: WorkerLink): void {
    const { mainError } = this;
    this.retries().extraFailed(error, link);
    // The error may be specific to that worker (a missing method, for example), so wait for one that is merely slow.
    if (isFinal(error) && !this.expectsAnswer()) this.retries().retry(error, link, true);
    else if (!this.isRunning() && mainError !== undefined) {
      this.mainError = undefined;
      this.retries().retry(mainError, this.link, true);
    }
  }

  private send(link: WorkerLink, options: ClusterCallOptions | undefined): void {
    this.link = link;
    this.mainRuns = true;
    link.countStart();
    link.addCall(this);
    link.channel.begin(this.method, this.input, options, this);
  }

  private succeed(value: unknown, { channel }: WorkerLink): void {
    if (this.settled) return;
    this.settled = true;
    // Reuses the channel's receive timestamp. Reading the clock again would cost more than all the metrics.
    this.measured().succeeded(this.options?.priority ?? 'data', channel.heardMs - this.startedAtMs);
    this.hedge?.stop();
    this.settleWith(value);
  }

  private fail(error: unknown): void {
    this.settled = true;
    const durationMs = this.env.clock.nowMs() - this.startedAtMs;
    this.measured().failed(this.options?.priority ?? 'data', RpcError.from(error), durationMs);
    this.hedge?.stop();
    this.settleWith(rejectAtCaller(error));
  }

  private measured(): MethodCalls {
    const { env, method } = this;
    let calls = env.methods.get(method.name);
    if (calls === undefined) {
      calls = new MethodCalls(method.name);
      env.methods.set(method.name, calls);
    }
    return calls;
  }

  private retries(): CallRetries {
    const { env, method, options, filter, startedAtMs } = this;
    const timeoutMs = env.classTimeoutsMs[options?.priority ?? 'data'];
    this.lazyRetries ??= new CallRetries(env, method, options, filter, startedAtMs, timeoutMs, this);
    return this.lazyRetries;
  }
}

/** Whether a retry cannot help. `CLOSED` only means that the link to one worker was closed. */
function isFinal({ retryable, reason }: RpcError): boolean {
  return !retryable && reason !== 'CLOSED';
}

const NONE: readonly WorkerLink[] = [];

/**
 * The timer that starts the extra attempt of a hedged call ("The Tail at Scale", Dean and Barroso 2013), and the signal
 * that cancels the slower attempt once the call has its result.
 */
class Hedge {
  /** The caller's options, with a signal that also cancels the slower attempt. */
  readonly options: ClusterCallOptions;
  private readonly slower = new AbortController();
  private readonly linked: ReturnType<typeof linkSignals> | undefined;
  private readonly timer: Timer;

  constructor(clock: Clock, options: ClusterCallOptions, afterMs: number, onDue: () => void) {
    const { signal } = this.slower;
    this.linked = options.signal === undefined ? undefined : linkSignals(options.signal, signal);
    this.options = { ...options, signal: this.linked?.signal ?? signal };
    this.timer = clock.setTimer(afterMs, onDue);
  }

  /** Must be called when the call has ended. */
  stop(): void {
    this.timer.cancel();
    this.slower.abort();
    this.linked?.unlink();
  }
}

/** Records that the worker of `link` has answered a call with a result. Successes refill the retry budget. */
export function recordSuccess(env: CallEnvironment, link: WorkerLink): void {
  link.countAnswer();
  link.outlier.failures = 0;
  env.budget.deposit();
}

/**
 * Records that a call on `link` has failed. Errors that are the worker's fault count towards its ejection. A call that
 * was in the queue may have spent its time there, so its timeout is not held against the worker.
 */
export function recordFailure(env: CallEnvironment, link: WorkerLink, error: RpcError, ticket?: QueueTicket): void {
  const answered = isAnswer(error);
  if (answered) link.countAnswer();
  else link.countEnd();
  const isLate = error.reason === 'DEADLINE' && ticket?.isGranted === true;
  if (REASONS[error.reason].againstPeer && !isLate) env.links.countFailure(link);
  else if (answered) link.outlier.failures = 0;
  if (error.reason === 'DRAINING') link.refreshUsability();
}
