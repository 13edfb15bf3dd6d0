import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseLongHeader } from '../../../../../src/transport/quic/socket/long-header.js';

function encode(first: number, version: number, dcid: Uint8Array, scid: Uint8Array, rest: Uint8Array): Buffer {
  const head = Buffer.alloc(5);
  head[0] = first;
  head.writeUInt32BE(version, 1);
  return Buffer.concat([head, Buffer.from([dcid.length]), dcid, Buffer.from([scid.length]), scid, rest]);
}

/** The length of a packet of 20 bytes, and the packet. */
const PACKET = Buffer.concat([Buffer.of(20), Buffer.alloc(20)]);
const connectionId = fc.uint8Array({ maxLength: 20 });

describe('parseLongHeader', () => {
  it('reads version, ids and token of an Initial (RFC 9000, section 17.2.2)', async () => {
    await fc.assert(
      fc.property(connectionId, connectionId, fc.uint8Array({ maxLength: 63 }), (dcid, scid, token) => {
        const rest = Buffer.concat([Buffer.from([token.length]), token, PACKET]);
        const header = parseLongHeader(encode(0xc3, 1, dcid, scid, rest));
        expect(header?.type).to.equal('initial');
        expect(header?.version).to.equal(1);
        expect(header?.dcid).to.deep.equal(Buffer.from(dcid));
        expect(header?.scid).to.deep.equal(Buffer.from(scid));
        expect(header?.token).to.deep.equal(Buffer.from(token));
      }),
    );
  });

  it('reads a token whose length takes two or four bytes (RFC 9000, section 16)', () => {
    const token = Buffer.alloc(200, 5);
    const two = Buffer.concat([Buffer.from([0x40, 200]), token, PACKET]);
    const four = Buffer.concat([Buffer.from([0x80, 0, 0, 200]), token, PACKET]);
    for (const rest of [two, four]) {
      expect(parseLongHeader(encode(0xc0, 1, token.subarray(0, 8), token.subarray(0, 0), rest))?.token).to.deep.equal(
        token,
      );
    }
  });

  it('distinguishes the packet types by their two bits', () => {
    const types = [0xc0, 0xd0, 0xe0, 0xf0].map(
      (first) =>
        parseLongHeader(encode(first, 1, new Uint8Array(8), new Uint8Array(8), Buffer.concat([Buffer.of(0), PACKET])))
          ?.type,
    );
    expect(types).to.deep.equal(['initial', 'zeroRtt', 'handshake', 'retry']);
    const negotiation = parseLongHeader(encode(0x80, 0, new Uint8Array(8), new Uint8Array(8), new Uint8Array(4)));
    expect(negotiation?.type).to.equal('versionNegotiation');
  });

  it('rejects an Initial whose packet does not fit the datagram, as in most random bytes', () => {
    const id = new Uint8Array(8);
    for (const rest of [[0], [0, 19], [0, 0x40], [0, 21], [0, 0x7f, 0xff], [0, 0xc0, 0, 0, 0, 0, 0, 0, 20]]) {
      const datagram = encode(0xc0, 1, id, id, Buffer.concat([Buffer.from(rest), Buffer.alloc(20)]));
      expect(parseLongHeader(datagram), `${rest}`).to.equal(undefined);
    }
  });

  it('rejects ids longer than 20 bytes in version 1, and accepts them in other versions for version negotiation', () => {
    const long = new Uint8Array(21);
    expect(parseLongHeader(encode(0xc0, 1, long, long, new Uint8Array(4)))).to.equal(undefined);
    expect(parseLongHeader(encode(0xc0, 0x1a2a3a4a, long, long, new Uint8Array(4)))?.dcid).to.have.length(21);
  });

  it('rejects a header without the fixed bit and one with a short form', () => {
    expect(parseLongHeader(encode(0x80, 1, new Uint8Array(8), new Uint8Array(8), new Uint8Array(4)))).to.equal(
      undefined,
    );
    expect(parseLongHeader(encode(0x40, 1, new Uint8Array(8), new Uint8Array(8), new Uint8Array(4)))).to.equal(
      undefined,
    );
  });

  it('never throws, and never reads beyond the datagram', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), fc.boolean(), (bytes, isLong) => {
        const datagram = Buffer.from(bytes);
        if (isLong && datagram.length > 4) {
          datagram[0] = 0xc0 | (datagram[0] ?? 0);
          datagram.writeUInt32BE(1, 1);
        }
        const header = parseLongHeader(datagram);
        if (header === undefined) return;
        expect(header.dcid.length + header.scid.length + header.token.length).to.be.below(datagram.length);
      }),
      { numRuns: 1_000 },
    );
  });
});
