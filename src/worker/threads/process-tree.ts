import { readdirSync, readFileSync } from 'node:fs';

/** Kills a process and the group that it leads. On Linux, it also kills descendants outside that group. */
export function killTree(pid: number): void {
  // A stopped process cannot start children while they are listed.
  if (pid !== process.pid) signal(pid, 'SIGSTOP');
  for (const thread of attempt(() => readdirSync(`/proc/${pid}/task`)) ?? []) {
    for (const child of childrenOf(pid, Number(thread))) killTree(child);
  }
  signal(-pid, 'SIGKILL');
  signal(pid, 'SIGKILL');
}

/** The processes that one thread has started. Empty except on Linux. */
export function childrenOf(pid: number, systemThreadId: number): number[] {
  const text = attempt(() => readFileSync(`/proc/${pid}/task/${systemThreadId}/children`, 'latin1'));
  return text?.match(/\d+/g)?.map(Number) ?? [];
}

function signal(pid: number, name: NodeJS.Signals): void {
  // 0 and -1 would address other processes.
  if (Math.abs(pid) > 1) attempt(() => process.kill(pid, name));
}

/** A process can exit at any moment. */
function attempt<Result>(act: () => Result): Result | undefined {
  try {
    return act();
  } catch {
    return undefined;
  }
}
