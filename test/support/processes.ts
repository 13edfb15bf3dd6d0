import { spawn, spawnSync } from 'node:child_process';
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

/**
 * Runs a test program that sends its exit code as a message before it exits, and resolves to that code. A program that is
 * still there `exitMs` later is reported and killed, because `process.exit` can deadlock with V8's background threads
 * (https://github.com/nodejs/node/issues/54918). The processes that it leaves behind are killed too.
 */
export function runToVerdict(
  command: string,
  args: string[],
  exitMs = 30_000,
  report = console.error,
): Promise<number> {
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], detached: true });
  const { pid } = child;
  return new Promise((resolve, reject) => {
    child.once('error', reject);
    if (pid === undefined) return;
    let timer: NodeJS.Timeout | undefined;
    const end = (code: number) => {
      clearTimeout(timer);
      child.removeAllListeners('exit').removeAllListeners('message').unref();
      if (child.connected) child.disconnect();
      resolve(code);
      try {
        process.kill(-pid, 'SIGKILL');
      } catch {
        // Its process group is empty.
      }
    };
    child.once('exit', (code, signal) => {
      if (signal !== null) report(`process ${pid} has ended with ${signal}`);
      end(code ?? 1);
    });
    child.once('message', (code: number) => {
      timer = setTimeout(() => {
        const { stdout } = spawnSync('ps', ['-L', '-o', 'pid,stat,wchan,comm', '--sid', `${pid}`]);
        report(`process ${pid} has not exited ${exitMs} ms after its result, and is killed:\n${stdout}`);
        end(code);
      }, exitMs);
    });
  });
}
