import { expect } from 'chai';
import { LIMITS } from '../../../../../src/base/index.js';
import { BufferBudget } from '../../../../../src/transport/index.js';
import { HandshakeData } from '../../../../../src/transport/quic/connection/handshake-data.js';

const [INITIAL, ZERO_RTT, HANDSHAKE, ONE_RTT] = [0xc0, 0xd0, 0xe0, 0x40];

/** A packet with empty connection ids. */
function packet(flags: number, bytes = 1_200): Buffer {
  const made = Buffer.alloc(bytes);
  made.set([flags, 0, 0, 0, 1]);
  made.writeUInt16BE(0x4000 | (bytes - 9), 7);
  return made;
}

function isClosedBy(repeated: Buffer, times = 1_000, sharedBytes: number = LIMITS.handshakesSharedBytesMax): boolean {
  let isClosed = false;
  const data = new HandshakeData(new BufferBudget(sharedBytes), () => {
    isClosed = true;
  });
  for (let i = 0; i < times; i += 1) data.count(repeated);
  return isClosed;
}

describe('the limit on handshake data', () => {
  it('counts Initial and Handshake packets, but no application data', () => {
    const closes = [INITIAL, HANDSHAKE, ZERO_RTT, ONE_RTT].map((flags) => isClosedBy(packet(flags)));
    expect(closes).to.deep.equal([true, true, false, false]);
  });

  it('counts a 0-RTT packet that is oversized, or may hide another packet', () => {
    expect(isClosedBy(packet(ZERO_RTT, 16_000), 10)).to.equal(true);
    expect(isClosedBy(Buffer.concat([packet(ZERO_RTT, 100), packet(HANDSHAKE, 1_000)]))).to.equal(true);
    const withEightByteLength = packet(ZERO_RTT);
    withEightByteLength.set([0xc0, 0, 0, 0, 0, 0, 0, 20], 7);
    expect(isClosedBy(withEightByteLength)).to.equal(true);
  });

  it('leaves each handshake its allowance when the shared budget is exhausted', () => {
    expect(isClosedBy(packet(HANDSHAKE, LIMITS.handshakeAllowanceBytes), 1, 0)).to.equal(false);
    expect(isClosedBy(packet(HANDSHAKE, LIMITS.handshakeAllowanceBytes + 1), 1, 0)).to.equal(true);
  });
});
