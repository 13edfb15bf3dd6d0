import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import type { LogIndex, MemberId, Term } from '../../../../src/raft/index.js';
import { AheadReceiver } from '../../../../src/raft/network/data-ahead.js';
import { FRAME_KIND } from '../../../../src/raft/network/link-frames.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('data that a leader has sent ahead', () => {
  it('replaces a reference once, and only in an append of its sender', async () => {
    const { receive, resolve } = receiverOf(100);
    await receive('d1', 1, 'data');
    expect([resolve('d2', 1), resolve('d1', 1), resolve('d1', 1)]).to.deep.equal([undefined, 'data', undefined]);
  });

  it('is dropped, oldest first, beyond the memory limit', async () => {
    const { receive, resolve } = receiverOf(10);
    for (const id of [1, 2, 3]) await receive('d1', id, `data${id}`);
    expect([1, 2, 3].map((id) => resolve('d1', id))).to.deep.equal([undefined, 'data2', 'data3']);
  });

  it('is dropped after a minute without an append', async () => {
    const { clock, receive, resolve } = receiverOf(100);
    for (const id of [1, 2]) await receive('d1', id, 'data');
    await clock.advance(59_000);
    expect(resolve('d1', 1)).to.equal('data');
    await clock.advance(1_000);
    expect(resolve('d1', 2)).to.equal(undefined);
  });
});

function receiverOf(bytesMax: number) {
  const clock = new SimulatedClock();
  const receiver = new AheadReceiver(clock, bytesMax);
  const referenceOf = (id: number) => Buffer.concat([Buffer.alloc(4), Buffer.of(4, 0, 0, 0), Buffer.alloc(16, id)]);
  const receive = async (from: string, id: number, data: string) => {
    async function* frames() {
      yield Buffer.concat([Buffer.of(FRAME_KIND.PART), referenceOf(id)]);
      yield Buffer.concat([Buffer.of(FRAME_KIND.LAST_PART), Buffer.from(data)]);
    }
    for await (const confirmation of receiver.serve(nodeId(from), frames())) expect(confirmation).to.have.length(0);
  };
  const resolve = (from: string, id: number) => {
    const [index, term] = [1 as LogIndex, 1 as Term];
    const entries = [{ index: 2 as LogIndex, term, type: 'commands', data: referenceOf(id) } as const];
    const append = { to: 2 as MemberId, term, previous: { index, term }, commit: index, entries };
    const resolved = receiver.resolve(nodeId(from), { type: 'appendRequest', ...append, hasReferences: true });
    return resolved?.entries[0]?.data.toString();
  };
  return { clock, receive, resolve };
}
