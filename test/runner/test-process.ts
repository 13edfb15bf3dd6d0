import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import { type FileRequest, type FileResult, fileFailure } from './messages.js';

export type Priority = 'normal' | 'low';

const CHILD = fileURLToPath(new URL('child.js', import.meta.url));
/** About 10 % of a contested core. With less, a file that has started would hardly end on a busy machine. */
const LOW_PRIORITY = process.platform === 'win32' ? [] : ['nice', '-n', '10'];

/** A child process that runs test files, one at a time. */
export class TestProcess {
  private readonly child: ChildProcess;
  /** Resolves to the exit code or the signal. */
  private readonly exited: Promise<number | string>;

  constructor(priority: Priority, nodeFlags: readonly string[]) {
    // Unlike `os.setPriority` on Linux, `nice` covers all threads.
    const [program, ...args] = [...(priority === 'low' ? LOW_PRIORITY : []), process.execPath, ...nodeFlags, CHILD];
    this.child = spawn(program!, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
    this.exited = once(this.child, 'exit').then(([code, signal]) => code ?? signal);
  }

  run(request: FileRequest): Promise<FileResult> {
    // Sending fails only if the process has exited, which the result reports.
    this.child.send(request, () => undefined);
    return Promise.race([
      once(this.child, 'message').then(([result]) => result as FileResult),
      this.exited.then((status) => fileFailure(request.file, `its process exited with ${status} before it ended`)),
    ]);
  }

  /** Ends the process. Resolves to a description of the problem if it crashes or hangs in its exit. */
  async close(timeoutMs: number): Promise<string | undefined> {
    if (this.child.connected) this.child.disconnect();
    const timer = setTimeout(() => this.child.kill('SIGKILL'), timeoutMs);
    const status = await this.exited;
    clearTimeout(timer);
    if (this.child.killed) return `its process had not exited ${timeoutMs} ms after the last test`;
    return status === 0 ? undefined : `its process exited with ${status} after the last test`;
  }
}
