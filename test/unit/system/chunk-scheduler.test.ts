import { expect } from 'chai';
import { ChunkScheduler, systemClock } from '../../../src/system/index.js';

const nextIteration = () => new Promise<void>((resolve) => setImmediate(resolve));

describe('the scheduling of large chunks', () => {
  it('serves clients round-robin, and those with small chunks immediately', async () => {
    let nowMs = 0;
    const chunks = new ChunkScheduler({ ...systemClock, nowMs: () => nowMs });
    const read: string[] = [];
    const receive = (name: string, bytes: number): void => {
      const run = () =>
        chunks.run(bytes, () => {
          read.push(name);
          nowMs += 1;
        });
      if (chunks.hasTime(bytes)) run();
      else chunks.push(run);
    };
    for (const name of ['a', 'b', 'c']) receive(name, 10_000);
    receive('honest', 100);
    expect(read).to.deep.equal(['a', 'honest']);
    await nextIteration();
    receive('d', 10_000);
    expect(read).to.deep.equal(['a', 'honest', 'b']);
    await nextIteration();
    await nextIteration();
    expect(read).to.deep.equal(['a', 'honest', 'b', 'c', 'd']);
  });

  it('ends the slice of a chunk that takes too long', () => {
    let nowMs = 0;
    const chunks = new ChunkScheduler({ ...systemClock, nowMs: () => nowMs });
    const seen: boolean[] = [];
    chunks.run(10_000, () => {
      for (; nowMs < 15; nowMs += 6) seen.push(chunks.isOver);
    });
    expect([...seen, chunks.isOver]).to.deep.equal([false, false, true, false]);
  });
});
