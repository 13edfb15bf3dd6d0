import type { Clock, Prng } from '../../../src/base/index.js';
import { type LinkShape, LossyLink, transferMs } from '../bottleneck/lossy-link.js';

/** The links of a cluster. Half of the hosts are far: each is behind its own link, or all are behind the same one. */
export class Links {
  /** The bytes of all large packets so far, whether or not they have crossed a link. */
  dataBytes = 0;
  private readonly clock: Clock;
  private readonly random: Prng;
  private readonly shape: LinkShape | undefined;
  /** The name of each host's link; `undefined` for a near host. */
  private readonly names = new Map<string, string | undefined>();
  private readonly links = new Map<string, LossyLink>();
  /** By period, how long the links have needed for large packets. */
  private readonly busyMs: number[] = [];
  /** When the last large packet arrives. */
  private arrivalMs = 0;

  constructor(clock: Clock, random: Prng, shape: LinkShape | undefined) {
    this.clock = clock;
    this.random = random;
    this.shape = shape;
  }

  /** Whether no transfer is in progress. */
  get isIdle(): boolean {
    return this.clock.nowMs() > this.arrivalMs + PAUSE_MS_MAX;
  }

  /** Returns the delay of a packet from one host to another. */
  pass(from: string, to: string, bytes: number): number {
    const { shape } = this;
    if (shape === undefined) return 0;
    const nowMs = this.clock.nowMs();
    const link = this.linkBetween(from, to, shape);
    const delayMs = link?.pass(nowMs, bytes) ?? 0;
    if (bytes < DATA_BYTES_MIN) return delayMs;
    this.dataBytes += bytes;
    this.arrivalMs = Math.max(this.arrivalMs, nowMs + delayMs);
    const period = Math.floor(nowMs / PERIOD_MS);
    if (link !== undefined)
      this.busyMs[period] = (this.busyMs[period] ?? 0) + transferMs(shape, bytes) / UTILISATION_MIN;
    return delayMs;
  }

  /**
   * The moment `forMs` ago, not counting the time that links have needed for large packets. So a time limit grows with
   * the bytes that were sent, and a stall on an idle link is never excused.
   */
  agoMs(forMs: number): number {
    const nowMs = this.clock.nowMs();
    let agoMs = nowMs - forMs;
    for (let period = Math.floor(nowMs / PERIOD_MS); period >= 0 && (period + 1) * PERIOD_MS > agoMs; period -= 1) {
      agoMs -= Math.min(PERIOD_MS, this.busyMs[period] ?? 0);
    }
    return agoMs;
  }

  private linkBetween(from: string, to: string, shape: LinkShape): LossyLink | undefined {
    const [up, down] = [this.nameOf(from), this.nameOf(to)];
    if (up === down) return undefined;
    const name = down === undefined ? `from ${up}` : `to ${down}`;
    const link = this.links.get(name) ?? new LossyLink(shape, this.random.fork(name));
    this.links.set(name, link);
    return link;
  }

  private nameOf(host: string): string | undefined {
    if (!this.names.has(host)) {
      const name = this.shape?.isShared === true ? 'all' : host;
      this.names.set(host, this.random.fork(host).chance(0.5) ? name : undefined);
    }
    return this.names.get(host);
  }
}

/** Heartbeats, calls and small writes are smaller. */
const DATA_BYTES_MIN = 1_000;
/** A transfer sends its next packet within this time of the last arrival. */
const PAUSE_MS_MAX = 500;
const PERIOD_MS = 250;
/** A transfer has to use this share of its link. */
const UTILISATION_MIN = 0.5;
