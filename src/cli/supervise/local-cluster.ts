import { type ChildProcess, spawn } from 'node:child_process';
import type { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { messageOf } from '../../base/index.js';
import { killTree } from '../../worker/index.js';
import { CommandFailure } from '../failure.js';
import { print, printError } from '../output/print.js';
import { parseReadyLine, type Ready, readyLine } from '../serving/ready-line.js';
import { SHUTDOWN } from '../serving/stop-request.js';

export interface LocalClusterSpec {
  /** At least one director. All start concurrently, because bootstrapping directors wait for each other. */
  readonly directors: readonly ProcessSpec[];
  /** Awaited before each set of workers starts. */
  readonly prepare?: (directors: readonly Ready[], isReload: boolean) => Promise<void>;
  /** Called once the directors are ready, with their ready lines. */
  readonly workers: (directors: readonly Ready[], isReload: boolean) => readonly ProcessSpec[];
  /** Time for each process to exit before it is killed, in milliseconds. */
  readonly stopTimeoutMs: number;
}

/** The processes of a local cluster. A process that exits unexpectedly is restarted. */
export class LocalCluster {
  private readonly spec: LocalClusterSpec;
  private directors: ManagedProcess[] = [];
  /** Includes those that are starting or draining during a reload. */
  private readonly workers = new Set<ManagedProcess>();
  private serving: readonly ManagedProcess[] = [];
  private readonly started = Promise.withResolvers<readonly Ready[]>();
  /** The number of the latest reload. Earlier ones that are still starting give way to it. */
  private generation = 0;
  /** The number of the latest reload that has ended; 0 for the start. */
  private endedGeneration: number | undefined;
  private isStopping = false;

  constructor(spec: LocalClusterSpec) {
    this.spec = spec;
  }

  /** Whether the start or a reload is in progress. */
  get isLoading(): boolean {
    return this.endedGeneration !== this.generation;
  }

  /**
   * Starts the directors, then the workers. Resolves with the directors' ready lines when all processes are ready.
   *
   * @throws EndedEarly when a process ends before it is ready; the other processes run until `stop` or `kill`
   */
  async start(): Promise<readonly Ready[]> {
    this.directors = this.spec.directors.map((director) => new ManagedProcess(director));
    const ready = await Promise.all(this.directors.map((director) => director.start()));
    if (!this.isStopping) await this.spec.prepare?.(ready, false);
    if (this.isStopping) throw new CommandFailure('stopped while starting');
    this.serving = await this.startWorkers(ready, false);
    this.endedGeneration = 0;
    this.started.resolve(ready);
    return ready;
  }

  /** Starts new workers, and drains the old ones when all are ready. If the new ones fail, the old ones keep serving. */
  async reload(): Promise<void> {
    const generation = ++this.generation;
    const isLatest = (): boolean => generation === this.generation && !this.isStopping;
    const ready = await this.started.promise;
    if (!isLatest()) return;
    this.drainOthers();
    printError('flotilla: a source file has changed; starting new workers');
    try {
      await this.spec.prepare?.(ready, true);
      const workers = isLatest() ? await this.startWorkers(ready, true) : [];
      if (!isLatest()) return;
      this.serving = workers;
      printError('flotilla: the new workers are serving');
    } catch (error) {
      if (!isLatest()) return;
      printError(`flotilla: ${messageOf(error)}; the previous workers keep serving`);
    }
    this.endedGeneration = generation;
    this.drainOthers();
  }

  /** Drains the workers and then the directors, so that leaving workers can still inform a director. */
  async stop(): Promise<void> {
    this.isStopping = true;
    const { stopTimeoutMs } = this.spec;
    await Promise.all([...this.workers].map((worker) => worker.stop(stopTimeoutMs)));
    await Promise.all(this.directors.map((director) => director.stop(stopTimeoutMs)));
  }

  kill(): void {
    this.isStopping = true;
    for (const process of [...this.workers, ...this.directors]) process.kill();
  }

  private async startWorkers(directors: readonly Ready[], isReload: boolean): Promise<ManagedProcess[]> {
    const workers = this.spec.workers(directors, isReload).map((worker) => new ManagedProcess(worker));
    for (const worker of workers) this.workers.add(worker);
    await Promise.all(workers.map((worker) => worker.start()));
    return workers;
  }

  private drainOthers(): void {
    for (const worker of this.workers) {
      if (!this.serving.includes(worker))
        void worker.stop(this.spec.stopTimeoutMs).then(() => this.workers.delete(worker));
    }
  }
}

/** How a process ended: `exit code 1`, `SIGKILL`. */
export type ProcessExit = string;

export interface ProcessSpec {
  /** The name of the process in messages: `worker w1`. */
  readonly name: string;
  /**
   * Returns the arguments for `flotilla` at each start. `last` is the ready line of the previous run, if it had one.
   */
  readonly args: (last: Ready | undefined) => readonly string[];
  readonly debugging?: ProcessDebugging | undefined;
}

/** The link between a process and its debuggers. */
export interface ProcessDebugging {
  /** Added to `NODE_OPTIONS`, which runners inherit. */
  readonly nodeOptions: string;
  /** Receives each line of standard output. Returns whether it announces an inspector, and so is not for the user. */
  takeLine(line: string): boolean;
  /** Disconnects the debuggers, which resumes a paused process. */
  detach(): void;
}

/**
 * A `flotilla` process that is restarted when it exits. If it exits before it was ever ready, `start` fails instead.
 */
class ManagedProcess {
  private readonly spec: ProcessSpec;
  private readonly backoff = new RestartBackoff();
  private child: ChildProcess | undefined;
  private ended: Promise<void> = Promise.resolve();
  private restart: NodeJS.Timeout | undefined;
  private last: Ready | undefined;
  private isStopping = false;

  constructor(spec: ProcessSpec) {
    this.spec = spec;
  }

  /** Starts the process. Resolves when it is ready, and rejects with {@link EndedEarly} when it ends before that. */
  start(): Promise<Ready> {
    return new Promise((resolve, reject) => {
      this.run(resolve, (ending, exitCode) => reject(new EndedEarly(this.spec.name, ending, exitCode)));
    });
  }

  /** Asks the process to drain, and kills it when it has not ended after `timeoutMs`. */
  async stop(timeoutMs: number): Promise<void> {
    this.isStopping = true;
    clearTimeout(this.restart);
    this.spec.debugging?.detach();
    // Sending fails only when the channel is closed, and then the process is ending anyway.
    if (this.child?.connected === true) this.child.send(SHUTDOWN, () => undefined);
    const timer = setTimeout(() => this.kill(), timeoutMs);
    await this.ended;
    clearTimeout(timer);
  }

  /** Kills the process without restarting it. */
  kill(): void {
    this.isStopping = true;
    clearTimeout(this.restart);
    this.child?.kill('SIGKILL');
  }

  private run(
    onFirstReady?: (ready: Ready) => void,
    onEarlyEnd?: (ending: ProcessExit, code: number | null) => void,
  ): void {
    const startedMs = performance.now();
    let ready = false;
    const { last } = this;
    this.last = undefined;
    const { debugging } = this.spec;
    const child = spawnFlotilla(this.spec.args(last), debugging?.nodeOptions);
    this.child = child;
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (debugging?.takeLine(line)) {
        if (this.isStopping) debugging.detach();
        return;
      }
      const parsed = parseReadyLine(line);
      if (parsed === undefined) {
        print(`[${this.spec.name}] ${line}`);
        return;
      }
      ready = true;
      this.last = parsed;
      print(readyLine(parsed));
      onFirstReady?.(parsed);
    });
    this.ended = new Promise((resolve) => {
      const onEnd = (ending: ProcessExit, exitCode: number | null): void => {
        if (this.child !== child) return;
        this.child = undefined;
        debugging?.detach();
        resolve();
        if (this.isStopping) return;
        if (onEarlyEnd !== undefined && !ready) onEarlyEnd(ending, exitCode);
        else this.restartAfter(ending, ready ? performance.now() - startedMs : 0);
      };
      child.once('error', (error) => onEnd(error.message, null));
      // Programs that a service has started would pile up with each reload, and keep its output open.
      child.once('exit', () => killTree(child.pid as number));
      // `close` comes after all output has been read; `exit` may come earlier.
      child.once('close', (code, signal) => onEnd(signal ?? `exit code ${code}`, code));
      // A detached program can keep the output open for as long as it runs.
      child.once('exit', (code, signal) => {
        const stopWaiting = (): void => {
          if (!child.stdout.destroyed) (child.stdout as Socket).unref();
          onEnd(signal ?? `exit code ${code}`, code);
        };
        setTimeout(stopWaiting, OUTPUT_TIMEOUT_MS).unref();
      });
    });
  }

  private restartAfter(ending: ProcessExit, readyForMs: number): void {
    const delayMs = this.backoff.next(readyForMs);
    printError(`flotilla: ${this.spec.name} exited (${ending}); restarting it in ${delayMs / 1_000} s`);
    this.restart = setTimeout(() => this.run(), delayMs);
  }
}

/** A process ended before it was ever ready. It has printed the reason to stderr. */
export class EndedEarly extends Error {
  override readonly name = 'EndedEarly';
  readonly exitCode: number | null;

  constructor(process: string, ending: ProcessExit, exitCode: number | null) {
    super(`${process} exited before it was ready (${ending})`);
    this.exitCode = exitCode;
  }
}

const OUTPUT_TIMEOUT_MS = 1_000;

function spawnFlotilla(args: readonly string[], nodeOptions?: string): ChildProcess & { readonly stdout: Readable } {
  const [, main = ''] = process.argv; // this command
  const env = { ...process.env };
  if (nodeOptions !== undefined) env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ''} ${nodeOptions}`;
  return spawn(process.execPath, [...process.execArgv, main, ...args, '--exit-with-parent'], {
    // The IPC channel closes when this process ends for any reason. The child then stops, because of
    // --exit-with-parent.
    stdio: ['ignore', 'pipe', 'inherit', 'ipc'],
    // In a separate process group the child does not receive Ctrl-C, so this process can stop its children in order. On
    // Windows a detached child would lose the console, and with it its log, so there it ignores Ctrl-C instead.
    detached: process.platform !== 'win32',
    windowsHide: true,
    env,
  }) as ChildProcess & { readonly stdout: Readable };
}

/** The delay before a process is restarted. It doubles each time, and resets after a stable run. */
export class RestartBackoff {
  private delayMs = FIRST_DELAY_MS;

  /** @param readyForMs how long the last run took if it became ready, otherwise 0 */
  next(readyForMs: number): number {
    if (readyForMs >= STABLE_MS) this.delayMs = FIRST_DELAY_MS;
    const delayMs = this.delayMs;
    this.delayMs = Math.min(delayMs * 2, LAST_DELAY_MS);
    return delayMs;
  }
}

const FIRST_DELAY_MS = 250;
const LAST_DELAY_MS = 10_000;
/** A run of this length resets the delay. */
const STABLE_MS = 30_000;
