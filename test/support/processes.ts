import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/** False also for a zombie, which remains in a container whose init process collects none. */
export function isAlive(pid: number): boolean {
  if (process.platform !== 'linux') return spawnSync('ps', ['-p', String(pid)]).status === 0;
  try {
    return !/\) [ZX]/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
