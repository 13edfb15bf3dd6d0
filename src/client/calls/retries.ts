import { Attempts, FlotillaError, REASONS, RpcError } from '../../base/index.js';
import { nearest } from '../../config/index.js';
import type { ClusterCallOptions, MethodRef } from '../../rpc/index.js';
import { filterAdvice } from '../balancing/filter-advice.js';
import type { Route } from '../balancing/router.js';
import type { WorkerLink } from '../workers/link.js';
import type { CallEnvironment } from './environment.js';
import { noOwner, type OwnedMethod, OwnerSearch } from './owner-search.js';
import { lacksSlot, QueueTicket } from './queue/queue-ticket.js';

/**
 * Executes the decisions of {@link CallRetries}. Every `begin` and `retry` leads to exactly one of the two callbacks.
 */
export interface AttemptHandler {
  /** Sends the call to the worker of `link`. */
  attempt(link: WorkerLink): void;
  /** Ends the call with `error`. */
  giveUp(error: RpcError | FlotillaError): void;
}

/**
 * Decides whether, where and when a failed call is retried. It is created lazily, after a failure or when no worker
 * could be picked immediately. Calls to one fixed node are retried by `RetriedCall` in
 * `src/rpc/channel/retried-call.ts`.
 */
export class CallRetries {
  /** Exists once the call has been in the queue. */
  ticket: QueueTicket | undefined = undefined;
  private readonly env: CallEnvironment;
  private readonly method: MethodRef;
  private readonly options: ClusterCallOptions | undefined;
  private readonly filter: string | undefined;
  private readonly startedAtMs: number;
  private readonly deadlineMs: number;
  private readonly handler: AttemptHandler;
  /** Whether the call started before the client began draining. Such a call may continue. */
  private begun = false;
  /** Whether a worker has rejected the call as 0-RTT data. Later attempts wait for the handshake. */
  private waitsForHandshake = false;
  private readonly attempts: Attempts;
  /** Until then, no worker of `failedAt` gets an extra attempt. */
  private sparedUntilMs = 0;
  /** The workers where the call has failed. The list is cleared when every worker is allowed again. */
  private failedAt: WorkerLink[] | undefined = undefined;
  /** The processes of workers that were lost while they may have been running the call. */
  private lostAt: readonly string[] = [];
  /** The errors recorded by {@link failedWhileOthersRun}. One may be reported again as the last attempt's error. */
  private recorded: readonly RpcError[] = [];
  /** Exists for a call to an actor. */
  private search: OwnerSearch | undefined = undefined;

  constructor(
    env: CallEnvironment,
    method: MethodRef,
    options: ClusterCallOptions | undefined,
    filter: string | undefined,
    startedAtMs: number,
    defaultTimeoutMs: number,
    handler: AttemptHandler,
  ) {
    this.env = env;
    this.method = method;
    this.options = options;
    this.filter = filter;
    this.handler = handler;
    this.startedAtMs = startedAtMs;
    const timeoutMs = options?.timeoutMs ?? defaultTimeoutMs;
    const ownDeadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : startedAtMs + timeoutMs;
    this.deadlineMs = Math.min(ownDeadlineMs, options?.context?.deadline ?? Number.POSITIVE_INFINITY);
    this.attempts = new Attempts(env, this.deadlineMs);
    if ((method.definition as OwnedMethod).shardOf !== undefined) this.searchOwner();
  }

  /** Picks a worker for the call, or queues it for a slot or a worker. */
  begin(): void {
    const { env, options, handler } = this;
    if (env.closed || (env.draining && !this.begun)) {
      this.giveUp(RpcError.of('CLOSED', 'the client was closed'));
      return;
    }
    this.begun = true;
    let route: Route<WorkerLink>;
    try {
      route = env.router.route(this.method.name, this.filter);
    } catch (error) {
      handler.giveUp(error instanceof FlotillaError ? error : RpcError.from(error));
      return;
    }
    if (route.links.length === 0) this.reportIfUnserved();
    if (this.search !== undefined) {
      this.beginAtOwner(this.search, route);
      return;
    }
    if (this.needsSlot(route)) {
      this.queued().wait(true, this.failedAt);
      return;
    }
    const waits = options?.waitForReady === true;
    const isBehindOthers = waits && env.queue.hasWaiting(this.method.name);
    const link = isBehindOthers ? undefined : env.router.pick(route, options, this.failedAt);
    if (link !== undefined && !(waits && link.channel.state === 'unavailable')) handler.attempt(link);
    else if (waits) this.queued().wait(false, undefined);
    else if (!this.attempts.hasRetried) this.giveUp(noWorker(route, env.router.known));
    else this.retry(noWorker(route, env.router.known), undefined, true);
  }

  private searchOwner(): OwnerSearch {
    this.search ??= new OwnerSearch(this.env, this.method.definition, this.options, this.deadlineMs);
    return this.search;
  }

  private beginAtOwner(search: OwnerSearch, route: Route<WorkerLink>): void {
    const link = search.pick(route);
    if (link !== undefined) {
      this.handler.attempt(link);
      return;
    }
    const error = noWorker(route, this.env.router.known);
    const waits = search.wasServed || route.links.length > 0 || this.options?.waitForReady === true;
    if (waits) this.retryAtOwner(search, error, false);
    else this.giveUp(error);
  }

  private retryAtOwner(search: OwnerSearch, error: RpcError, isReplaySafe: boolean): void {
    const pauseMs = search.mayRetry(error, isReplaySafe) ? search.pauseMs(error) : undefined;
    if (pauseMs === undefined) this.giveUp(noOwner(error));
    else if (pauseMs === 0) this.begin();
    else this.wait(pauseMs);
  }

  /** An input stream cannot be resent after a rejection, so with `waitForReady` it acquires its slot first. */
  private needsSlot(route: Route<WorkerLink>): boolean {
    const { kind, concurrency } = this.method.definition;
    if (route.isLimited || concurrency !== undefined || this.ticket?.needsSlot === true) return true;
    return this.options?.waitForReady === true && (kind === 'clientStream' || kind === 'bidiStream');
  }

  private queued(): QueueTicket {
    const { env, method, options, filter, startedAtMs, deadlineMs, handler } = this;
    this.ticket ??= new QueueTicket(
      env,
      { method, options, filter, startedAtMs, deadlineMs },
      { attempt: (link) => handler.attempt(link), giveUp: (error) => this.giveUp(error) },
    );
    return this.ticket;
  }

  /** Whether the call waits for capacity instead of failing. */
  private waitsForCapacity(): boolean {
    return this.options?.waitForReady === true || this.ticket?.needsSlot === true;
  }

  private reportIfUnserved(): void {
    const { env, method } = this;
    if (env.router.advertised(method.name) === undefined) env.reporter.missed(method.name);
  }

  /**
   * Retries or fails the call after a failed attempt.
   *
   * @param link where the attempt was made; `undefined` when no worker could be picked
   * @param inputReusable false when the call's input cannot be sent a second time
   */
  retry(failure: RpcError, link: WorkerLink | undefined, inputReusable: boolean): void {
    const { env } = this;
    this.begun = true;
    if (failure.reason === 'EARLY_DATA_REFUSED' && link !== undefined && inputReusable && !this.waitsForHandshake) {
      // This client considers the method idempotent and the worker does not. Resend the call after the handshake.
      this.waitsForHandshake = true;
      this.handler.attempt(link);
      return;
    }
    if (failure.reason === 'ACTOR_MOVED' && inputReusable) {
      this.retryAtOwner(this.searchOwner(), failure, false);
      return;
    }
    const isAtCapacity = failure.reason === 'OVERLOADED' && !failure.maybeExecuted && this.search === undefined;
    if (isAtCapacity && link !== undefined && inputReusable && (this.waitsForCapacity() || lacksSlot(failure))) {
      // Waiting uses neither an attempt nor the budget.
      this.queued().waitAgain(failure, link);
      return;
    }
    const error = env.closed || link === undefined ? failure : connectionLost(failure, link.record.id);
    if (!this.recorded.includes(failure)) this.record(error, link);
    const isReplaySafe = inputReusable && this.isIdempotent();
    if (isReplaySafe && error.reason === 'CONNECTION_LOST' && !this.mayRiskAnother([])) {
      const why = `${this.lostAt.length} workers were lost while they ran this call, so it is not retried`;
      this.giveUp(error.copy({ retryable: false }, `${error.message}; ${why}`));
      return;
    }
    if (this.search !== undefined && inputReusable) {
      this.retryAtOwner(this.search, error, isReplaySafe);
      return;
    }
    this.retryElsewhere(error, isReplaySafe, inputReusable);
  }

  private retryElsewhere(error: RpcError, isReplaySafe: boolean, inputReusable: boolean): void {
    const { env } = this;
    // A call that waits for capacity has no limit on attempts that put no load on a worker.
    const free = this.waitsForCapacity() ? 'unlimited' : 'free';
    const verdict = inputReusable
      ? this.attempts.retry(error, isReplaySafe, causedNoLoad(error) ? free : 'token')
      : 'no';
    if (verdict === 'overBudget') env.counters.retriesDenied += 1;
    if (verdict !== 'yes') {
      this.giveUp(error);
      return;
    }
    env.counters.retries += 1;
    this.attemptAgain(error);
  }

  /** An attempt has failed while others are running, so nothing is decided yet. */
  failedWhileOthersRun(failure: RpcError, link: WorkerLink): void {
    const { clock, random } = this.env;
    const error = connectionLost(failure, link.record.id);
    this.record(error, link);
    this.recorded = [...this.recorded, failure];
    const nowMs = clock.nowMs();
    const pauseMs = this.attempts.pauseMs(error, nowMs, random.float()) ?? Number.POSITIVE_INFINITY;
    this.sparedUntilMs = Math.max(this.sparedUntilMs, nowMs + pauseMs);
  }

  private record(error: RpcError, link: WorkerLink | undefined): void {
    this.attempts.failed(error, link?.record.id);
    if (link === undefined) return;
    this.failedAt = [...(this.failedAt ?? []), link];
    const process = processOf(link);
    const isLost = error.reason === 'CONNECTION_LOST' && error.maybeExecuted;
    if (isLost && !this.lostAt.includes(process)) this.lostAt = [...this.lostAt, process];
  }

  /**
   * Whether one more worker may get the call. The call itself may be crashing or hanging its workers, so it may take
   * down at most half of those that serve it. Two are always allowed, or no call could fail over from a worker that
   * died for another reason.
   *
   * @param running the workers that are running the call
   */
  private mayRiskAnother(running: readonly WorkerLink[]): boolean {
    const atRisk = new Set([...this.lostAt, ...running.map(processOf)]).size;
    return atRisk < 2 || 2 * (atRisk + 1) <= this.env.router.route(this.method.name, this.filter).links.length;
  }

  /** An extra attempt has failed. */
  extraFailed(error: RpcError, link: WorkerLink): void {
    if (causedNoLoad(error) || lacksSlot(error)) this.attempts.countExtra(-1);
    this.failedWhileOthersRun(error, link);
  }

  /**
   * Picks a worker for an extra attempt, because the current ones are unresponsive or slow. Returns `undefined` if the
   * call is not idempotent or has no attempts left, no other worker is healthy, other calls are waiting for a slot, or
   * the retry budget is exhausted.
   *
   * @param running the workers of the running attempts
   */
  pickExtraWorker(running: readonly WorkerLink[], why: 'rescues' | 'hedges'): WorkerLink | undefined {
    const { env, options, failedAt } = this;
    // Only the owner can serve an actor.
    if (this.search !== undefined) return undefined;
    if (!this.isIdempotent() || !this.attempts.hasLeft || env.budget.tokens < 1) return undefined;
    // A worker that is busy with this method may be computing the answer.
    if (why === 'rescues' && running.some(({ busyWith }) => busyWith?.includes(this.method.name))) return undefined;
    if (!this.mayRiskAnother(running) || (this.ticket?.isGranted && env.queue.hasWaiting(this.method.name)))
      return undefined;
    const nowMs = env.clock.nowMs();
    const route = env.router.route(this.method.name, this.filter);
    let extra = env.router.pickAlive(route, options, [...running, ...(failedAt ?? [])], nowMs);
    if (failedAt !== undefined && nowMs >= this.sparedUntilMs)
      extra ??= env.router.pickAlive(route, options, running, nowMs);
    if (extra === undefined || !env.budget.withdraw()) return undefined;
    this.attempts.countExtra(1);
    env.counters[why] += 1;
    return extra;
  }

  /** Returns the caller's options for an attempt that is made now, with the time that the call has left. */
  attemptOptions(link: WorkerLink): ClusterCallOptions {
    const leftMs = this.deadlineMs - this.env.clock.nowMs();
    // A timeout of 0 would mean no deadline, so a call without time left gets the smallest positive number.
    const timeoutMs = leftMs === Number.POSITIVE_INFINITY ? 0 : Math.max(leftMs, Number.EPSILON);
    // The channel must not wait for its one worker: this class waits, for any worker.
    const headers = this.ticket === undefined ? this.options?.headers : this.ticket.headersFor(link);
    const own = { waitForReady: false, timeoutMs, headers };
    const options = this.options === undefined ? own : Object.assign({}, this.options, own);
    return this.waitsForHandshake ? { ...options, idempotent: false } : options;
  }

  /**
   * Tries another worker immediately. If none is left, or they are overloaded, tries them all again after a backoff.
   */
  private attemptAgain(error: RpcError): void {
    const { env } = this;
    if (error.reason !== 'OVERLOADED' && error.reason !== 'NO_WORKER' && env.clock.nowMs() < this.deadlineMs) {
      const route = env.router.route(this.method.name, this.filter);
      const link = env.router.pick(route, this.options, this.failedAt);
      if (link !== undefined) {
        if (this.needsSlot(route)) this.queued().wait(true, this.failedAt);
        else this.handler.attempt(link);
        return;
      }
    }
    this.failedAt = undefined;
    const pauseMs = this.attempts.pauseMs(error, env.clock.nowMs(), env.random.float());
    if (pauseMs === undefined) this.giveUp(error);
    else this.wait(pauseMs);
  }

  private wait(pauseMs: number): void {
    const { options, deadlineMs } = this;
    const signals = [options?.signal, options?.context?.signal];
    this.env.waiting.wait({ pauseMs, deadlineMs, signals }, (error) => {
      if (error === undefined) this.begin();
      else this.giveUp(error);
    });
  }

  private isIdempotent(): boolean {
    return this.options?.idempotent ?? this.method.definition.idempotent ?? false;
  }

  private giveUp(error: RpcError): void {
    this.handler.giveUp(this.attempts.outcome(error));
  }
}

/**
 * Whether the failed attempt put no load on a worker, so that the retry needs no budget: the call was not sent, or a
 * draining worker rejected it. An overloaded worker also rejects calls, but needs the budget's protection.
 */
export function causedNoLoad({ reason }: RpcError): boolean {
  return REASONS[reason].arrived === 'no' || reason === 'DRAINING';
}

function processOf({ record }: WorkerLink): string {
  return `${record.id}/${record.instance}`;
}

/** Returns `CONNECTION_LOST` for a call whose channel was closed while the client is still open. */
function connectionLost(error: RpcError, worker: string): RpcError {
  if (error.reason !== 'CLOSED') return error;
  return RpcError.of('CONNECTION_LOST', `the connection to worker ${worker} was closed`, { cause: error });
}

/**
 * Returns the error of a call for which no worker could be picked. It distinguishes a wrong name (`METHOD_UNKNOWN`)
 * from workers that are missing or do not accept calls (`NO_WORKER`), and suggests a name that workers serve.
 *
 * @param all every worker that the client knows
 */
export function noWorker(route: Route, all: readonly WorkerLink[]): RpcError {
  const { method, filterText, links } = route;
  const which = `serves ${method}${filterText === undefined ? '' : ` and matches ${JSON.stringify(filterText)}`}`;
  if (links.length > 0) {
    return RpcError.of('NO_WORKER', `no worker that ${which} accepts calls at the moment (${links.length} known)`);
  }
  const names = servedNames(all);
  if (names.has(method)) {
    const serving = all.filter(({ record }) => record.methods.some(({ name }) => name === method));
    const advice = filterAdvice(
      filterText ?? '',
      serving.map(({ record }) => record.tags),
    );
    return RpcError.of('NO_WORKER', `no worker ${which}${advice}`);
  }
  const similar = nearest(method, [...names]);
  const hint = similar === undefined ? '' : `; did you mean ${similar}?`;
  const service = method.slice(0, method.lastIndexOf('.') + 1);
  const isServiceThere = [...names].some((name) => name.startsWith(service) && !name.includes('.', service.length));
  return RpcError.of(isServiceThere ? 'METHOD_UNKNOWN' : 'NO_WORKER', `no worker serves ${method}${hint}`);
}

/** The names of all methods that workers serve. Cached per worker list, because many calls may fail. */
function servedNames(all: readonly WorkerLink[]): ReadonlySet<string> {
  let names = namesOf.get(all);
  if (names === undefined) {
    names = new Set(all.flatMap(({ record }) => record.methods.map(({ name }) => name)));
    namesOf.set(all, names);
  }
  return names;
}

const namesOf = new WeakMap<readonly WorkerLink[], ReadonlySet<string>>();
