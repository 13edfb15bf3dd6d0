import { expect } from 'chai';
import { MessageMemory } from '../../../../../src/transport/quic/socket/message-memory.js';

describe('MessageMemory', () => {
  let memory: MessageMemory;

  beforeEach(() => {
    memory = new MessageMemory(false);
  });

  /** Releases messages of 50 KB, and returns how many of them were freed. */
  function release(count: number, nowMs: number): number {
    const messages = Array.from({ length: count }, () => Buffer.allocUnsafeSlow(50_000));
    for (const message of messages) memory.release(message, nowMs);
    return messages.filter(({ length }) => length === 0).length;
  }

  it('detaches no buffer below 32 MB/s', () => {
    expect([0, 500, 1_000].map((nowMs) => release(319, nowMs))).to.deep.equal([0, 0, 0]);
  });

  it('frees all large messages that follow 16 MB in half a second', () => {
    expect([release(300, 0), release(25, 499), release(1, 60_000)]).to.deep.equal([0, 5, 1]);
  });

  it('frees a large message of a bulk socket with its last datagram, and never a small one', () => {
    memory = new MessageMemory(true);
    const large = Buffer.allocUnsafeSlow(50_000);
    const small = Buffer.allocUnsafeSlow(1_000);
    memory.release(large.subarray(0, 30_000), 0);
    expect(large.length).to.equal(50_000);
    for (const datagram of [large.subarray(30_000), small]) memory.release(datagram, 0);
    expect([large.length, small.length]).to.deep.equal([0, 1_000]);
  });
});
