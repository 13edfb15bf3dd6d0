import { BlockPool } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import {
  fragmentEnd,
  HEADER_BYTES,
  INDEX_AT,
  PACKET_BYTES_AT,
  PACKET_BYTES_MAX,
  SERIAL_AT,
  STRIDE_AT,
  u16,
} from '../socket/fragments.js';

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
