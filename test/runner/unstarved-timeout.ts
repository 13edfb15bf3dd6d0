import { readdirSync, readFileSync } from 'node:fs';
import type Mocha from 'mocha';

/**
 * Replaces mocha's timeouts, including those that a suite or a test sets. A process with low priority can wait for a core for
 * minutes, so only the time counts in which a test runs or has nothing to do.
 */
export function limitUnstarvedTime(runner: Mocha.Runner): void {
  const limitsMs = new WeakMap<Mocha.Runnable, number>();
  const stopwatch = new UnstarvedStopwatch();
  let current: Mocha.Runnable | undefined;
  const start = (runnable: Mocha.Runnable | undefined): void => {
    current = runnable;
    stopwatch.restart();
    if (runnable === undefined || limitsMs.has(runnable)) return;
    limitsMs.set(runnable, runnable.timeout());
    // Mocha reads 0, which turns its own timer off.
    const timeout = (limitMs?: number) => {
      if (limitMs === undefined) return 0;
      limitsMs.set(runnable, limitMs);
      return runnable;
    };
    Object.assign(runnable, { timeout });
  };
  const timer = setInterval(() => {
    const limitMs = (current && limitsMs.get(current)) ?? 0;
    if (limitMs === 0 || stopwatch.sample() < limitMs) return;
    stopwatch.restart();
    throw new Error(`Timeout of ${limitMs} ms exceeded, not counting the wait for a core`);
  }, SAMPLE_MS);
  runner.on('test', start);
  runner.on('hook', start);
  runner.on('hook end', () => start(runner.test));
  runner.on('end', () => clearInterval(timer));
}

/** Adds up the CPU time of this process and the time in which its event loop is idle, unless it waits for a starved helper. */
class UnstarvedStopwatch {
  private elapsedMs = 0;
  private cpuMs = ownCpuMs();
  private idleMs = performance.eventLoopUtilization().idle;
  private descendantsCpuMs = 0;

  restart(): void {
    this.elapsedMs = 0;
    this.cpuMs = ownCpuMs();
    this.idleMs = performance.eventLoopUtilization().idle;
  }

  /** Returns the time since the restart. The present state of the helpers stands for the whole time since the last sample. */
  sample(): number {
    const [cpuMs, idleMs] = [ownCpuMs(), performance.eventLoopUtilization().idle];
    const { isRunnable, descendantsCpuMs } = helpers();
    const waitedMs = idleMs - this.idleMs;
    const workedMs = Math.max(0, descendantsCpuMs - this.descendantsCpuMs);
    this.elapsedMs += cpuMs - this.cpuMs + (isRunnable ? Math.min(waitedMs, workedMs) : waitedMs);
    Object.assign(this, { cpuMs, idleMs, descendantsCpuMs });
    return this.elapsedMs;
  }
}

/** The other threads of this process and its descendants: whether one runs or waits for a core. Known only on Linux. */
function helpers(): { readonly isRunnable: boolean; readonly descendantsCpuMs: number } {
  const processes = process.platform === 'linux' ? readTasks('/proc') : [];
  const family = processes.filter(({ id }) => id === process.pid);
  for (const member of family) family.push(...processes.filter(({ parent }) => parent === member.id));
  const threads = family.flatMap(({ id }) => readTasks(`/proc/${id}/task`));
  return {
    isRunnable: threads.some(({ id, state }) => id !== process.pid && state === 'R'),
    descendantsCpuMs: family.reduce(
      (sum, task) => sum + task.reapedCpuMs + (task.id === process.pid ? 0 : task.cpuMs),
      0,
    ),
  };
}

/** The processes or threads in a folder of `/proc`. Any of them may end meanwhile. */
function readTasks(folder: string): Task[] {
  const unlessGone = <T>(read: () => T[]): T[] => {
    try {
      return read();
    } catch {
      return [];
    }
  };
  const ids = unlessGone(() => readdirSync(folder)).filter((name) => /^\d+$/.test(name));
  return ids.flatMap((id) => unlessGone(() => [readTask(`${folder}/${id}`)]));
}

interface Task {
  readonly id: number;
  readonly parent: number;
  readonly state: string;
  readonly cpuMs: number;
  /** The CPU time of its children that have ended. */
  readonly reapedCpuMs: number;
}

/** Reads a process or thread from its folder in `/proc`. See proc_pid_stat(5). */
export function readTask(folder: string): Task {
  const stat = readFileSync(`${folder}/stat`, 'utf8');
  const fieldsAfterName = stat.split(') ').at(-1)!.split(' ');
  const [state, parent] = fieldsAfterName;
  const [user, system, reapedUser, reapedSystem] = fieldsAfterName.slice(11, 15).map(Number);
  return {
    id: Number.parseInt(stat, 10),
    parent: Number(parent),
    state: state!,
    cpuMs: (user! + system!) * CLOCK_TICK_MS,
    reapedCpuMs: (reapedUser! + reapedSystem!) * CLOCK_TICK_MS,
  };
}

export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

const SAMPLE_MS = 1_000;
const CLOCK_TICK_MS = 10;
