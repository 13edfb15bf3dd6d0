/** Makes one call per target concurrently, within one time budget. */
import { abortError, adoptError, eitherSignal, operationError, type RpcError, type Timer } from '../../base/index.js';
import { CALL_OPTIONS, type ClusterCallOptions } from '../../rpc/index.js';
import { timeoutUntil } from './deadline.js';
import type { CallEnvironment } from './environment.js';

/** How the call of one target has ended. */
export type Outcome<T> = { readonly ok: true; readonly value: T } | { readonly ok: false; readonly error: RpcError };

/**
 * Concurrent calls of many targets, with one entry per target. `await` gives all entries, in the order of the targets. `for await`
 * gives them as they arrive, and leaving the loop cancels the remaining calls.
 *
 * `timeoutMs` is the time budget: a target that has not answered by then gets a `DEADLINE` error. In a handler, the budget ends
 * shortly before the handler's deadline, so that it can still reply with a partial answer.
 */
export interface Scatter<Entry> extends Promise<Entry[]>, AsyncIterable<Entry> {}

/** The running calls of a {@link Scatter}. It is not thenable, so a promise can resolve to it. */
export interface Gathering<Entry> extends AsyncIterable<Entry> {
  entries(): Promise<Entry[]>;
}

/** Calls one target with the given options. */
export type TargetCall<Target, T> = (target: Target, options: ClusterCallOptions) => Promise<T>;

/** What the time budget depends on, besides the options. */
export interface ScatterScope extends Pick<CallEnvironment, 'clock' | 'classTimeoutsMs'> {
  /** The deadline of the handler whose client makes the calls. */
  readonly handlerDeadlineMs?: number | undefined;
}

/** Calls `begin` immediately. If it fails, the scatter fails as a whole, when it is awaited or read. */
export function scatterOf<Entry>(begin: () => Gathering<Entry> | Promise<Gathering<Entry>>): Scatter<Entry> {
  const begun = Promise.try(begin);
  const entries = begun.then((gathering) => gathering.entries());
  // A program that iterates gets the error from its loop.
  entries.catch(() => undefined);
  return Object.assign(entries, {
    async *[Symbol.asyncIterator](): AsyncGenerator<Entry> {
      yield* await begun;
    },
  });
}

/** Starts the calls when it is created. */
export class TargetCalls<Target extends object, T> implements Gathering<Target & Outcome<T>> {
  private readonly targets: readonly Target[];
  /** By the index of the target, in the order of arrival. */
  private readonly arrived = new Map<number, Target & Outcome<T>>();
  private readonly complete = Promise.withResolvers<void>();
  private readonly stopped = new AbortController();
  /** Resolved at the next arrival. Set while a reader waits. */
  private arrival: PromiseWithResolvers<void> | undefined;
  private readonly timer: Timer | undefined;

  /** @throws RpcError `INPUT_INVALID` (options) */
  constructor(
    scope: ScatterScope,
    targets: readonly Target[],
    given: ClusterCallOptions | undefined,
    call: TargetCall<Target, T>,
  ) {
    const checked = CALL_OPTIONS.read(given);
    const timeoutMs = budgetMs(scope, checked);
    const options = { ...checked, timeoutMs, ownerSignal: eitherSignal(checked.ownerSignal, this.stopped.signal) };
    this.targets = [...targets];
    for (const [index, target] of this.targets.entries()) {
      Promise.try(call, target, options).then(
        (value) => this.record(index, { ok: true, value }),
        (error: unknown) => this.record(index, { ok: false, error: adoptError(error) }),
      );
    }
    if (targets.length === 0) this.complete.resolve();
    else if (timeoutMs !== undefined && timeoutMs !== 0 && timeoutMs !== Number.POSITIVE_INFINITY) {
      this.timer = scope.clock.setTimer(Math.max(0, timeoutMs) + GRACE_MS, () =>
        this.stop(operationError('DEADLINE', 'the call had no answer within the time budget')),
      );
    }
  }

  async entries(): Promise<(Target & Outcome<T>)[]> {
    await this.complete.promise;
    return this.targets.map((_, index) => this.arrived.get(index) as Target & Outcome<T>);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Target & Outcome<T>> {
    // The iterator of a map also visits later additions, unless it has reached the end before.
    const unread = this.arrived.values();
    try {
      for (let readCount = 0; readCount < this.targets.length; readCount++) {
        if (readCount === this.arrived.size) {
          this.arrival ??= Promise.withResolvers();
          await this.arrival.promise;
        }
        yield unread.next().value as Target & Outcome<T>;
      }
    } finally {
      this.stop();
    }
  }

  private record(index: number, outcome: Outcome<T>): void {
    if (this.arrived.has(index)) return;
    this.arrived.set(index, { ...(this.targets[index] as Target), ...outcome });
    this.arrival?.resolve();
    this.arrival = undefined;
    if (this.arrived.size < this.targets.length) return;
    this.timer?.cancel();
    this.complete.resolve();
  }

  /** Cancels the remaining calls. Their entries do not wait for them, because an interceptor may never return. */
  private stop(reason?: RpcError): void {
    if (this.arrived.size === this.targets.length) return;
    this.stopped.abort(reason);
    const error = adoptError(abortError(this.stopped.signal, true));
    for (const index of this.targets.keys()) this.record(index, { ok: false, error });
  }
}

/** The option `timeoutMs` of the calls. It differs from the caller's only if a handler's deadline is near. */
function budgetMs(scope: ScatterScope, { timeoutMs, context, priority }: ClusterCallOptions): number | undefined {
  const deadlineMs = context === undefined ? scope.handlerDeadlineMs : context.deadline;
  if (deadlineMs === undefined) return timeoutMs;
  const nowMs = scope.clock.nowMs();
  const marginMs = Math.min(MARGIN_MS_MAX, MARGIN_SHARE * (deadlineMs - nowMs));
  const leftMs = timeoutUntil(deadlineMs - marginMs, nowMs);
  const ownMs = timeoutMs ?? scope.classTimeoutsMs[priority ?? 'data'];
  return ownMs === 0 || leftMs < ownMs ? leftMs : timeoutMs;
}

/** The share of a handler's remaining time that is kept for merging the entries and sending the reply. */
const MARGIN_SHARE = 0.2;
const MARGIN_MS_MAX = 500;
/** Lets the calls time out first, because their errors name what they waited for, and whether they may have been executed. */
const GRACE_MS = 2;
