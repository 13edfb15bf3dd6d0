import { url as inspectorUrl } from 'node:inspector';
import type { Worker } from 'node:worker_threads';
import { transportMark } from '../base/index.js';
import { archivedSource } from './archived-source.js';
import { type BlockedPeriod, BUSY_CHECK_MS, type WatchedWorker } from './busy-detector.js';
import { createThread } from './create-thread.js';
import { clearInterval, setInterval } from './time/real-timers.js';

export interface WatchdogOptions {
  /** CPU time without an event-loop iteration after which the process is killed, in milliseconds. At least 500. */
  readonly stallMs: number;
  /** Called when the watchdog thread could not start or has failed. The process is then unmonitored. */
  readonly onFailure: (error: Error) => void;
}

/**
 * Writes a line to stderr and kills this process with SIGKILL when its event loop has been blocked for `stallMs`. This
 * protects against endless loops in native code, for which QUIC libraries have had security advisories. Process 1 of a
 * container cannot send itself SIGKILL, and aborts instead.
 *
 * The watchdog runs in a separate thread (about 5 MB), so nothing in the main thread can block it. It counts CPU time,
 * so it does not kill a process that is stopped (SIGSTOP, a suspended machine), waiting for a core or a disk, or paused
 * in a debugger. Time in which a worker's handler blocks the event loop counts only beyond that worker's
 * `lease.busyMsMax`.
 *
 * @returns a function that stops the watchdog
 */
export function startWatchdog({ stallMs, onFailure }: WatchdogOptions): () => void {
  const watch = thread.open({ onFailure });
  watch.update({ stallMs });
  return watch.close;
}

/** Watches one worker's handlers from outside the event loop. The simulation provides its own implementation. */
export type StartHandlerWatch = (listener: WatchListener) => Watch<WatchedWorker>;

export const watchHandlers: StartHandlerWatch = (listener) => thread.open(listener);

export interface WatchListener {
  readonly onFailure: (error: Error) => void;
  readonly onBlocked?: (period: BlockedPeriod) => void;
}

export interface Watch<Subject> {
  /** Starts the watch, or replaces its subject. */
  update(subject: Subject): void;
  readonly close: () => void;
}

/** The `workerData` of the watchdog thread. Both fields are single cells of shared memory. */
export interface WatchdogThreadData {
  /** A counter that increases while the event loop runs. */
  readonly heartbeat: Int32Array;
  readonly transportMark: Int32Array;
}

type Subject = WatchedWorker | { readonly stallMs: number };

/** A message to the thread: everything to watch, keyed by watch number. */
export interface WatchList {
  readonly subjects: ReadonlyMap<number, Subject>;
  /** `Infinity` if nothing needs checks. */
  readonly intervalMs: number;
}

/** A message from the thread. */
export interface WatchdogReport {
  readonly watch: number;
  readonly period: BlockedPeriod;
}

/**
 * The single thread that serves all watches of the process. It starts with the first watch, and sleeps while none needs
 * checks.
 */
class WatchdogThread {
  private readonly heartbeat = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  private readonly listeners = new Map<number, WatchListener>();
  private readonly subjects = new Map<number, Subject>();
  private worker: Worker | undefined;
  private timer: NodeJS.Timeout | undefined;
  private opened = 0;

  open(listener: WatchListener): Watch<Subject> {
    const watch = ++this.opened;
    this.listeners.set(watch, listener);
    return {
      update: (subject) => {
        if (!this.listeners.has(watch)) return;
        this.subjects.set(watch, subject);
        this.sendWatchList();
      },
      close: () => this.close(watch),
    };
  }

  private close(watch: number): void {
    this.listeners.delete(watch);
    if (this.subjects.delete(watch)) this.sendWatchList();
  }

  private sendWatchList(): void {
    const { subjects } = this;
    const intervalMs = Math.min(...[...subjects.values()].map(checkIntervalMs));
    clearInterval(this.timer);
    Atomics.add(this.heartbeat, 0, 1);
    if (Number.isFinite(intervalMs)) this.timer = setInterval(() => this.beat(), intervalMs).unref();
    try {
      this.worker ??= this.start();
      this.worker.postMessage({ subjects, intervalMs } satisfies WatchList);
    } catch (error) {
      this.fail(error as Error);
    }
  }

  private beat(): void {
    Atomics.add(this.heartbeat, 0, 1);
    if (inspectorUrl() === undefined) return;
    // A debugger stops the event loop on purpose.
    for (const [watch, subject] of this.subjects) if ('stallMs' in subject) this.close(watch);
  }

  private start(): Worker {
    const extension = import.meta.url.slice(import.meta.url.lastIndexOf('.'));
    const file = new URL(`./watchdog-thread${extension}`, import.meta.url);
    const source = archivedSource(file);
    const worker = createThread(source ?? file, {
      // Node.js detects whether the source is an ES module or CommonJS.
      eval: source !== undefined,
      workerData: { heartbeat: this.heartbeat, transportMark } satisfies WatchdogThreadData,
      // The thread needs 6 MB. V8 terminates it at the limit, so the limit is generous.
      resourceLimits: { maxOldGenerationSizeMb: 64, maxYoungGenerationSizeMb: 2 },
      // Modules that the program preloads might not fit into this heap.
      execArgv: [],
      env: {},
    });
    worker.on('error', (error: Error) => this.fail(error));
    worker.on('message', ({ watch, period }: WatchdogReport) => this.listeners.get(watch)?.onBlocked?.(period));
    worker.unref();
    return worker;
  }

  private fail(error: Error): void {
    const listeners = [...this.listeners.values()];
    clearInterval(this.timer);
    this.worker = undefined;
    this.listeners.clear();
    this.subjects.clear();
    for (const { onFailure } of listeners) onFailure(error);
  }
}

function checkIntervalMs(subject: Subject): number {
  if ('stallMs' in subject) return Math.min(1_000, subject.stallMs / CHECKS_PER_STALL);
  return subject.isIdle ? Number.POSITIVE_INFINITY : BUSY_CHECK_MS;
}

const thread = new WatchdogThread();
const CHECKS_PER_STALL = 5;
