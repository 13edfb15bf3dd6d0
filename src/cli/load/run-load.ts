/** The load generator. Every kind of test, each step of a sweep and the `overload` benchmark run on it. */
import { setTimeout as delay } from 'node:timers/promises';
import { RpcError } from '../../base/index.js';
import { type LoadPhase, Schedule } from './schedule.js';

export interface LoadPlan {
  /** They follow each other without a pause, so each inherits the backlog of the previous one. */
  readonly phases: readonly LoadPhase[];
  /** Closed loop: the number of concurrent calls. Open loop: their maximum. */
  readonly concurrency: number;
  /** Whether a call that is due at that maximum ends as `unsent`. By default it waits for a slot until its phase ends. */
  readonly skipsWhenFull?: boolean;
  /**
   * For calls that have no timeout: how long after the last phase they are abandoned, or immediately if the signal is
   * aborted. By default, the run waits for all calls.
   */
  readonly graceMs?: number | undefined;
}

export interface LoadTarget {
  /** @param waitedMs the part of the call's latency that has passed before it is sent */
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

type RunningCall = { -readonly [Key in keyof RunCall]: RunCall[Key] };

class LoadRun {
  private readonly plan: LoadPlan;
  private readonly target: LoadTarget;
  private readonly originMs: number;
  private readonly running = new Set<RunningCall>();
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
      const endMs = await this.follow(schedule);
      const unsent = schedule.countOverdue(endMs);
      this.target.onPhaseEnd?.({ index, endMs, due: schedule.taken + unsent, unsent });
      startMs += phase.durationMs;
    }
    if (this.running.size > 0) await this.waitForCalls();
    return this.nowMs();
  }

  /** Sends the calls of a phase, and resolves to the time at which it has ended. */
  private async follow(schedule: Schedule): Promise<number> {
    const { clock, signal } = this.target;
    this.schedule = schedule;
    while (!signal.aborted) {
      const nowMs = this.nowMs();
      this.tick(schedule, nowMs);
      if (nowMs >= schedule.endMs || (schedule.isComplete && this.running.size === 0)) break;
      const waitMs = Math.ceil(schedule.nextEventMs - this.nowMs());
      await clock.sleep(Math.min(Math.max(waitMs, TICK_MS_MIN), TICK_MS_MAX), signal);
    }
    this.schedule = undefined;
    return Math.min(this.nowMs(), schedule.endMs);
  }

  private tick(schedule: Schedule, nowMs: number): void {
    const { concurrency, skipsWhenFull = false } = this.plan;
    this.handOverUntilMs = 0;
    while (skipsWhenFull || this.running.size < concurrency) {
      const dueMs = schedule.take(nowMs);
      if (dueMs === undefined) return;
      if (this.running.size < concurrency) this.send(dueMs, this.nowMs(), schedule);
      else this.target.onEnd({ dueMs, startMs: dueMs, endMs: nowMs, outcome: 'unsent', error: undefined });
    }
    // Without a limit, a script that does no I/O would block the event loop.
    this.handOverUntilMs = nowMs + HAND_OVER_MS_MAX;
  }

  private send(dueMs: number, nowMs: number, { isOpenLoop }: Schedule): void {
    // The resolution of timers must not be added to the latency of a fast service.
    const startMs = isOpenLoop && nowMs - dueMs > TIMER_JITTER_MS ? dueMs : nowMs;
    const call: RunningCall = { dueMs, startMs, endMs: startMs, outcome: 'successful', error: undefined };
    this.running.add(call);
    this.target.call(nowMs - startMs).then(
      () => this.succeed(call),
      (error: unknown) => this.fail(call, error),
    );
  }

  private succeed(call: RunningCall): void {
    this.end(call);
    const { schedule } = this;
    if (schedule === undefined || call.endMs >= this.handOverUntilMs || this.target.signal.aborted) return;
    const dueMs = schedule.take(call.endMs);
    if (dueMs !== undefined) this.send(dueMs, call.endMs, schedule);
  }

  private fail(call: RunningCall, error: unknown): void {
    call.outcome = outcomeOf(error);
    call.error = error;
    this.end(call);
  }

  private end(call: RunningCall): void {
    // An abandoned call has been reported already.
    if (!this.running.delete(call)) return;
    call.endMs = this.nowMs();
    this.target.onEnd(call);
    if (this.running.size === 0) this.onIdle?.();
  }

  private async waitForCalls(): Promise<void> {
    const { graceMs } = this.plan;
    const { clock, signal } = this.target;
    const idle = new Promise<void>((resolve) => {
      this.onIdle = resolve;
    });
    await (graceMs === undefined ? idle : Promise.race([idle, clock.sleep(graceMs, signal)]));
    const error = signal.aborted
      ? RpcError.of('CANCELLED_BY_CALLER', 'the test was interrupted')
      : RpcError.of(
          'DEADLINE',
          `still running ${graceMs} ms after the end of the load; raise --timeout to wait longer`,
        );
    for (const call of this.running) this.fail(call, error);
  }

  private nowMs(): number {
    return this.target.clock.nowMs() - this.originMs;
  }
}

function outcomeOf(error: unknown): CallOutcome {
  const { code, reason } = RpcError.from(error);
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
  sleep: (durationMs, signal) =>
    delay(durationMs, undefined, signal === undefined ? {} : { signal }).then(
      () => undefined,
      () => undefined,
    ),
};

/** How late a timer of an idle process can be. */
export const TIMER_JITTER_MS = 2;
const TICK_MS_MIN = 1;
/** Also the pause of a closed loop's caller whose calls fail immediately. */
const TICK_MS_MAX = 10;
const HAND_OVER_MS_MAX = 250;
