import { type Clock, DeadlineHeap, type Timer } from '../../../src/base/index.js';

/** The CPU time of a container or a machine. The processes that have work share it equally, and none gets more than one core. */
export class CpuQuota {
  private readonly clock: Clock;
  private cores = Number.POSITIVE_INFINITY;
  /** The CPU time that a process would have received if it had always had work. */
  private servedMs = 0;
  private updatedMs = 0;
  /** Ordered by the value of `servedMs` at which the work is done. */
  private readonly running = new DeadlineHeap<() => void>();
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Sets the limit, also for work that has started. Initially there is none. */
  limit(cores: number): void {
    this.update();
    this.cores = cores;
    this.schedule();
  }

  /** Calls `done` when the calling process has received `cpuMs`. A process runs one piece of work at a time. */
  run(cpuMs: number, done: () => void): void {
    this.update();
    this.running.add(this.servedMs + cpuMs, done);
    this.schedule();
  }

  private get coresPerProcess(): number {
    return Math.min(1, this.cores / this.running.size);
  }

  private update(): void {
    const nowMs = this.clock.nowMs();
    this.servedMs += (nowMs - this.updatedMs) * this.coresPerProcess;
    this.updatedMs = nowMs;
  }

  private schedule(): void {
    this.timer?.cancel();
    if (this.running.size === 0) return;
    this.timer = this.clock.setTimer((this.running.nextMs() - this.servedMs) / this.coresPerProcess, this.finish);
  }

  private readonly finish = (): void => {
    this.update();
    const finished = this.running.pop();
    this.schedule();
    finished?.value();
  };
}
