import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Logger } from '../../base/index.js';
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
    const child = spawn(process.execPath, [fileURLToPath(new URL('./reaper-main.js', import.meta.url))], {
      stdio: ['pipe', 'ignore', 'ignore'],
      // It must survive a signal to the worker's process group.
      detached: true,
      env: { ...process.env, NODE_OPTIONS: '' },
    });
    const onEnd = (cause: unknown, signal?: string | null): void => {
      this.child = undefined;
      if (typeof signal === 'string') this.start();
      else if (!this.isOff) this.logger.warn({ cause }, 'the reaper has failed: processes may outlive a killed worker');
    };
    this.child = child.on('error', onEnd).on('exit', onEnd);
    child.unref();
    child.stdin
      ?.on('error', () => undefined)
      .write([...this.scopes].map(([pid, scope]) => `+${pid} ${scope}\n`).join(''));
  }
}
