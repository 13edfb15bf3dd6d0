import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

/**
 * Variables for a child process that downloads nothing. With additional certificate authorities, which machines behind a proxy
 * have, Node.js parses all root certificates at startup. That can take longer than the program itself.
 */
export const WITHOUT_EXTRA_AUTHORITIES = { NODE_EXTRA_CA_CERTS: undefined };

/** The next message of a child process. Rejects if it exits first. */
export function nextMessage<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    const fail = (): void => reject(new Error(`${child.spawnargs.join(' ')} has exited`));
    if (!child.connected) fail();
    child.once('disconnect', fail).once('message', (message) => {
      child.off('disconnect', fail);
      resolve(message as T);
    });
  });
}

/** False also for a zombie, which remains in a container whose init process collects none. */
export function isAlive(pid: number): boolean {
  if (process.platform !== 'linux') return spawnSync('ps', ['-p', String(pid)]).status === 0;
  try {
    return !/\) [ZX]/.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}

/** Lists the threads of a process and what each waits for, to diagnose a hang. */
export function threadsOf(pid: number | undefined, scope: 'pid' | 'sid' = 'pid'): string {
  return (
    spawnSync('ps', ['-L', '-o', 'pid,stat,wchan,comm', `--${scope}`, `${pid}`], { encoding: 'utf8' }).stdout ?? ''
  );
}

/**
 * Runs a test program that sends a message when it has its result, and resolves to its exit code. A program that is still
 * there `exitMs` later is reported and killed, and fails with 1. The processes that it leaves behind are killed too.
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
    child.once('message', () => {
      timer = setTimeout(() => {
        report(`process ${pid} has not exited ${exitMs} ms after its result, and is killed:\n${threadsOf(pid, 'sid')}`);
        end(1);
      }, exitMs);
    });
  });
}
