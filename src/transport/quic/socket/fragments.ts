/**
 * A long packet is a QUIC packet of up to 16 KB that travels in several datagrams, its fragments. The binding of quiche takes
 * several microseconds for each packet, whatever its length, so this makes transfers about three times faster. Decision 0014 in
 * the book has the reasons and the limits. A fragment is
 *
 * ```
 *   | 0x3f | connection id, 20 bytes | serial u8 | index u8 | packet length u16 | stride u16 | bytes of the packet |
 * ```
 *
 * It has the bytes from `index * stride` on: `stride` of them, or the rest. The serial counts the long packets of a connection.
 * Nothing here is authenticated, but quiche drops a packet that was put together wrongly.
 */
import { BlockPool } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { CONNECTION_ID_BYTES } from './connection-id.js';

/** The first byte of a fragment. It is neither that of a QUIC packet nor that of gossip. */
export const FRAGMENT = 0x3f;
export const SERIAL_AT = 1 + CONNECTION_ID_BYTES;
export const INDEX_AT = SERIAL_AT + 1;
export const PACKET_BYTES_AT = INDEX_AT + 1;
export const STRIDE_AT = PACKET_BYTES_AT + 2;
export const HEADER_BYTES = STRIDE_AT + 2;
/** quiche makes no longer packets. */
export const PACKET_BYTES_MAX = 16_383;
/** Two of them carry a packet, and eight with their headers stay below 64 KiB, above which the kernel does not keep them joined. */
export const FRAGMENT_BYTES_MAX = 8_176;
/** So a packet has at most 16 fragments, and a peer cannot cause much work with few bytes. */
const STRIDE_MIN = 1_024;

/** Returns the offset behind the fragment at `start`, or -1 if there is no well-formed one. */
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
 * Returns the offset behind the fragments for one connection that follow each other from `start` on, in a message that the kernel
 * has joined. They find their connection together. What does not begin with a well-formed fragment goes to the end.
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

/** Four random bytes of the ids are enough. A fragment that goes to the wrong connection is as good as lost. */
function isSameId(message: Buffer, a: number, b: number): boolean {
  return u16(message, a + 1) === u16(message, b + 1) && u16(message, a + 3) === u16(message, b + 3);
}

/** As `readUInt16BE`, whose checks take a twentieth of a receiver's time. */
function u16(bytes: Buffer, at: number): number {
  return ((bytes[at] as number) << 8) | (bytes[at + 1] as number);
}

/** Where fragments are written: `next` returns the buffer for one, and `add` takes what was written into it. */
interface DatagramSink {
  next(host: string, port: number, segmentBytes: number): Buffer;
  add(size: number): boolean;
}

/** Cuts the long packets of one connection into fragments. */
export class Fragmenter {
  /** The buffer for the next packet. A packet that fills it has fragments of equal length, so the batch goes on behind it. */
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
   * Adds the first `size` bytes of `packet` to the batch: as they are if they fit into a datagram, otherwise in fragments. Returns
   * false if the kernel's buffer is full.
   */
  send(size: number, batch: DatagramSink, host: string, port: number): boolean {
    const { header, stride, parts, datagramBytes } = this;
    if (size <= datagramBytes) return batch.add(PACKET.copy(batch.next(host, port, datagramBytes), 0, 0, size));
    header[SERIAL_AT] = (header[SERIAL_AT] as number) + 1;
    header.writeUInt16BE(size, PACKET_BYTES_AT);
    let hasRoom = true;
    for (let index = 0, at = 0; at < size; index += 1, at += stride) {
      const part = size - at >= stride ? (parts[index] as Buffer) : PACKET.subarray(at, size);
      const place = batch.next(host, port, datagramBytes);
      header[INDEX_AT] = index;
      place.set(header);
      place.set(part, HEADER_BYTES);
      if (!batch.add(HEADER_BYTES + part.length)) hasRoom = false;
    }
    return hasRoom;
  }
}

/** One is enough for all connections, because a packet is cut as soon as it was made. */
const PACKET = Buffer.allocUnsafeSlow(PACKET_BYTES_MAX);

/** The connection of a {@link Reassembly}. */
export interface PacketReceiver {
  /** `packet` is valid only during the call. `isLast` is false if more packets may follow at once. */
  receive(packet: Buffer, isLast: boolean): void;
  readonly buffers: { change(bytes: number): void };
}

/**
 * Puts the long packets of a connection together. Fragments may come in any order and several times. At most four packets are
 * incomplete at a time: a later one takes the place of the fourth before it, which is lost then, and QUIC repeats its data.
 */
export class Reassembly {
  private readonly receiver: PacketReceiver;
  private readonly counters: EndpointCounters;
  private readonly places: (Incomplete | undefined)[] = new Array(PLACES).fill(undefined);

  constructor(receiver: PacketReceiver, counters: EndpointCounters) {
    this.receiver = receiver;
    this.counters = counters;
  }

  /**
   * Takes fragments that follow each other. The endpoint has counted them as one datagram.
   *
   * @param isLast false if other datagrams have arrived together with them, which follow
   */
  add(fragments: Buffer, isLast: boolean): void {
    const { counters } = this;
    for (let start = 0; start < fragments.length; ) {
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
    this.places[packet.serial % PLACES] = undefined;
    this.receiver.buffers.change(-PACKET_BYTES_MAX);
    this.receiver.receive(packet.block.subarray(0, packet.length), isLast);
    blocks.release(packet.block);
  }

  private packetOf(fragments: Buffer, start: number): Incomplete {
    const serial = fragments[start + SERIAL_AT] as number;
    const length = u16(fragments, start + PACKET_BYTES_AT);
    const stride = u16(fragments, start + STRIDE_AT);
    const before = this.places[serial % PLACES];
    if (before?.serial === serial && before.length === length && before.stride === stride) return before;
    const missing = (1 << Math.ceil(length / stride)) - 1;
    const packet = { serial, length, stride, missing, block: before?.block ?? blocks.acquire() };
    this.places[serial % PLACES] = packet;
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

const PLACES = 4;
const blocks = new BlockPool(PACKET_BYTES_MAX, 16);
