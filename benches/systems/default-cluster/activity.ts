import { type Child, machineMs } from '../../harness/child.js';

/** The totals of all threads of a process. It is the answer to the request `activity`. */
export interface Activity {
  readonly atMs: number;
  readonly cpuUs: number;
  /** Voluntary context switches: how often a thread has gone to sleep. */
  readonly wakeUps: number;
}

export interface ActivityRates {
  /** Of one core. */
  readonly cpuPercent: number;
  readonly wakeUpsPerSecond: number;
}

export function ownActivity(): Activity {
  const { userCPUTime, systemCPUTime, voluntaryContextSwitches } = process.resourceUsage();
  return { atMs: machineMs(), cpuUs: userCPUTime + systemCPUTime, wakeUps: voluntaryContextSwitches };
}

/** Measures a process until `end` resolves. The process receives no request in between. */
export async function measureActivity(child: Child, end: Promise<void>): Promise<ActivityRates> {
  const before = await child.request<Activity>('activity');
  await end;
  const after = await child.request<Activity>('activity');
  const seconds = (after.atMs - before.atMs) / 1_000;
  return {
    cpuPercent: (after.cpuUs - before.cpuUs) / 10_000 / seconds,
    wakeUpsPerSecond: (after.wakeUps - before.wakeUps) / seconds,
  };
}
