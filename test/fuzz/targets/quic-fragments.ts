import { ok } from 'node:assert';
import { EndpointCounters } from '../../../src/transport/endpoint-counters.js';
import { CoalescedDatagrams } from '../../../src/transport/quic/socket/coalesced-datagrams.js';
import { FRAGMENT, Fragmenter, PACKET_BYTES_MAX, Reassembly } from '../../../src/transport/quic/socket/fragments.js';

export function seeds(): Uint8Array[] {
  const fragmenter = new Fragmenter(Buffer.alloc(20, 7), 1_200);
  const message = Buffer.alloc(8_000);
  let end = 0;
  const add = (bytes: number): boolean => {
    end += bytes;
    return true;
  };
  return [1_201, 1_300, 100].map((size) => {
    fragmenter.send(size, { next: () => message.subarray(end), add }, 'host', 1);
    return Buffer.from(message.subarray(0, end));
  });
}

/** The input is a batch of datagrams coalesced by UDP GRO. */
export function fuzz(message: Buffer): void {
  let heldBytes = 0;
  let packetBytes = 0;
  const change = (bytes: number): void => {
    heldBytes += bytes;
    ok(heldBytes >= 0 && heldBytes <= 4 * PACKET_BYTES_MAX);
  };
  const receive = ({ length }: Buffer): void => {
    packetBytes += length;
  };
  const reassembly = new Reassembly({ receive, buffers: { change } }, new EndpointCounters());
  const joined = new CoalescedDatagrams();
  for (let start = 0; start < message.length;) {
    const end = joined.end(message, start);
    ok(end > start && end <= message.length, 'a datagram is empty or ends behind its message');
    if (message[start] === FRAGMENT) reassembly.add(message.subarray(start, end), end === message.length);
    start = end;
  }
  ok(packetBytes <= message.length, 'packets have bytes that nobody has sent');
}
