import type { Prng } from '../../../src/base/index.js';

/** The links of one run with faults. */
export interface LinkShape {
  readonly megabits: number;
  readonly rttMs: number;
  /** The fraction of datagrams that is lost although the queue has space. */
  readonly lossRate: number;
  /** The length of the router's queue, as the time in which it drains. */
  readonly queueMs: number;
  /** Whether several machines are behind the same link. */
  readonly isShared: boolean;
}

export function drawLink(random: Prng): LinkShape {
  const oneOf = (...values: number[]): number => values[random.int(values.length)] as number;
  return {
    megabits: oneOf(4, 4, 10, 50, 1_000),
    rttMs: oneOf(2, 20, 50, 50),
    lossRate: oneOf(0, 0.01, 0.03),
    queueMs: oneOf(20, 100, 300),
    isShared: random.chance(0.5),
  };
}

/** One direction of a link that carries reliable streams: a dropped datagram is sent again, and so arrives late. */
export class LossyLink {
  private readonly shape: LinkShape;
  private readonly random: Prng;
  /** When all bytes so far will have left, including those that have to be sent again. */
  private emptyMs = 0;

  constructor(shape: LinkShape, random: Prng) {
    this.shape = shape;
    this.random = random;
  }

  /** Sends a packet of any size, and returns when all of it will have arrived, in milliseconds from now. */
  pass(nowMs: number, bytes: number): number {
    const { rttMs, queueMs } = this.shape;
    let wireBytes = bytes;
    let resends = 0;
    for (let lost = this.lostOf(Math.ceil(bytes / DATAGRAM_BYTES)); lost > 0; lost = this.lostOf(lost)) {
      wireBytes += lost * Math.min(bytes, DATAGRAM_BYTES);
      resends += 1;
    }
    this.emptyMs = Math.max(this.emptyMs, nowMs) + transferMs(this.shape, wireBytes);
    let waitMs = this.emptyMs - nowMs;
    if (waitMs > queueMs) {
      // The queue overflows. A large packet loses its tail, and a single datagram may find a gap.
      const isSingle = bytes <= DATAGRAM_BYTES;
      if (isSingle) waitMs = queueMs;
      if (!isSingle || this.random.chance(0.5)) resends += 1;
    }
    return rttMs / 2 + waitMs + resends * (rttMs + ACK_DELAY_MS);
  }

  private lostOf(datagrams: number): number {
    let lost = 0;
    for (let left = datagrams; left > 0; left -= 1) if (this.random.chance(this.shape.lossRate)) lost += 1;
    return lost;
  }
}

/** The time in which a link sends some bytes. */
export function transferMs({ megabits }: LinkShape, bytes: number): number {
  return bytes / (megabits * 125);
}

const DATAGRAM_BYTES = 1_200;
/** A sender detects a loss after a round trip and this delay (RFC 9002, section 6.2.1). */
const ACK_DELAY_MS = 25;
