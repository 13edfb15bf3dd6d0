import { expect } from 'chai';
import { pack, unpack } from '../../../../src/worker/threads/values.js';

describe('a buffer that is sent to another thread', () => {
  const MIB = 1024 * 1024;

  function send(bytes: Buffer, sharesMemory?: boolean): Buffer {
    return unpack(structuredClone(pack(bytes, () => undefined, sharesMemory)), () => undefined) as Buffer;
  }

  it('is copied without its neighbours if it is a part of a larger one', () => {
    const whole = Buffer.alloc(2 * MIB, 1).fill(2, MIB);
    const received = send(whole.subarray(MIB));
    expect(received.equals(Buffer.alloc(MIB, 2))).to.equal(true);
    expect([received.buffer.byteLength, whole.length]).to.deep.equal([MIB, 2 * MIB]);
  });

  it('is a copy of shared memory, unless the link shares it', () => {
    const shared = Buffer.from(new SharedArrayBuffer(1));
    const received = [send(shared), send(shared, true)];
    shared[0] = 1;
    expect(received.map(([byte]) => byte)).to.deep.equal([0, 1]);
  });
});
