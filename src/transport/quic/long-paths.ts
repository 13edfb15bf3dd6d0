import type { Clock } from '../../base/index.js';

/** Returns the record of the process that uses this clock. All its sockets share it. */
export function longPathsOf(clock: Clock): LongPaths {
  return records.getOrInsertComputed(clock, () => new LongPaths());
}

/**
 * Tells which hosts are far away, by the lowest RTT of any connection with them. A busy peer can only add to an RTT, so
 * one low value proves that a path is short.
 */
export class LongPaths {
  /** Whether the path to a host is long, in two generations. A host moves to the current one whenever it is recorded. */
  private current = new Map<string, boolean>();
  private previous = new Map<string, boolean>();
  private generationEndMs = 0;

  has(host: string): boolean {
    return this.isLong(host) === true;
  }

  /** @param rttMs reads the RTT from quiche, which is unnecessary once the path is known to be short */
  record(host: string, rttMs: () => number, nowMs: number): void {
    if (nowMs >= this.generationEndMs || this.current.size >= GENERATION_HOSTS_MAX) {
      this.previous = this.current;
      this.current = new Map();
      this.generationEndMs = nowMs + GENERATION_MS;
    }
    this.current.set(host, this.isLong(host) !== false && rttMs() >= LONG_RTT_MS);
  }

  private isLong(host: string): boolean | undefined {
    return this.current.get(host) ?? this.previous.get(host);
  }
}

const records = new WeakMap<Clock, LongPaths>();
const LONG_RTT_MS = 10;
const GENERATION_MS = 600_000;
/** Twice the default of `transport.connectionsMax`, so that no connected host is forgotten. */
const GENERATION_HOSTS_MAX = 65_536;
