import type { Clock, SchedulerTimes, Timer } from '../../../src/base/index.js';
import type { SimulatedClock } from '../../../src/testing/index.js';
import type { EndpointProcess } from '../../../src/transport/memory/endpoint.js';
import type { CpuQuota } from './cpu-quota.js';
import { WAKE_UP_MS } from './prices.js';

/**
 * A simulated process whose work takes CPU time from a quota. A callback runs when its price has been paid, and timers
 * and input wait meanwhile. As in Node.js, an event-loop iteration runs the due timers, a batch of input, and then the
 * deferred callbacks. Only an idle process pays for waking up, so a busy one is more efficient.
 */
export class MeteredProcess implements EndpointProcess {
  /** The CPU time that it has used. */
  cpuMs = 0;
  private readonly clock: SimulatedClock;
  private readonly quota: CpuQuota;
  private readonly timers: Task[] = [];
  private readonly input: Task[] = [];
  private readonly deferred: Task[] = [];
  private readonly continuations: Task[] = [];
  private tasks: Iterator<Task, undefined> | undefined;
  /** CPU time that is paid before the next callback. */
  private owedMs = 0;
  private times: SchedulerTimes = { runMs: 0, waitMs: 0 };
  private state: 'running' | 'paused' | 'killed' = 'running';
  private interrupted: Task | undefined;

  constructor(clock: SimulatedClock, quota: CpuQuota) {
    this.clock = clock;
    this.quota = quota;
  }

  nowMs(): number {
    return this.clock.nowMs();
  }

  wallMs(): number {
    return this.clock.wallMs();
  }

  schedulerTimes(): SchedulerTimes {
    return this.times;
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const task: Task = { cpuMs: 0, run: fire };
    const timer = this.clock.setTimer(delayMs, () => this.enqueue(this.timers, task));
    return {
      cancel: () => {
        task.run = undefined;
        timer.cancel();
      },
    };
  }

  defer(run: () => void, cpuMs = 0): void {
    this.enqueue(this.deferred, { cpuMs, run });
  }

  receive(run: () => void, cpuMs = 0): void {
    this.enqueue(this.input, { cpuMs, run });
  }

  /** Charges for work that the current callback has done. */
  charge(cpuMs: number): void {
    this.owedMs += cpuMs;
  }

  /** Continues the current callback with `run` after `cpuMs` of work. Nothing else runs in between. */
  compute(cpuMs: number, run: () => void): void {
    this.continuations.push({ cpuMs, run });
  }

  /** For code that measures its own time slice: this clock includes the work that was passed to {@link compute}. */
  readonly sliceClock: Clock = {
    nowMs: () => this.continuations.reduce((atMs, { cpuMs }) => atMs + cpuMs, this.nowMs()),
    wallMs: () => this.wallMs(),
    setTimer: (delayMs, fire) => this.setTimer(delayMs, fire),
    defer: (run) => this.defer(run),
  };

  /** Like SIGSTOP. Input waits in the socket buffers. */
  pause(): void {
    if (this.state === 'running') this.state = 'paused';
  }

  resume(): void {
    if (this.state !== 'paused') return;
    const { interrupted } = this;
    this.state = 'running';
    this.interrupted = undefined;
    if (interrupted !== undefined) this.execute(interrupted);
  }

  kill(): void {
    this.state = 'killed';
  }

  private enqueue(queue: Task[], task: Task): void {
    if (this.state === 'killed') return;
    queue.push(task);
    if (this.tasks !== undefined) return;
    this.tasks = this.eventLoop();
    this.start({ cpuMs: WAKE_UP_MS, run: undefined });
  }

  private *eventLoop(): Generator<Task, undefined> {
    while (this.hasWork) {
      yield* this.timers.splice(0);
      yield* this.input.splice(0, INPUT_BATCH);
      yield* this.deferred.splice(0);
      if (this.owedMs > 0) yield { cpuMs: 0, run: undefined };
    }
    return undefined;
  }

  private get hasWork(): boolean {
    return this.timers.length + this.input.length + this.deferred.length > 0;
  }

  private readonly next = (): void => {
    const task = this.continuations.shift() ?? this.tasks?.next().value;
    if (task === undefined) this.tasks = undefined;
    else this.start(task);
  };

  private start(task: Task): void {
    const cpuMs = this.owedMs + task.cpuMs;
    this.owedMs = 0;
    this.cpuMs += cpuMs;
    const earliestMs = this.nowMs() + cpuMs;
    const onPaid = (): void => {
      this.times = { runMs: this.cpuMs, waitMs: this.times.waitMs + this.nowMs() - earliestMs };
      this.execute(task);
    };
    if (cpuMs === 0) this.execute(task);
    else this.quota.run(cpuMs, onPaid);
  }

  private execute(task: Task): void {
    if (this.state !== 'running') {
      this.interrupted = task;
      return;
    }
    task.run?.();
    // The promises of a callback settle before the next one starts.
    this.clock.defer(this.next);
  }
}

interface Task {
  readonly cpuMs: number;
  run: (() => void) | undefined;
}

/** Node.js reads at most this many datagrams from a socket per event-loop iteration. */
const INPUT_BATCH = 32;
