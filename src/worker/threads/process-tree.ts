import { readdirSync, readFileSync } from 'node:fs';

/** Which of the programs that a process or thread has started are killed with it. `attached` spares the detached ones. */
export type KillScope = 'all' | 'attached' | 'none';

/** Kills a process and, within `scope`, the group that it leads. On Linux, it also kills descendants outside that group. */
export function killTree(pid: number, scope: KillScope = 'all'): void {
  // A stopped process cannot start children while they are listed.
  if (pid !== process.pid) signal(pid, 'SIGSTOP');
  for (const child of childrenOfProcess(pid, scope)) killTree(child, scope);
  if (scope !== 'none') signal(-pid, 'SIGKILL');
  signal(pid, 'SIGKILL');
}

export function isInScope(scope: KillScope, isDetached: boolean): boolean {
  return scope === 'all' || (scope === 'attached' && !isDetached);
}

/** The processes within `scope` that any thread of a process has started. Empty except on Linux. */
export function childrenOfProcess(pid: number, scope: KillScope): number[] {
  const threads = attempt(() => readdirSync(`/proc/${pid}/task`)) ?? [];
  return threads.flatMap((thread) => childrenOf(pid, Number(thread), scope));
}

/** The processes within `scope` that one thread has started. Empty except on Linux. */
export function childrenOf(pid: number, systemThreadId: number, scope: KillScope): number[] {
  const text = attempt(() => readFileSync(`/proc/${pid}/task/${systemThreadId}/children`, 'latin1'));
  const children = text?.match(/\d+/g)?.map(Number) ?? [];
  return children.filter((child) => isInScope(scope, leadsSession(child)));
}

/** `detached: true` starts a session. A process group alone is no sign of a daemon: `timeout` and shells start those. */
function leadsSession(pid: number): boolean {
  const stat = attempt(() => readFileSync(`/proc/${pid}/stat`, 'latin1')) ?? '';
  const [_state, _parent, _group, session] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return Number(session) === pid;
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
