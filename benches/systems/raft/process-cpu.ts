import { readdirSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';

/**
 * The CPU time that any process has used, user and system, in milliseconds. The resolution is 10 ms. `undefined` on
 * systems without `/proc`.
 */
export async function processCpuMs(pid: number): Promise<number | undefined> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8').catch(() => undefined);
  if (stat === undefined) return undefined;
  // The second field is the process name, which may contain spaces and brackets. Fields 14 and 15 are utime and stime.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) * MS_PER_TICK;
}

/**
 * The CPU time that the current threads of any process have used, in microseconds. It is exact while they sleep, so it
 * suits short measurements. Linux only.
 */
export function threadsCpuUs(pid: number): number {
  let totalNs = 0;
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    totalNs += Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  }
  return totalNs / 1_000;
}

/** {@link threadsCpuUs} of a process and its current child processes. */
export function familyCpuUs(pid: number): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
  return children.reduce((sum, child) => sum + threadsCpuUs(Number(child)), threadsCpuUs(pid));
}

/** The resident memory of any process, in MiB. `undefined` on systems without `/proc`. */
export async function residentMiB(pid: number): Promise<number | undefined> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
  const kiB = /^VmRSS:\s*(\d+)/m.exec(status)?.[1];
  return kiB === undefined ? undefined : Number(kiB) / 1024;
}

/** USER_HZ, which is 100 on every Linux. */
const MS_PER_TICK = 10;
