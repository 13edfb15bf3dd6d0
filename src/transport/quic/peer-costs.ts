import { openSync, readSync } from 'node:fs';
import type { Clock } from '../../base/index.js';

/**
 * Detects peers whose datagrams cost much CPU time and carry little data. quiche 0.18 has bugs that let a peer make
 * single datagrams take 100 ms or more (CVE-2024-1410, and CVE-2023-6193 on the sending side), and there will be
 * others. Such a peer is disconnected, and its certificate is rejected for a minute.
 *
 * Only time in native calls counts, and only after the handshake, so that many clients with the same certificate can
 * connect concurrently. All sockets of a node share one instance.
 */
export class PeerCosts {
  private readonly clock: Clock;
  private readonly cpu: CpuTime;
  private readonly accounts = new Map<string, CostAccount>();
  private readonly refusedUntilMs = new Map<string, number>();

  /** @param measure replaced in tests */
  constructor(clock: Clock, measure?: () => CpuUsage) {
    this.clock = clock;
    this.cpu = measure === undefined ? cpuTimeOf(clock) : new CpuTime(measure);
  }

  /** The account of a certificate. All its connections share it, so that reconnecting does not reset it. */
  accountOf(fingerprint: string): CostAccount {
    let account = this.accounts.get(fingerprint);
    if (account === undefined) {
      if (this.accounts.size >= ACCOUNTS_MAX) this.accounts.clear();
      account = new CostAccount(this.clock, this.cpu);
      this.accounts.set(fingerprint, account);
    }
    return account;
  }

  /** Rejects a certificate for a minute. */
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
 * The excess time that native calls take for one certificate. It is measured in elapsed time, which includes time that
 * this thread spent waiting for a CPU. So only the CPU time of a slow call is charged, and the peer's share is relative
 * to the time in which the thread was not waiting. On a busy host a node may get a CPU only 5 % of the time, and a peer
 * that uses all of that must not appear cheap.
 */
export class CostAccount {
  private readonly clock: Clock;
  private readonly cpu: CpuTime;
  private excessMs = 0;
  private suspectUntilMs = Number.NEGATIVE_INFINITY;
  /** The value of `ownMs` when the last call ended. */
  private endedMs = 0;

  constructor(clock: Clock, cpu: CpuTime) {
    this.clock = clock;
    this.cpu = cpu;
  }

  /** Call it before a native call, and pass the result to {@link end}. */
  begin(): number {
    const nowMs = this.clock.nowMs();
    this.cpu.begin(nowMs, nowMs < this.suspectUntilMs ? SAMPLE_MS.suspect : SAMPLE_MS.usual);
    return nowMs;
  }

  /** Ends a native call for `bytes`, in datagrams of `segmentBytes`. Returns whether the peer must be disconnected. */
  end(startMs: number, bytes: number, segmentBytes: number = bytes): boolean {
    const datagrams = bytes > segmentBytes ? Math.ceil(bytes / segmentBytes) : 1;
    const nowMs = this.clock.nowMs();
    const tookMs = nowMs - startMs;
    if (tookMs >= SLOW_MS) this.suspectUntilMs = Math.max(this.suspectUntilMs, nowMs + tookMs * SUSPICION_FACTOR);
    const costMs = tookMs < SLOW_MS ? tookMs : this.cpu.workOf(tookMs, nowMs);
    const endedMs = Math.max(this.endedMs, this.cpu.ownMs(nowMs));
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
 * The fraction of a CPU that a peer may use in excess. V8 also collects garbage during native calls, for up to 30 ms at
 * a time in processes with large messages.
 */
const EXCESS_SHARE = 0.1;
/** A slow call makes its peer suspect for this multiple of its duration. Rarer ones stay far below the share. */
const SUSPICION_FACTOR = 5 / EXCESS_SHARE;
/** A wait for a CPU usually takes longer than this. */
const SLOW_MS = 1;
/**
 * Far above the normal cost, even on slow machines: 2.4 us to receive a datagram, 3.6 us to create one, and 0.3 ns per
 * byte.
 */
const USUAL_MS = 0.1;
const USUAL_MS_PER_BYTE = 0.000_001;

/** What the process has used so far, in milliseconds. */
export interface CpuUsage {
  /** CPU time of all threads. */
  readonly cpuMs: number;
  /** How long this thread has waited for a CPU (run-queue delay). */
  readonly waitedMs: number;
}

/**
 * Determines how much of a call's duration was CPU time. On a busy host a call of microseconds can take many
 * milliseconds, because its thread waits for a CPU. Reading the CPU time takes longer than most calls, so a call is
 * compared with an earlier sample.
 */
class CpuTime {
  private readonly measure: () => CpuUsage;
  private last: CpuUsage = { cpuMs: 0, waitedMs: 0 };
  private lastMs = Number.NEGATIVE_INFINITY;
  /** How many CPUs the process kept busy between the last two samples. */
  private busyCpus = 0;

  constructor(measure: () => CpuUsage) {
    this.measure = measure;
  }

  /** Call it when a call starts, with the current time. */
  begin(nowMs: number, sampleAgeMsMax: number): void {
    if (nowMs - this.lastMs >= sampleAgeMsMax) this.renew(nowMs);
  }

  /** The part of `tookMs` that was CPU time, for a call that ended at `nowMs`. */
  workOf(tookMs: number, nowMs: number): number {
    const before = this.last;
    // An old sample is extrapolated, or a suspension would charge the peer for the earlier work of all threads.
    const cpuAtStartMs = before.cpuMs + this.busyCpus * Math.max(0, nowMs - tookMs - this.lastMs - SAMPLE_MS.suspect);
    const { cpuMs, waitedMs } = this.renew(nowMs);
    // A suspended process neither waits nor uses CPU time, so cap the result by the CPU time.
    return Math.max(0, Math.min(tookMs - (waitedMs - before.waitedMs), cpuMs - cpuAtStartMs));
  }

  /**
   * A clock that is paused while this thread waits for a CPU. It can jump back by the time waited since the last
   * sample.
   */
  ownMs(nowMs: number): number {
    return nowMs - this.last.waitedMs;
  }

  private renew(nowMs: number): CpuUsage {
    const usage = this.measure();
    this.busyCpus = (usage.cpuMs - this.last.cpuMs) / Math.max(SLOW_MS, nowMs - this.lastMs);
    this.lastMs = nowMs;
    this.last = usage;
    return usage;
  }
}

/** All nodes in a thread share the samples, which would be identical anyway. */
function cpuTimeOf(clock: Clock): CpuTime {
  return cpuTimes.getOrInsertComputed(clock, () => new CpuTime(cpuUse));
}

const cpuTimes = new WeakMap<Clock, CpuTime>();

/**
 * The order matters. When asked for the CPU time, Linux notices that a thread's time slice is over, and runs other
 * threads before returning. The caller has already read the clock, so that wait must not be counted yet.
 */
function cpuUse(): CpuUsage {
  const waited = waitedMs();
  const { user, system } = process.cpuUsage();
  return { cpuMs: (user + system) / 1_000, waitedMs: waited };
}

/** The second field of Linux's `schedstat`, converted from nanoseconds; 0 if the file does not exist. */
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
/** This thread's file descriptor, which stays open. */
let schedstat: number | undefined;
/**
 * The maximum age of a sample. With cold caches, taking one costs a tenth of a whole call, so they are frequent only for
 * a suspect peer.
 */
const SAMPLE_MS = { usual: 50, suspect: 5 };
