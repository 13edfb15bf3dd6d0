import { openSync, readSync } from 'node:fs';
import type { Clock } from '../../base/index.js';

/**
 * Finds the peers whose datagrams cost much and carry little. quiche 0.18 has faults by which a peer can make single
 * datagrams take 100 ms and more (CVE-2024-1410, and CVE-2023-6193 on the sending side), and there will be others. Such a
 * peer loses its connections, and its certificate is refused for a minute.
 *
 * Only the time of the native calls counts, and only after the handshake, so that many clients with the same certificate
 * may connect at once. The sockets of a node share one object.
 */
export class PeerCosts {
  private readonly clock: Clock;
  private readonly processor: ProcessorTime;
  private readonly accounts = new Map<string, CostAccount>();
  private readonly refusedUntilMs = new Map<string, number>();

  /** @param measure other numbers in tests */
  constructor(clock: Clock, measure?: () => ProcessorUse) {
    this.clock = clock;
    this.processor = measure === undefined ? processorTimeOf(clock) : new ProcessorTime(measure);
  }

  /** The account of a certificate. All of its connections share it, so that new ones do not start from zero. */
  accountOf(fingerprint: string): CostAccount {
    let account = this.accounts.get(fingerprint);
    if (account === undefined) {
      if (this.accounts.size >= ACCOUNTS_MAX) this.accounts.clear();
      account = new CostAccount(this.clock, this.processor);
      this.accounts.set(fingerprint, account);
    }
    return account;
  }

  /** Refuses a certificate for a minute. */
  refuse(fingerprint: string): void {
    this.refusedUntilMs.set(fingerprint, this.clock.nowMs() + REFUSAL_MS);
    this.accounts.delete(fingerprint);
  }

  isRefused(fingerprint: string): boolean {
    if (this.refusedUntilMs.size === 0) return false;
    const untilMs = this.refusedUntilMs.get(fingerprint);
    if (untilMs === undefined) return false;
    if (this.clock.nowMs() < untilMs) return true;
    this.refusedUntilMs.delete(fingerprint);
    return false;
  }
}

/**
 * The time that the native calls for one certificate take beyond what is usual. A clock measures it, which also counts the
 * time in which this thread waited for a processor. So of a long call, only the part counts that was work, and the peer's
 * share is one of the time in which the thread did not wait. On a busy machine a node may have a processor for a twentieth of
 * the time, and a peer that takes all of it must not seem cheap.
 */
export class CostAccount {
  private readonly clock: Clock;
  private readonly processor: ProcessorTime;
  private excessMs = 0;
  /** The thread's own time when the last call ended. */
  private endedMs = 0;

  constructor(clock: Clock, processor: ProcessorTime) {
    this.clock = clock;
    this.processor = processor;
  }

  /** Call it before a native call, and pass the result to {@link end}. */
  begin(): number {
    const nowMs = this.clock.nowMs();
    this.processor.begin(nowMs);
    return nowMs;
  }

  /** The native call for `bytes`, in datagrams of `segmentBytes`, is over. Returns whether the peer has to go. */
  end(startMs: number, bytes: number, segmentBytes: number = bytes): boolean {
    const datagrams = bytes > segmentBytes ? Math.ceil(bytes / segmentBytes) : 1;
    const nowMs = this.clock.nowMs();
    const tookMs = nowMs - startMs;
    const costMs = tookMs < LONG_MS ? tookMs : this.processor.workOf(tookMs, nowMs);
    const endedMs = Math.max(this.endedMs, this.processor.ownMs(nowMs));
    const allowedMs = datagrams * USUAL_MS + bytes * USUAL_MS_PER_BYTE + (endedMs - this.endedMs) * EXCESS_SHARE;
    this.excessMs = Math.max(0, this.excessMs + costMs - allowedMs);
    this.endedMs = endedMs;
    return this.excessMs > EXCESS_MS_MAX;
  }
}

const REFUSAL_MS = 60_000;
const ACCOUNTS_MAX = 65_536;
const EXCESS_MS_MAX = 300;
/**
 * So much of a processor is no reason to refuse a peer. V8 also collects garbage during native calls, for up to 30 ms at a time
 * in processes with long messages.
 */
const EXCESS_SHARE = 0.1;
/** Whoever waits for a processor mostly does so for longer. */
const LONG_MS = 1;
/**
 * Far above what is usual, also on slow machines: 2.4 us to receive a datagram, 3.6 us to make one, and 0.3 ns for each of
 * its bytes.
 */
const USUAL_MS = 0.1;
const USUAL_MS_PER_BYTE = 0.000_001;

/** What the process has used so far, in milliseconds. */
export interface ProcessorUse {
  /** Processor time of all threads. */
  readonly cpuMs: number;
  /** How long this thread has waited for a processor while others ran. */
  readonly waitedMs: number;
}

/**
 * Tells how much of a call's time was work. On a busy machine a call of microseconds can take many milliseconds by the clock,
 * because its thread has to wait for a processor. To ask for the processor time takes longer than most calls, so a call is
 * compared with a measurement that is some milliseconds old.
 */
class ProcessorTime {
  private readonly measure: () => ProcessorUse;
  private last: ProcessorUse = { cpuMs: 0, waitedMs: 0 };
  private lastMs = Number.NEGATIVE_INFINITY;

  constructor(measure: () => ProcessorUse) {
    this.measure = measure;
  }

  /** Call it when a call begins, with the time of the clock. */
  begin(nowMs: number): void {
    if (nowMs - this.lastMs >= INTERVAL_MS) this.renew(nowMs);
  }

  /** The part of `tookMs` that was work, for a call that ended at `nowMs`. */
  workOf(tookMs: number, nowMs: number): number {
    const before = this.last;
    const { cpuMs, waitedMs } = this.renew(nowMs);
    // The process has no processor time while it is suspended, which is not waiting.
    return Math.max(0, Math.min(tookMs - (waitedMs - before.waitedMs), cpuMs - before.cpuMs));
  }

  /**
   * A clock that stands still while this thread waits for a processor. It can go back by what the thread has waited since the
   * last measurement.
   */
  ownMs(nowMs: number): number {
    return nowMs - this.last.waitedMs;
  }

  private renew(nowMs: number): ProcessorUse {
    this.lastMs = nowMs;
    this.last = this.measure();
    return this.last;
  }
}

/** All nodes of a thread share the measurements, because they would get the same numbers. */
function processorTimeOf(clock: Clock): ProcessorTime {
  const time = processorTimes.get(clock) ?? new ProcessorTime(processorUse);
  processorTimes.set(clock, time);
  return time;
}

const processorTimes = new WeakMap<Clock, ProcessorTime>();

/**
 * The order matters. When Linux is asked for the processor time it notices that a thread's time slice is over, and lets the
 * others run before it answers. The caller has read the clock before, so this wait must not count yet.
 */
function processorUse(): ProcessorUse {
  const waited = waitedMs();
  const { user, system } = process.cpuUsage();
  return { cpuMs: (user + system) / 1_000, waitedMs: waited };
}

/** The second number of Linux' `schedstat`, in nanoseconds there; 0 where there is no such file. */
function waitedMs(): number {
  schedstat ??= openSchedstat();
  if (schedstat === NO_FILE) return 0;
  try {
    const length = readSync(schedstat, text, 0, text.length, 0);
    return Number(text.toString('latin1', 0, length).split(' ', 2)[1] ?? 0) / 1e6;
  } catch {
    schedstat = NO_FILE;
    return 0;
  }
}

function openSchedstat(): number {
  try {
    return openSync('/proc/thread-self/schedstat', 'r');
  } catch {
    return NO_FILE;
  }
}

const NO_FILE = -1;
const text = Buffer.alloc(80);
/** The file of this thread, which stays open. */
let schedstat: number | undefined;
/** A measurement takes 6 us, and so about a thousandth of a processor at most. */
const INTERVAL_MS = 5;
