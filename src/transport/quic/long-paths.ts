import type { Clock } from '../../base/index.js';

/** Returns the record of the process that uses this clock. All its sockets share it. */
export function longPathsOf(clock: Clock): LongPaths {
  const paths = records.get(clock) ?? new LongPaths();
  records.set(clock, paths);
  return paths;
}

/**
 * Tells which hosts are far away, by the lowest RTT of any connection with them. A busy peer can only add to an RTT, so
 * one low value proves that a path is short.
 */
export class LongPaths {
  /** Least recently seen first. */
  private readonly hosts = new Map<string, { readonly isLong: boolean; readonly seenMs: number }>();

  has(host: string): boolean {
    return this.hosts.get(host)?.isLong === true;
  }

  /** @param rttMs a call into quiche, which is saved once the path is known to be short */
  record(host: string, rttMs: () => number, nowMs: number): void {
    for (const [other, { seenMs }] of this.hosts) {
      if (nowMs - seenMs < FORGET_MS) break;
      this.hosts.delete(other);
    }
    const isLong = this.hosts.get(host)?.isLong !== false && rttMs() >= LONG_RTT_MS;
    this.hosts.delete(host);
    this.hosts.set(host, { isLong, seenMs: nowMs });
  }
}

const records = new WeakMap<Clock, LongPaths>();
const LONG_RTT_MS = 10;
/** A host is forgotten this long after its last connection. */
const FORGET_MS = 600_000;
