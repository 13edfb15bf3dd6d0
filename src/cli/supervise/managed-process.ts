import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { parseReadyLine, type Ready } from '../serving/ready-line.js';
import { SHUTDOWN } from '../serving/stop-request.js';
import { RestartBackoff } from './restart-backoff.js';

/** How a process ended: `exit code 1`, `SIGKILL`. */
export type Ending = string;

export interface ProcessSpec {
  /** The name of the process in messages: `worker w1`. */
  readonly name: string;
  /**
   * Returns the arguments for `flotilla` at each start. `last` is the ready line of the previous run, if it had one.
   */
  readonly args: (last: Ready | undefined) => readonly string[];
}

export interface ProcessEvents {
  /** The process is ready; called after every start. */
  readonly onReady: (ready: Ready) => void;
  /** The process printed a line to stdout that is not its ready line. */
  readonly onLine: (line: string) => void;
  /** The process ended by itself, and is started again after `delayMs`. */
  readonly onEnd: (ending: Ending, delayMs: number) => void;
}

/**
 * A `flotilla` process that is started again when it ends by itself. Only when it ends before it was ever ready,
 * `start` fails instead.
 */
export class ManagedProcess {
  readonly name: string;
  private readonly spec: ProcessSpec;
  private readonly events: ProcessEvents;
  private readonly backoff = new RestartBackoff();
  private child: ChildProcess | undefined;
  private ended: Promise<void> = Promise.resolve();
  private restart: NodeJS.Timeout | undefined;
  private last: Ready | undefined;
  private isStopping = false;

  constructor(spec: ProcessSpec, events: ProcessEvents) {
    this.name = spec.name;
    this.spec = spec;
    this.events = events;
  }

  /** Starts the process. Resolves when it is ready, and rejects with {@link EndedEarly} when it ends before that. */
  start(): Promise<Ready> {
    return new Promise((resolve, reject) => {
      this.run(resolve, (ending, exitCode) => reject(new EndedEarly(this.name, ending, exitCode)));
    });
  }

  /** Asks the process to drain, and kills it when it has not ended after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<void> {
    this.isStopping = true;
    clearTimeout(this.restart);
    // Sending fails only when the channel is closed, and then the process is ending anyway.
    if (this.child?.connected === true) this.child.send(SHUTDOWN, () => undefined);
    const timer = setTimeout(() => this.kill(), timeoutMs);
    await this.ended;
    clearTimeout(timer);
  }

  /** Kills the process. It is not started again. */
  kill(): void {
    this.isStopping = true;
    clearTimeout(this.restart);
    this.child?.kill('SIGKILL');
  }

  private run(onFirstReady?: (ready: Ready) => void, onEarlyEnd?: (ending: Ending, code: number | null) => void): void {
    const startedMs = performance.now();
    let ready = false;
    const { last } = this;
    this.last = undefined;
    const child = spawnFlotilla(this.spec.args(last));
    this.child = child;
    readLines(child.stdout, (line) => {
      const parsed = parseReadyLine(line);
      if (parsed === undefined) {
        this.events.onLine(line);
        return;
      }
      ready = true;
      this.last = parsed;
      this.events.onReady(parsed);
      onFirstReady?.(parsed);
    });
    this.ended = new Promise((resolve) => {
      const onEnd = (ending: Ending, exitCode: number | null): void => {
        if (this.child !== child) return;
        this.child = undefined;
        resolve();
        if (this.isStopping) return;
        if (onEarlyEnd !== undefined && !ready) onEarlyEnd(ending, exitCode);
        else this.restartAfter(ending, ready ? performance.now() - startedMs : 0);
      };
      child.once('error', (error) => onEnd(error.message, null));
      // `close` comes after all output has been read; `exit` may come earlier.
      child.once('close', (code, signal) => onEnd(signal ?? `exit code ${code}`, code));
    });
  }

  private restartAfter(ending: Ending, readyForMs: number): void {
    const delayMs = this.backoff.next(readyForMs);
    this.events.onEnd(ending, delayMs);
    this.restart = setTimeout(() => this.run(), delayMs);
  }
}

/** A process ended before it was ever ready. It has printed the reason to stderr. */
export class EndedEarly extends Error {
  override readonly name = 'EndedEarly';
  readonly exitCode: number | null;

  constructor(process: string, ending: Ending, exitCode: number | null) {
    super(`${process} ended before it was ready (${ending})`);
    this.exitCode = exitCode;
  }
}

function spawnFlotilla(args: readonly string[]): ChildProcess & { readonly stdout: Readable } {
  const [, main = ''] = process.argv; // this command
  return spawn(process.execPath, [...process.execArgv, main, ...args, '--exit-with-parent'], {
    // The IPC channel closes when this process ends for any reason. The child then stops, because of
    // --exit-with-parent.
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    // In a process group of its own the child does not receive Ctrl-C. This process stops its children in order.
    // On Windows a detached child would lose the console, and with it its log, so there it ignores Ctrl-C instead.
    detached: process.platform !== 'win32',
    windowsHide: true,
  }) as ChildProcess & { readonly stdout: Readable };
}

function readLines(stream: Readable, onLine: (line: string) => void): void {
  createInterface({ input: stream }).on('line', onLine);
}
