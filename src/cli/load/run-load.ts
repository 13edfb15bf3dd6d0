/** The load generator. Every kind of test, each step of a sweep and the `overload` benchmark run on it. */
import { performance } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { RpcError } from '../../base/index.js';
import { withoutInputConsumed } from '../../rpc/index.js';
import { type LoadPhase, Schedule } from './schedule.js';

export interface LoadPlan {
  /** They follow each other without a pause, so each inherits the backlog of the previous one. */
  readonly phases: readonly LoadPhase[];
  /** Closed loop: the number of concurrent calls. Open loop: their maximum. */
  readonly concurrency: number;
  /** Whether a call that is due at that maximum ends as `unsent`. By default it waits for a slot until its phase ends. */
  readonly skipsWhenFull?: boolean;
  /**
   * For calls that have no timeout: how long after the end of the load they are abandoned, or immediately if the signal is
   * aborted. A phase without a duration abandons them once it has started no call for this long. By default, the run waits for all calls.
   */
  readonly graceMs?: number | undefined;
}

export interface LoadTarget {
  /**
   * Must not throw synchronously.
   *
   * @param waitedMs the part of the call's latency that has passed before it is sent
   */
  readonly call: (waitedMs: number) => Promise<unknown>;
  readonly clock: LoadClock;
  /** Ends the load early when it is aborted. */
  readonly signal: AbortSignal;
  readonly onEnd: (call: RunCall) => void;
  readonly onPhaseEnd?: (phase: EndedPhase) => void;
}

export type CallOutcome = 'successful' | 'shed' | 'timedOut' | 'failed' | 'unsent';

/** Times count from the start of the first phase. */
export interface EndedCall {
  readonly dueMs: number;
  readonly endMs: number;
  readonly outcome: CallOutcome;
}

export interface RunCall extends EndedCall {
  /**
   * When its latency begins. For a call that was sent late, this is when it was due, so a stall counts for every call
   * that it has delayed. That avoids coordinated omission.
   */
  readonly startMs: number;
  readonly error: unknown;
}

export interface EndedPhase {
  readonly index: number;
  readonly endMs: number;
  /** The number of calls that have become due. */
  readonly due: number;
  /** Those of them that were still waiting for a slot. */
  readonly unsent: number;
}

/** Generates the load. Resolves to the elapsed milliseconds when the last call has ended. */
export async function runLoad(plan: LoadPlan, target: LoadTarget): Promise<number> {
  return await new LoadRun(plan, target).run();
}

class LoadRun {
  private readonly plan: LoadPlan;
  private readonly target: LoadTarget;
  private readonly originMs: number;
  private inFlight = 0;
  /** Functions that fail the calls in flight, if the plan has a grace period. */
  private readonly abandonable = new Set<(error: unknown) => void>();
  private schedule: Schedule | undefined;
  /** Until then, a call that succeeds passes its slot to the next due call. Otherwise the slot is free until the next tick. */
  private handOverUntilMs = 0;
  private onIdle: (() => void) | undefined;

  constructor(plan: LoadPlan, target: LoadTarget) {
    this.plan = plan;
    this.target = target;
    this.originMs = target.clock.nowMs();
  }

  async run(): Promise<number> {
    let startMs = 0;
    for (const [index, phase] of this.plan.phases.entries()) {
      const schedule = new Schedule(startMs, phase);
      const endMs = await this.follow(schedule, index === this.plan.phases.length - 1 ? HICCUP_MS : 0);
      const unsent = schedule.countOverdue(endMs);
      this.target.onPhaseEnd?.({ index, endMs, due: schedule.taken + unsent, unsent });
      startMs += phase.durationMs;
    }
    if (this.inFlight > 0) await this.waitForCalls();
    return this.nowMs();
  }

  /**
   * Sends the calls of a phase, and resolves to the time at which it has ended.
   *
   * @param catchUpMs for how long after its duration calls that are overdue may still get a slot
   */
  private async follow(schedule: Schedule, catchUpMs: number): Promise<number> {
    const { clock, signal } = this.target;
    const { graceMs = Number.POSITIVE_INFINITY } = this.plan;
    this.schedule = schedule;
    let behindSinceMs: number | undefined;
    while (!signal.aborted) {
      const nowMs = this.nowMs();
      this.tick(schedule, nowMs);
      if (schedule.isComplete && this.inFlight === 0) break;
      if (nowMs >= schedule.endMs) {
        if (schedule.countOverdue(nowMs) === 0 || nowMs >= (behindSinceMs ?? nowMs) + catchUpMs) break;
        behindSinceMs ??= nowMs;
      }
      // Without a duration, nothing else would end calls that hang.
      const isStuck = !Number.isFinite(schedule.endMs) && nowMs >= schedule.lastTakenMs + graceMs;
      if (isStuck) this.abandon('the latest iteration began');
      const waitMs = Math.ceil(schedule.nextEventMs - this.nowMs());
      await clock.sleep(Math.min(Math.max(waitMs, TICK_MS_MIN), TICK_MS_MAX), signal);
    }
    this.schedule = undefined;
    return behindSinceMs === undefined ? Math.min(this.nowMs(), schedule.endMs) : this.nowMs();
  }

  private tick(schedule: Schedule, nowMs: number): void {
    const { concurrency, skipsWhenFull = false } = this.plan;
    this.handOverUntilMs = 0;
    while (skipsWhenFull || this.inFlight < concurrency) {
      const dueMs = schedule.take(nowMs);
      if (dueMs === undefined) return;
      if (this.inFlight < concurrency) void this.occupySlot(dueMs, schedule);
      else this.target.onEnd({ dueMs, startMs: dueMs, endMs: nowMs, outcome: 'unsent', error: undefined });
    }
    // Without a limit, a script that does no I/O would block the event loop.
    this.handOverUntilMs = nowMs + HAND_OVER_MS_MAX;
  }

  /** Sends a call, and then further due calls while they succeed. */
  private async occupySlot(firstDueMs: number, { isOpenLoop }: Schedule): Promise<void> {
    const { call, onEnd } = this.target;
    let nowMs = this.nowMs();
    this.inFlight += 1;
    for (let dueMs: number | undefined = firstDueMs; dueMs !== undefined; dueMs = this.takeNext(nowMs)) {
      // The resolution of timers must not be added to the latency of a fast service.
      const startMs = isOpenLoop && nowMs - dueMs > TIMER_JITTER_MS ? dueMs : nowMs;
      try {
        const reply = call(nowMs - startMs);
        await (this.plan.graceMs === undefined ? reply : this.makeAbandonable(reply));
      } catch (error) {
        onEnd({
          dueMs,
          startMs,
          endMs: this.nowMs(),
          outcome: outcomeOf(RpcError.from(withoutInputConsumed(error))),
          error,
        });
        break;
      }
      nowMs = this.nowMs();
      onEnd({ dueMs, startMs, endMs: nowMs, outcome: 'successful', error: undefined });
    }
    this.inFlight -= 1;
    if (this.inFlight === 0) this.onIdle?.();
  }

  private takeNext(nowMs: number): number | undefined {
    return nowMs < this.handOverUntilMs && !this.target.signal.aborted ? this.schedule?.take(nowMs) : undefined;
  }

  private makeAbandonable(reply: Promise<unknown>): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.abandonable.add(reject);
      void reply.then(resolve, reject).then(() => this.abandonable.delete(reject));
    });
  }

  private async waitForCalls(): Promise<void> {
    const { graceMs } = this.plan;
    const { clock, signal } = this.target;
    const idle = new Promise<void>((resolve) => {
      this.onIdle = resolve;
    });
    if (graceMs !== undefined) {
      await Promise.race([idle, clock.sleep(graceMs, signal)]);
      this.abandon('the end of the load');
    }
    await idle;
  }

  private abandon(since: string): void {
    const message = `still running ${this.plan.graceMs} ms after ${since}; raise --timeout to wait longer`;
    const error = this.target.signal.aborted
      ? RpcError.of('CANCELLED_BY_CALLER', 'the test was interrupted')
      : RpcError.of('DEADLINE', message);
    for (const fail of this.abandonable) fail(error);
  }

  private nowMs(): number {
    return this.target.clock.nowMs() - this.originMs;
  }
}

export function outcomeOf({ code, reason }: { readonly code: string; readonly reason: string }): CallOutcome {
  if (reason === 'OVERLOADED') return 'shed';
  return code === 'DEADLINE_EXCEEDED' ? 'timedOut' : 'failed';
}

/** The source of time for a load test; unit tests replace it. */
export interface LoadClock {
  nowMs(): number;
  /** Resolves after at least `durationMs`, or as soon as `signal` is aborted. */
  sleep(durationMs: number, signal?: AbortSignal): Promise<void>;
}

export const systemLoadClock: LoadClock = {
  nowMs: () => performance.now(),
  sleep: (durationMs, signal) => delay(durationMs, undefined, { signal }).catch(() => undefined),
};

/** How late a timer of an idle process can be. */
export const TIMER_JITTER_MS = 2;
/** How long a healthy process can be paused on a busy machine. */
export const HICCUP_MS = 1_000;
const TICK_MS_MIN = 1;
/** Also the pause of a closed loop's caller whose calls fail immediately. */
const TICK_MS_MAX = 10;
const HAND_OVER_MS_MAX = 250;
