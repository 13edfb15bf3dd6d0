import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { openSync, rmSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { DirectorOptions } from '../../../src/index.js';
import { threadsOf } from '../../support/processes.js';
import { imageOf } from './disk/durable-image.js';
import type { Suspension } from './early-failures.js';
import type { DirectorState, NodePlan, Question, Ready } from './node-process.js';

/** A director or worker process into which faults can be injected. It is restarted when it exits on its own. */
export class ChaosNode {
  readonly id: string;
  readonly role: NodePlan['role'];
  isReady = false;
  hasLyingDisk = false;
  /** The options with which it finds its cluster. Without any, a director with an empty data directory bootstraps alone. */
  formation: Pick<DirectorOptions, 'peers' | 'join'> = {};
  /** When its processes were killed or terminated, by `performance.now()`. */
  readonly stoppedMs: number[] = [];
  /** When it was paused or starved, by `performance.now()`. */
  readonly suspensions: Suspension[] = [];
  /**
   * The worker instances that a client may have seen draining: the last one that was terminated, and all earlier ones,
   * because their stale records lead to the same address.
   */
  drainedInstances: readonly string[] = [];
  /** The instances of a worker's processes, the latest at the end. */
  readonly instances: string[] = [];
  plan: NodePlan;
  private readonly logFile: string;
  private readonly onWrong: (message: string) => void;
  private child: ChildProcess | undefined;
  private starving: NodeJS.Timeout | undefined;
  private becomesReady: (() => void)[] = [];

  /** @param onWrong called for behaviour that no fault excuses */
  constructor(plan: NodePlan, logFile: string, onWrong: (message: string) => void) {
    this.id = plan.id;
    this.role = plan.role;
    this.plan = plan;
    this.logFile = logFile;
    this.onWrong = onWrong;
  }

  get dataDir(): string {
    return 'dataDir' in this.plan.options ? (this.plan.options.dataDir ?? '') : '';
  }

  get pid(): number | undefined {
    return this.child?.pid;
  }

  /** Where others reach it, through its proxy. */
  get address(): string {
    return String(this.plan.options.advertise);
  }

  /** Whether a director has the options of the one from which a cluster was grown. */
  get isFirst(): boolean {
    return Object.keys(this.formation).length === 0;
  }

  start(): void {
    const child = this.launch();
    child.on('message', (message) => {
      const { type, instance } = message as Partial<Ready>;
      if (type !== 'ready' || this.child !== child) return;
      if (instance !== undefined) this.instances.push(instance);
      this.isReady = true;
      for (const resolve of this.becomesReady.splice(0)) resolve();
    });
    child.on('exit', (code, signal) => {
      if (this.child !== child) return;
      this.isReady = false;
      // Only a full disk may make it exit, with an error that reports this.
      if (code !== 1 || this.plan.freeBytes === undefined) {
        this.onWrong(`${this.id} ended by itself with ${signal ?? code}; see ${this.logFile}`);
        for (const resolve of this.becomesReady.splice(0)) resolve();
      }
      setTimeout(() => this.child === child && this.start(), RESTART_MS);
    });
  }

  /** Starts a process that may reject its data directory, and is not restarted. Resolves when it has exited. */
  async startInVain(): Promise<void> {
    const child = this.launch();
    const [code, signal] = await once(child, 'exit');
    if (this.child === child && code !== 1)
      this.onWrong(`${this.id} ended with ${signal ?? code}; see ${this.logFile}`);
  }

  /** Deletes the data directory of a stopped director. */
  wipeDisk(): void {
    for (const dir of [this.dataDir, imageOf(this.dataDir)]) rmSync(dir, { recursive: true, force: true });
  }

  /** Resolves when the process is ready, or has exited and may never be. */
  async ready(): Promise<void> {
    if (!this.isReady) await new Promise<void>((resolve) => this.becomesReady.push(resolve));
  }

  async kill(): Promise<void> {
    const child = this.release();
    if (child === undefined || hasEnded(child)) return;
    const ended = once(child, 'exit');
    child.kill('SIGKILL');
    await ended;
  }

  /** Asks it to drain and exit. It must do so in time, regardless of the other nodes. */
  async terminate(): Promise<void> {
    const child = this.release();
    if (child === undefined || hasEnded(child)) return;
    const ended = once(child, 'exit');
    const timer = setTimeout(() => {
      this.onWrong(
        `${this.id} has not ended ${TERMINATE_MS} ms after SIGTERM; see ${this.logFile}\n${threadsOf(child.pid)}`,
      );
      child.kill('SIGKILL');
    }, TERMINATE_MS);
    this.drainedInstances = [...this.instances];
    child.kill('SIGTERM');
    const [code, signal] = await ended;
    clearTimeout(timer);
    // The watchdog may kill a process that hangs before the timer fires.
    if (code !== 0) this.onWrong(`${this.id} ended with ${signal ?? code} instead of draining; see ${this.logFile}`);
  }

  pause(): void {
    this.suspensions.push({ startMs: performance.now() });
    this.child?.kill('SIGSTOP');
  }

  resume(): void {
    clearTimeout(this.starving);
    for (const suspension of this.suspensions) suspension.endMs ??= performance.now();
    this.child?.kill('SIGCONT');
  }

  /** Lets it run for 5 % of each period, until `resume`. */
  starve(periodMs: number): void {
    const rest = (): void => {
      this.pause();
      this.starving = setTimeout(run, periodMs * 0.95);
    };
    const run = (): void => {
      this.resume();
      this.starving = setTimeout(rest, periodMs * 0.05);
    };
    rest();
  }

  /** Lets the files of a director grow by this many more bytes. `undefined` removes the limit. */
  async setFreeSpace(freeBytes: number | undefined): Promise<void> {
    this.plan = { ...this.plan, freeBytes };
    if (this.isReady) await this.ask({ type: 'freeSpace', bytes: freeBytes });
  }

  /** Makes the disk of a director fake durable writes until its process ends. */
  async makeDiskLie(): Promise<void> {
    this.hasLyingDisk = true;
    await this.ask({ type: 'lie' });
  }

  /** The status of a director, or `undefined` if it exits first. */
  state(): Promise<DirectorState | undefined> {
    return this.ask({ type: 'state' });
  }

  /** The reply of the process, or `undefined` if it exits first. Send one request at a time. */
  private async ask<Answer>(question: Question): Promise<Answer | undefined> {
    const { child } = this;
    if (child === undefined || !child.connected) return undefined;
    const ending = new AbortController();
    const answer = once(child, 'message', ending);
    const end = once(child, 'exit', ending).then(() => [undefined]);
    child.send(question);
    try {
      return (await Promise.race([answer, end]))[0] as Answer | undefined;
    } finally {
      ending.abort();
    }
  }

  private launch(): ChildProcess {
    const log = openSync(this.logFile, 'a');
    const plan = { ...this.plan, options: { ...this.plan.options, ...this.formation } };
    this.child = fork(PROGRAM, [JSON.stringify(plan)], { stdio: ['ignore', 'ignore', log, 'ipc'] });
    return this.child;
  }

  private release(): ChildProcess | undefined {
    const { child } = this;
    clearTimeout(this.starving);
    this.stoppedMs.push(performance.now());
    this.child = undefined;
    this.isReady = false;
    return child;
  }
}

function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}

const PROGRAM = fileURLToPath(new URL('./node-process.js', import.meta.url));
const RESTART_MS = 1_000;
/** The drain may take 10 s, and the machine may be busy. */
const TERMINATE_MS = 40_000;
