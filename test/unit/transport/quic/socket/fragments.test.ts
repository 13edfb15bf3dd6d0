import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { Prng } from '../../../../../src/base/index.js';
import { EndpointCounters } from '../../../../../src/transport/endpoint-counters.js';
import { CoalescedDatagrams } from '../../../../../src/transport/quic/socket/coalesced-datagrams.js';
import { newConnectionId, supportsFragments } from '../../../../../src/transport/quic/socket/connection-id.js';
import {
  FRAGMENT_BYTES_MAX,
  Fragmenter,
  fragmentEnd,
  PACKET_BYTES_MAX,
  Reassembly,
} from '../../../../../src/transport/quic/socket/fragments.js';

const ID = Buffer.alloc(20, 0xab);

/** Returns a random packet of `size` bytes, and the datagrams that carry it. */
function cut(fragmenter: Fragmenter, size: number): { packet: Buffer; datagrams: Buffer[] } {
  const packet = randomBytes(size);
  packet.copy(fragmenter.packet);
  const datagrams: Buffer[] = [];
  let slot = Buffer.alloc(0);
  const batch = {
    next: (_host: string, _port: number, bytes: number) => {
      slot = Buffer.alloc(bytes);
      return slot;
    },
    add: (bytes: number) => datagrams.push(slot.subarray(0, bytes)) > 0,
  };
  fragmenter.send(size, batch, 'host', 1);
  expect(datagrams).to.have.length(fragmenter.datagramsOf(size));
  return { packet, datagrams };
}

function receiver() {
  const got = { packets: [] as Buffer[], lasts: [] as boolean[], heldBytes: 0, counters: new EndpointCounters() };
  const receive = (packet: Buffer, isLast: boolean): void => {
    got.packets.push(Buffer.from(packet));
    got.lasts.push(isLast);
  };
  const change = (bytes: number): void => {
    got.heldBytes += bytes;
  };
  return { got, reassembly: new Reassembly({ receive, buffers: { change } }, got.counters) };
}

describe('fragments of long packets', () => {
  it('yield the packet once, in whatever order they arrive', async () => {
    const datagramBytes = fc.integer({ min: 1_200, max: FRAGMENT_BYTES_MAX });
    await fc.assert(
      fc.property(datagramBytes, fc.nat(), fc.nat(), (bytes, any, seed) => {
        const fragmenter = new Fragmenter(ID, bytes);
        const { packet, datagrams } = cut(fragmenter, bytes + 1 + (any % (fragmenter.packet.length - bytes)));
        const random = new Prng(seed);
        const shuffled = datagrams.map((datagram) => ({ datagram, at: random.float() })).sort((a, b) => a.at - b.at);
        const { got, reassembly } = receiver();
        for (const { datagram } of shuffled.slice(1).flatMap((one) => [one, one])) reassembly.add(datagram, true);
        expect(got.packets).to.deep.equal([]);
        reassembly.add(shuffled[0]?.datagram as Buffer, true);
        expect(got.packets).to.deep.equal([packet]);
        expect(got.heldBytes).to.equal(0);
      }),
    );
  });

  it('are not used for a packet that fits into a datagram', () => {
    const { packet, datagrams } = cut(new Fragmenter(ID, 1_350), 1_350);
    expect(datagrams).to.deep.equal([packet]);
  });

  it('have the format that the book documents', () => {
    const { packet, datagrams } = cut(new Fragmenter(ID, 1_350), 2_000);
    const head = (index: number) => Buffer.of(0x3f, ...ID, 1, index, 0x07, 0xd0, 0x05, 0x2b);
    expect(datagrams).to.deep.equal([
      Buffer.concat([head(0), packet.subarray(0, 1_323)]),
      Buffer.concat([head(1), packet.subarray(1_323)]),
    ]);
  });

  it('take the memory of four packets, however many stay incomplete', () => {
    const fragmenter = new Fragmenter(ID, 1_350);
    const { got, reassembly } = receiver();
    for (let i = 0; i < 1_001; i += 1) reassembly.add(cut(fragmenter, 5_000).datagrams[1] as Buffer, true);
    expect(got.heldBytes).to.equal(4 * PACKET_BYTES_MAX);
    const { packet, datagrams } = cut(fragmenter, 5_000);
    reassembly.add(Buffer.concat(datagrams), true);
    expect(got.packets).to.deep.equal([packet]);
  });

  it('that GRO has coalesced stay together, up to a datagram of another kind or connection', () => {
    const fragmenter = new Fragmenter(ID, 1_350);
    const sent = [1, 2].map(() => cut(fragmenter, fragmenter.packet.length));
    const own = Buffer.concat(sent.flatMap(({ datagrams }) => datagrams));
    const other = cut(new Fragmenter(Buffer.alloc(20, 1), 1_350), 2_000).datagrams[0] as Buffer;
    for (const next of [other, Buffer.alloc(100, 0x40)]) {
      expect(new CoalescedDatagrams().end(Buffer.concat([own, next]), 0)).to.equal(own.length);
    }
    const { got, reassembly } = receiver();
    reassembly.add(own, true);
    expect(got.packets).to.deep.equal(sent.map(({ packet }) => packet));
    expect(got.lasts).to.deep.equal([false, true]);
    expect(got.counters.fragmentsReceived).to.equal(24);
  });

  it('are rejected if their numbers do not fit', () => {
    const [good] = cut(new Fragmenter(ID, 1_350), 2_000).datagrams as [Buffer];
    const changed = (at: number, ...bytes: number[]) =>
      Buffer.from(good).fill(Buffer.from(bytes), at, at + bytes.length);
    const bad = {
      'cut off': good.subarray(0, -1),
      'an index behind the end': changed(22, 2),
      'a packet that is too long': changed(23, 0x40, 0),
      'a packet of one fragment': changed(23, 0, 100),
      'a short stride': changed(25, 0, 100),
    };
    expect(fragmentEnd(good, 0)).to.equal(1_350);
    for (const [what, fragment] of Object.entries(bad)) {
      const { got, reassembly } = receiver();
      reassembly.add(fragment, true);
      expect([got.counters.droppedMalformed, got.heldBytes], what).to.deep.equal([1, 0]);
    }
  });

  it('are requested by the suffix of a connection id', () => {
    const random = new Prng(1);
    expect([true, false].map((wants) => supportsFragments(newConnectionId(random, wants)))).to.deep.equal([
      true,
      false,
    ]);
    expect(supportsFragments(newConnectionId(random, true).subarray(12))).to.equal(false);
  });
});
