import { expect } from 'chai';
import { pack, Transferred, unpack } from '../../../../src/worker/threads/values.js';

describe('a large buffer that is sent to another thread', () => {
  const MIB = 1024 * 1024;

  function send(bytes: Buffer): Buffer {
    const transfer = new Set<ArrayBuffer>();
    const packed = pack(new Transferred(bytes), () => undefined, transfer);
    return unpack(structuredClone(packed, { transfer: [...transfer] }), () => undefined) as Buffer;
  }

  it('is moved if it has its memory to itself', () => {
    const bytes = Buffer.alloc(MIB, 1);
    expect(send(bytes).equals(Buffer.alloc(MIB, 1))).to.equal(true);
    expect(bytes).to.have.length(0);
  });

  it('is copied without its neighbours if it is a part of a larger one', () => {
    const whole = Buffer.alloc(2 * MIB, 1).fill(2, MIB);
    const received = send(whole.subarray(MIB));
    expect(received.equals(Buffer.alloc(MIB, 2))).to.equal(true);
    expect([received.buffer.byteLength, whole.length]).to.deep.equal([MIB, 2 * MIB]);
  });
});
