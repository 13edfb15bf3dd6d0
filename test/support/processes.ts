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
 * (https://github.com/nodejs/node/issues/54918).
 */
export function runToVerdict(
  command: string,
  args: string[],
  exitMs = 30_000,
  report = console.error,
): Promise<number> {
  const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
  return new Promise((resolve, reject) => {
    child.once('error', reject).once('exit', (code) => resolve(code ?? 1));
    child.once('message', (code: number) => {
      const kill = () => {
        const { stdout } = spawnSync('ps', ['-L', '-o', 'stat,wchan,comm', '-p', `${child.pid}`]);
        report(`process ${child.pid} has not exited ${exitMs} ms after its result, and is killed:\n${stdout}`);
        child.kill('SIGKILL');
        resolve(code);
      };
      const timer = setTimeout(kill, exitMs).unref();
      child.once('exit', () => clearTimeout(timer));
    });
  });
}
