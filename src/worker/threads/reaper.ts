import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { fileURLToPath } from 'node:url';
import { type Logger, messageOf } from '../../base/index.js';
import { archivedSource } from '../../system/index.js';
import type { KillScope } from './process-tree.js';

/**
 * Kills the processes of handlers when the worker has died. They cannot notice that themselves while they compute, so
 * a separate process waits for the end of a pipe from the worker. It starts with the first process that needs it.
 */
export class Reaper {
  private readonly logger: Logger;
  private readonly scopes = new Map<number, KillScope>();
  private child: ChildProcess | undefined;
  /** On Windows, Node.js puts children in a Job Object that ends with their parent. */
  private isOff = process.platform === 'win32';

  constructor(logger: Logger) {
    this.logger = logger;
  }

  add(pid: number, scope: KillScope): void {
    this.scopes.set(pid, scope);
    if (this.child === undefined) this.start();
    else this.child.stdin?.write(`+${pid} ${scope}\n`);
  }

  /** Call it when the process has exited, because its id can be reused. */
  delete(pid: number): void {
    if (this.scopes.delete(pid)) this.child?.stdin?.write(`-${pid}\n`);
  }

  close(): void {
    this.isOff = true;
    this.child?.stdin?.end();
  }

  private start(): void {
    if (this.isOff) return;
    try {
      this.child = spawnReaper();
    } catch (error) {
      // Node.js throws some errors, such as ENOMEM, and emits the others.
      this.reportFailure(messageOf(error));
      return;
    }
    this.supervise(this.child);
    this.child.stdin?.write([...this.scopes].map(([pid, scope]) => `+${pid} ${scope}\n`).join(''));
  }

  /** Replaces a reaper that was killed. One that has failed would probably fail again, so only the next `add` retries. */
  private supervise(child: ChildProcess): void {
    let spawnError: Error | undefined;
    let stderr = '';
    child.stdin?.on('error', () => undefined);
    child.stderr?.on('data', (chunk: Buffer) => {
      stderr = `${stderr}${chunk}`.slice(0, STDERR_CHARS_MAX);
    });
    child.on('error', (error) => {
      spawnError = error;
    });
    child.on('close', (code, signal) => {
      this.child = undefined;
      if (signal !== null && !CRASH_SIGNALS.includes(signal)) {
        this.start();
        return;
      }
      const end = spawnError?.message ?? signal ?? `exit code ${code}`;
      this.reportFailure(stderr === '' ? end : `${end}: ${stderr.trim()}`);
    });
  }

  private reportFailure(cause: string): void {
    if (!this.isOff) this.logger.warn({ cause }, 'the reaper has failed: processes may outlive a killed worker');
  }
}

function spawnReaper(): ChildProcess {
  const file = new URL('./reaper-main.js', import.meta.url);
  const source = archivedSource(file);
  const args = source === undefined ? [fileURLToPath(file)] : ['--input-type=module', '--eval', source];
  const child = spawn(process.execPath, args, {
    stdio: ['pipe', 'ignore', 'pipe'],
    // It must survive a signal to the worker's process group.
    detached: true,
    // The application's preloaded modules could open ports, or keep the reaper from exiting.
    env: { ...process.env, NODE_OPTIONS: '' },
  });
  child.unref();
  (child.stderr as Socket | null)?.unref();
  return child;
}

/** For example, Node.js aborts when a limit on processes keeps it from starting its threads. */
const CRASH_SIGNALS: readonly NodeJS.Signals[] = ['SIGABRT', 'SIGBUS', 'SIGILL', 'SIGSEGV', 'SIGSYS', 'SIGTRAP'];
const STDERR_CHARS_MAX = 2_000;
