import { isQuicByte } from '../../endpoint.js';
import { CONNECTION_ID_BYTES } from './connection-id.js';
import { FRAGMENT, fragmentsEnd } from './fragments.js';
import { LONG_HEADER } from './long-header.js';

/**
 * Splits a message that UDP GRO has coalesced from several datagrams. All have the size of the first, except that the
 * last may be smaller. The kernel reports that size, but Node.js does not expose it. So it is inferred from the
 * contents, without help from the sender: all packets of a connection contain its random id, and datagrams of the other
 * protocol on the port have a common prefix (`DatagramOptions.prefixBytes`).
 *
 * Fragments carry their length, and those of one connection stay together.
 *
 * Long-header packets may share a datagram. They carry their length, so the connection splits them. A short-header
 * packet after them is split off only if another one follows it.
 *
 * GRO can also coalesce datagrams of different connections. If the first connection has no second datagram in the
 * message, they are mistaken for one datagram, which quiche cannot decrypt, and the sender retransmits them.
 */
export class CoalescedDatagrams {
  /** The length of the common prefix of foreign datagrams; 0 if they have none. */
  foreignPrefixBytes = 0;
  /** The most recently detected datagram size. The next message probably has the same. */
  private lastBytes = 0;
  /** Whether the length of the datagrams in this message is known. */
  private isKnown = false;

  /** Returns the end offset of the datagram at `start`. Call it for the datagrams of a message in order. */
  end(message: Buffer, start: number): number {
    if (start === 0) this.isKnown = false;
    if (this.isKnown) return Math.min(start + this.lastBytes, message.length);
    if (message.length - start <= DATAGRAM_BYTES_MIN) return message.length;
    const first = message[start] as number;
    if (first === FRAGMENT) return fragmentsEnd(message, start);
    if (!isQuicByte(first)) return this.next(message, start, 0, this.foreignPrefixBytes);
    if ((first & LONG_HEADER) === 0) return this.next(message, start, 1, CONNECTION_ID_BYTES);
    return firstShortHeader(message, start);
  }

  /**
   * Returns the end offset of the run of short-header datagrams with the same connection id as the one from `start` to
   * `end`. They can be routed together.
   */
  runEnd(message: Buffer, start: number, end: number): number {
    if (!this.isKnown || !isShortHeader(message[start] as number) || end - start < DATAGRAM_BYTES_MIN) return end;
    let at = end;
    while (
      at + DATAGRAM_BYTES_MIN <= message.length &&
      isShortHeader(message[at] as number) &&
      this.areEqual(message, start + 1, at + 1, CONNECTION_ID_BYTES)
    ) {
      at += end - start;
    }
    return Math.min(at, message.length);
  }

  /** Finds the next datagram by the `size` bytes at offset `at` that it shares with the one at `start`. */
  private next(message: Buffer, start: number, at: number, size: number): number {
    if (size === 0) return message.length;
    const from = start + at;
    if (!this.areEqual(message, from, from + this.lastBytes, COMPARED_BYTES)) {
      const found = this.findRepetition(message, from, size);
      if (found < 0) return message.length;
      this.lastBytes = found - from;
    }
    this.isKnown = true;
    return start + this.lastBytes;
  }

  /** Returns where the `size` bytes at `from` occur in a later datagram, or -1. */
  private findRepetition(message: Buffer, from: number, size: number): number {
    const start = from + DATAGRAM_BYTES_MIN;
    if (message.length > SCANNED_BYTES_MAX) return indexOf(message, message.subarray(from, from + size), start);
    const first = message[from];
    for (let at = start, last = message.length - size; at <= last; at += 1) {
      if (message[at] === first && this.areEqual(message, from, at, size)) return at;
    }
    return -1;
  }

  /** Whether the `size` bytes at `a` equal those at `b`. */
  private areEqual(message: Buffer, a: number, b: number, size: number): boolean {
    if (b === a || b + size > message.length) return false;
    for (let i = 0; i < size; i += 1) if (message[a + i] !== message[b + i]) return false;
    return true;
  }
}

function isShortHeader(first: number): boolean {
  return (first & (LONG_HEADER | FIXED_BIT)) === FIXED_BIT;
}

/** Returns the offset of the first short-header packet after the long-header packets at `start`. */
function firstShortHeader(message: Buffer, start: number): number {
  const idBytes = message[start + LONG_ID_AT - 1];
  if (idBytes !== CONNECTION_ID_BYTES) return message.length;
  const id = message.subarray(start + LONG_ID_AT, start + LONG_ID_AT + idBytes);
  let at = start + LONG_ID_AT;
  for (let packet = 0; packet < PACKETS_MAX; packet += 1) {
    at = indexOf(message, id, at + idBytes);
    if (at < 0) return message.length;
    const isLong = message[at - 1] === idBytes && ((message[at - LONG_ID_AT] as number) & LONG_HEADER) !== 0;
    // A final packet may share the datagram, because quiche reads it to the end.
    if (!isLong) return indexOf(message, id, at + idBytes) < 0 ? message.length : at - 1;
  }
  return message.length;
}

/** Searches no further than the largest datagram that can be coalesced. */
function indexOf(message: Buffer, bytes: Buffer, from: number): number {
  if (message.length - from <= COALESCED_BYTES_MAX) return message.indexOf(bytes, from);
  const found = message.subarray(from, from + COALESCED_BYTES_MAX).indexOf(bytes);
  return found < 0 ? found : from + found;
}

/** The payload of a jumbo frame. Larger datagrams are not coalesced. */
export const COALESCED_BYTES_MAX = 9_000;
const FIXED_BIT = 0x40;
/** In a long header, flags, version and the length of the connection id come before the id. */
const LONG_ID_AT = 6;
/** One byte of flags, the connection id, and the minimum of 20 bytes for an encrypted packet. */
const DATAGRAM_BYTES_MIN = 41;
const COMPARED_BYTES = 8;
/** Up to this size, a loop is cheaper than the native call of `Buffer.indexOf`. */
const SCANNED_BYTES_MAX = 1_500;
/** A handshake datagram has up to three kinds of packets, and a few datagrams may be coalesced. */
const PACKETS_MAX = 16;
