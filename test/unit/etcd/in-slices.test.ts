import { expect } from 'chai';
import type { Clock } from '../../../src/base/index.js';
import { inSlices } from '../../../src/etcd/grpc/in-slices.js';

describe('the requests of an etcd stream', () => {
  /** Returns how many of 100 requests are handled in the first event-loop iteration. */
  async function firstSlice({ waitMs = 0, decodeMs = 0, handleMs = 0 }): Promise<number> {
    let nowMs = 0;
    const clock: Clock = { nowMs: () => nowMs, wallMs: () => nowMs, setTimer: () => ({ cancel() {} }) };
    async function* requests(): AsyncGenerator<number, void, undefined> {
      for (let request = 0; request < 100; request += 1) {
        nowMs += decodeMs;
        await Promise.resolve();
        nowMs += waitMs;
        yield request;
      }
    }
    let handled = 0;
    const first = new Promise<number>((resolve) => setImmediate(() => resolve(handled)));
    for await (const request of inSlices(requests(), clock)) {
      expect(request).to.equal(handled);
      handled += 1;
      nowMs += handleMs;
    }
    expect(handled).to.equal(100);
    return await first;
  }

  it('yield to the event loop when handling them takes long', async () => {
    expect(await firstSlice({ handleMs: 0.25 })).to.equal(2);
  });

  it('yield to the event loop when decoding them takes long', async () => {
    expect(await firstSlice({ decodeMs: 0.25 })).to.equal(2);
  });

  it('are not charged for the wait for the client', async () => {
    expect(await firstSlice({ waitMs: 1_000 })).to.equal(100);
  });
});
