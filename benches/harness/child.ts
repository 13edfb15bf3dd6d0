import { type ChildProcess, fork, spawn } from 'node:child_process';
import { profileArguments } from './profile.js';

/** A wrapper command with its arguments, such as `nsenter`, that executes the child. Empty for none. */
export type Launcher = readonly string[];

/**
 * A child process of a benchmark. `request` runs a handler in the child over its IPC channel. When the child
 * exits, all pending and later requests reject with an error that names the child.
 */
export class Child {
  private readonly name: string;
  private readonly process: ChildProcess;
  private readonly pending = new Map<number, Pending>();
  private nextId = 1;
  private ended: string | undefined;
  private stopping = false;

  /**
   * @param entry the module to run, with the extension `.js`, relative to `base`; or a native program, which exchanges the
   * messages as JSON lines on descriptor 3 and exits when that is closed
   * @param base the `import.meta.url` of the caller
   */
  constructor(
    name: string,
    entry: string | { readonly program: string },
    base: string,
    args: readonly string[] = [],
    launcher: Launcher = [],
    nodeFlags: readonly string[] = [],
  ) {
    this.name = name;
    if (typeof entry === 'string') {
      const file = new URL(base.endsWith('.ts') ? entry.replace(/\.js$/, '.ts') : entry, base);
      const flags = [...nodeFlags, ...process.execArgv, ...profileArguments(name)];
      const [execPath, ...execArgv] = [...launcher, process.execPath, ...flags];
      this.process = fork(file, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'], execPath, execArgv });
    } else {
      const [program = '', ...rest] = [...launcher, entry.program, ...args];
      this.process = spawn(program, rest, { stdio: ['ignore', 'ignore', 'inherit', 'ipc'] });
    }
    this.process.on('message', (message) => this.onMessage(message as ChildMessage));
    this.process.on('error', (error) => this.onEnd(error.message));
    this.process.on('exit', (code, signal) => this.onEnd(signal ?? `exit code ${code}`));
  }

  get pid(): number | undefined {
    return this.process.pid;
  }

  get hasEnded(): boolean {
    return this.ended !== undefined;
  }

  /**
   * Runs the handler `method` in the child. `onEvent` is called for each event that the handler emits before it ends.
   */
  request<T>(method: string, args?: unknown, onEvent?: (event: string) => void): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      if (this.ended !== undefined) {
        reject(new Error(`${this.name} has ended: ${this.ended}`));
        return;
      }
      const id = this.nextId++;
      this.pending.set(id, { resolve: resolve as (value: unknown) => void, reject, onEvent });
      this.process.send({ id, method, args } satisfies Request);
    });
  }

  /** Kills the child immediately. */
  kill(): void {
    this.process.kill('SIGKILL');
  }

  /** Asks the child to exit, and kills it after a timeout. */
  async stop(): Promise<void> {
    if (this.stopping || this.ended !== undefined) return;
    this.stopping = true;
    const exited = new Promise<void>((resolve) => this.process.once('exit', () => resolve()));
    const kill = setTimeout(() => this.process.kill('SIGKILL'), STOP_TIMEOUT_MS);
    this.process.disconnect();
    await exited;
    clearTimeout(kill);
  }

  private onMessage(message: ChildMessage): void {
    const pending = this.pending.get(message.id);
    if (pending === undefined) return;
    if (message.event !== undefined) {
      pending.onEvent?.(message.event);
      return;
    }
    this.pending.delete(message.id);
    if (message.error !== undefined) pending.reject(new Error(`${this.name}: ${message.error}`));
    else pending.resolve(message.value);
  }

  private onEnd(how: string): void {
    if (this.ended !== undefined) return;
    this.ended = how;
    for (const pending of this.pending.values()) pending.reject(new Error(`${this.name} ended: ${how}`));
    this.pending.clear();
  }
}

/** Handles a request in the child. `emit` sends an event to the parent before the answer. */
export type RequestHandler = (args: never, emit: (event: string) => void) => unknown;

/** Handles the requests of the parent process. The child exits when the parent disconnects. */
export function serveRequests(handlers: Readonly<Record<string, RequestHandler>>): void {
  process.on('message', (request: Request) => {
    const { id, method, args } = request;
    const handler = handlers[method];
    const emit = (event: string) => reply({ id, event });
    Promise.resolve()
      .then(() => {
        if (handler === undefined) throw new Error(`no handler for ${method}`);
        return handler(args as never, emit);
      })
      .then(
        (value) => reply({ id, value }),
        (error: unknown) => reply({ id, error: error instanceof Error ? error.message : String(error) }),
      );
  });
  process.on('disconnect', () => process.exit(0));
}

/** A monotonic time that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}

/** CPU time that this process has used, user and system, in microseconds. */
export function cpuUs(): number {
  const usage = process.cpuUsage();
  return usage.user + usage.system;
}

/** The answer to the request `usage`. `rssBytes` is `null` where a native program cannot read it. */
export interface Usage {
  readonly cpuUs: number;
  readonly rssBytes: number | null;
}

export function ownUsage(): Usage & { readonly rssBytes: number } {
  return { cpuUs: cpuUs(), rssBytes: process.memoryUsage.rss() };
}

function reply(message: ChildMessage): void {
  if (process.connected) process.send?.(message);
}

interface Pending {
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: Error) => void;
  readonly onEvent: ((event: string) => void) | undefined;
}

interface Request {
  readonly id: number;
  readonly method: string;
  readonly args: unknown;
}

interface ChildMessage {
  readonly id: number;
  readonly event?: string;
  readonly value?: unknown;
  readonly error?: string;
}

const STOP_TIMEOUT_MS = 5_000;
