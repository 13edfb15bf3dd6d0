import type { SocketAddress } from '../base/index.js';
import { sealBusyNotice } from './busy-notice.js';

/** What the watchdog thread knows about one worker of its process. */
export interface WatchedWorker {
  readonly id: string;
  readonly instance: string;
  /** The names of its methods, in the order of its registration. */
  readonly methods: readonly string[];
  /** Shared memory: the number of running handlers of each method. */
  readonly running: Float64Array;
  /** Shared memory: for each method, the sequence number of its most recently started handler. */
  readonly started: Float64Array;
  /** No handler is running, and the thread is notified before one starts. So the worker needs no checks. */
  readonly isIdle: boolean;
  /** The option `lease.busyMsMax`. */
  readonly busyMsMax: number;
  /** `undefined` until a director has sent it. */
  readonly ticketKey: Uint8Array | undefined;
  readonly directors: readonly SocketAddress[];
}

/** A period during which handlers blocked the event loop. */
export interface BlockedPeriod {
  /** The methods that had a running handler. The one that started last comes first, and is the likely cause. */
  readonly methods: readonly string[];
  readonly blockedMs: number;
}

export interface BusyOutput {
  send(notice: Uint8Array, to: SocketAddress): void;
  /** Called when the event loop runs again after being blocked for a second or more. */
  report(period: BlockedPeriod): void;
}

/** How often the event loop increments its heartbeat and {@link BusyDetector.check} is called, in milliseconds. */
export const BUSY_CHECK_MS = 100;

/**
 * Detects from outside the event loop whether a worker is busy, and notifies the directors. A worker is busy while its
 * event loop is blocked outside the transport and a handler is running, for at most `busyMsMax`.
 */
export class BusyDetector {
  worker: WatchedWorker;
  /** The method suspected of blocking the event loop; `undefined` while the loop runs. */
  suspectedMethod: string | undefined;
  private readonly output: BusyOutput;
  private lastBeat: number | undefined;
  /** Derived from the number of checks rather than a clock, to exclude time in which the whole process is suspended. */
  private blockedMs = 0;
  private methods: readonly string[] = [];
  private sequence = 0;

  constructor(worker: WatchedWorker, output: BusyOutput) {
    this.worker = worker;
    this.output = output;
  }

  /** Returns whether a handler accounts for the blocked time. `beat` is the event loop's heartbeat counter. */
  check(beat: number, isInTransport: boolean, wallMs: number): boolean {
    const { id, instance, methods: names, running, started, busyMsMax, ticketKey, directors } = this.worker;
    if (beat !== this.lastBeat) {
      const { methods, blockedMs } = this;
      if (this.suspectedMethod !== undefined && blockedMs >= REPORT_AFTER_MS)
        this.output.report({ methods, blockedMs });
      this.lastBeat = beat;
      this.blockedMs = 0;
      this.suspectedMethod = undefined;
      return false;
    }
    this.blockedMs += BUSY_CHECK_MS;
    const methods = [...running.keys()].filter((index) => running[index] !== 0);
    if (isInTransport || methods.length === 0) return false;
    methods.sort((a, b) => (started[b] as number) - (started[a] as number));
    this.methods = methods.map((index) => names[index] as string);
    this.suspectedMethod = this.methods[0];
    if (this.blockedMs > busyMsMax) return false;
    if (this.blockedMs >= NOTICE_AFTER_MS && ticketKey !== undefined) {
      this.sequence += 1;
      const notice = sealBusyNotice({ id, sequence: this.sequence, wallMs, methods }, instance, ticketKey);
      for (const director of directors) this.output.send(notice, director);
    }
    return true;
  }
}

/**
 * Early enough to reach clients before they suspect the worker, after 800 ms. A single check may miss a heartbeat by
 * chance.
 */
const NOTICE_AFTER_MS = 2 * BUSY_CHECK_MS;
const REPORT_AFTER_MS = 1_000;
