/**
 * A long packet is a QUIC packet of up to 16 KB that is sent as several datagrams, its fragments. The quiche binding
 * takes several microseconds per packet, regardless of size, so this makes transfers about 3 times as fast. Decision
 * 0014 in the book has the rationale and the limits. The format of a fragment:
 *
 * ```
 * | 0x3f | connection id, 20 bytes | serial u8 | index u8 | packet length u16 | stride u16 | bytes of the packet |
 * ```
 *
 * It carries `stride` bytes from offset `index * stride`, or the remainder. The serial numbers the long packets of a
 * connection. The header is not authenticated, but quiche drops a wrongly reassembled packet.
 */
import { blocks } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { CONNECTION_ID_BYTES } from './connection-id.js';

/** The first byte of a fragment, distinct from those of QUIC packets and gossip. */
export const FRAGMENT = 0x3f;
export const SERIAL_AT = 1 + CONNECTION_ID_BYTES;
export const INDEX_AT = SERIAL_AT + 1;
export const PACKET_BYTES_AT = INDEX_AT + 1;
export const STRIDE_AT = PACKET_BYTES_AT + 2;
export const HEADER_BYTES = STRIDE_AT + 2;
/** The largest packet that quiche produces. */
export const PACKET_BYTES_MAX = 16_383;
/** Two fragments carry a packet, and eight with their headers stay below 64 KiB, the limit for UDP GRO. */
export const FRAGMENT_BYTES_MAX = 8_176;
/** Limits a packet to 16 fragments, so that a peer cannot cause much work with few bytes. */
const STRIDE_MIN = 1_024;

/** Returns the end offset of the fragment at `start`, or -1 if it is malformed. */
export function fragmentEnd(bytes: Buffer, start: number): number {
  if (bytes[start] !== FRAGMENT || start + HEADER_BYTES >= bytes.length) return -1;
  const packetBytes = u16(bytes, start + PACKET_BYTES_AT);
  const stride = u16(bytes, start + STRIDE_AT);
  if (stride < STRIDE_MIN || packetBytes <= stride || packetBytes > PACKET_BYTES_MAX) return -1;
  const rest = packetBytes - (bytes[start + INDEX_AT] as number) * stride;
  const end = start + HEADER_BYTES + Math.min(stride, rest);
  return rest > 0 && end <= bytes.length ? end : -1;
}

/**
 * Returns the end offset of the run of fragments for one connection that begins at `start` in a GRO buffer. The run is
 * routed as a unit. If the first fragment is malformed, the run extends to the end of the buffer.
 */
export function fragmentsEnd(message: Buffer, start: number): number {
  let end = fragmentEnd(message, start);
  if (end < 0) return message.length;
  for (;;) {
    const next = fragmentEnd(message, end);
    if (next < 0 || !isSameId(message, start, end)) return end;
    end = next;
  }
}

/** Four random bytes of the ids suffice. A fragment routed to the wrong connection is merely lost. */
function isSameId(message: Buffer, a: number, b: number): boolean {
  return u16(message, a + 1) === u16(message, b + 1) && u16(message, a + 3) === u16(message, b + 3);
}

/** Like `readUInt16BE`, without its checks, which take 5 % of a receiver's time. */
function u16(bytes: Buffer, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

/** Where fragments are written: `next` returns the buffer for one, and `add` commits what was written to it. */
interface DatagramSink {
  next(host: string, port: number, segmentBytes: number): Buffer;
  add(size: number): boolean;
}

/** Splits the long packets of one connection into fragments. */
export class Fragmenter {
  /**
   * The buffer for the next packet. A packet that fills it has equal-sized fragments, so the GSO batch can continue.
   */
  readonly packet: Buffer;
  readonly datagramBytes: number;
  private readonly stride: number;
  private readonly header = Buffer.alloc(HEADER_BYTES);
  /** The parts of `packet`, one for each fragment. */
  private readonly parts: Buffer[];

  /** @param datagramBytes the length of a fragment, from 1,200 to {@link FRAGMENT_BYTES_MAX} */
  constructor(peerId: Uint8Array, datagramBytes: number) {
    const stride = datagramBytes - HEADER_BYTES;
    const length = Math.floor(PACKET_BYTES_MAX / stride);
    this.datagramBytes = datagramBytes;
    this.stride = stride;
    this.packet = PACKET.subarray(0, length * stride);
    this.parts = Array.from({ length }, (_, i) => PACKET.subarray(i * stride, (i + 1) * stride));
    this.header[0] = FRAGMENT;
    this.header.set(peerId, 1);
    this.header.writeUInt16BE(stride, STRIDE_AT);
  }

  /** How many datagrams a packet of `size` bytes needs. */
  datagramsOf(size: number): number {
    return size <= this.datagramBytes ? 1 : Math.ceil(size / this.stride);
  }

  /**
   * Adds the first `size` bytes of `packet` to the batch: unchanged if they fit in a datagram, otherwise as fragments.
   * Returns false if the socket's send buffer is full.
   */
  send(size: number, batch: DatagramSink, host: string, port: number): boolean {
    const { header, stride, parts, datagramBytes } = this;
    if (size <= datagramBytes) return batch.add(PACKET.copy(batch.next(host, port, datagramBytes), 0, 0, size));
    header[SERIAL_AT] = (header[SERIAL_AT] as number) + 1;
    header.writeUInt16BE(size, PACKET_BYTES_AT);
    let hasSpace = true;
    for (let index = 0, at = 0; at < size; index += 1, at += stride) {
      const part = size - at >= stride ? (parts[index] as Buffer) : PACKET.subarray(at, size);
      const datagram = batch.next(host, port, datagramBytes);
      header[INDEX_AT] = index;
      datagram.set(header);
      datagram.set(part, HEADER_BYTES);
      if (!batch.add(HEADER_BYTES + part.length)) hasSpace = false;
    }
    return hasSpace;
  }
}

/** Shared by all connections, because a packet is fragmented as soon as it is written. */
const PACKET = Buffer.allocUnsafeSlow(PACKET_BYTES_MAX);

/** The connection of a {@link Reassembly}. */
export interface PacketReceiver {
  /** `packet` is valid only during the call. `isLast` is false if more packets may follow immediately. */
  receive(packet: Buffer, isLast: boolean): void;
  readonly buffers: { change(bytes: number): void };
}

/**
 * Reassembles the long packets of a connection. Fragments may be reordered or duplicated. At most 4 packets are
 * incomplete at a time: a new one evicts the one 4 serials before it, whose data QUIC then retransmits.
 */
export class Reassembly {
  private readonly receiver: PacketReceiver;
  private readonly counters: EndpointCounters;
  private readonly slots: (Incomplete | undefined)[] = new Array(SLOTS).fill(undefined);

  constructor(receiver: PacketReceiver, counters: EndpointCounters) {
    this.receiver = receiver;
    this.counters = counters;
  }

  /**
   * Adds a run of consecutive fragments, which the endpoint has counted as one datagram.
   *
   * @param isLast false if more datagrams from the same read follow
   */
  add(fragments: Buffer, isLast: boolean): void {
    const { counters } = this;
    for (let start = 0; start < fragments.length;) {
      const end = fragmentEnd(fragments, start);
      if (end < 0) {
        counters.droppedMalformed += 1;
        return;
      }
      counters.fragmentsReceived += 1;
      if (start > 0) {
        counters.datagramsReceived += 1;
        counters.datagramsJoined += 1;
      }
      this.addOne(fragments, start, end, isLast && end === fragments.length);
      start = end;
    }
  }

  private addOne(fragments: Buffer, start: number, end: number, isLast: boolean): void {
    const packet = this.packetOf(fragments, start);
    const index = fragments[start + INDEX_AT] as number;
    if ((packet.missing & (1 << index)) === 0) return;
    packet.missing &= ~(1 << index);
    fragments.copy(packet.block, index * packet.stride, start + HEADER_BYTES, end);
    if (packet.missing !== 0) return;
    this.slots[packet.serial % SLOTS] = undefined;
    this.receiver.buffers.change(-PACKET_BYTES_MAX);
    this.receiver.receive(packet.block.subarray(0, packet.length), isLast);
    blocks.release(packet.block);
  }

  private packetOf(fragments: Buffer, start: number): Incomplete {
    const serial = fragments[start + SERIAL_AT] as number;
    const length = u16(fragments, start + PACKET_BYTES_AT);
    const stride = u16(fragments, start + STRIDE_AT);
    const before = this.slots[serial % SLOTS];
    if (before?.serial === serial && before.length === length && before.stride === stride) return before;
    const missing = (1 << Math.ceil(length / stride)) - 1;
    const packet = { serial, length, stride, missing, block: before?.block ?? blocks.acquire(PACKET_BYTES_MAX) };
    this.slots[serial % SLOTS] = packet;
    if (before === undefined) this.receiver.buffers.change(PACKET_BYTES_MAX);
    return packet;
  }
}

interface Incomplete {
  readonly serial: number;
  readonly length: number;
  readonly stride: number;
  /** One bit for each fragment that has not arrived. */
  missing: number;
  readonly block: Buffer;
}

const SLOTS = 4;
