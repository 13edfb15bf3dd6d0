import { expect } from 'chai';
import type { CallContext } from '../../../../src/rpc/index.js';
import { Batcher } from '../../../../src/rpc/server/batcher.js';
import { SlotPool } from '../../../../src/rpc/server/method-slots.js';
import { SimulatedClock, testIdentity } from '../../../../src/testing/index.js';
import { settle } from '../../../support/settle.js';

/** Runs one batch of Ann's calls, and returns what `read` finds in its context. */
async function inBatch(areEarly: boolean[], read: (context: CallContext) => unknown): Promise<unknown> {
  const clock = new SimulatedClock();
  const batcher = new Batcher(
    new SlotPool(1),
    { batch: { sizeMax: areEarly.length, waitMs: 0 } } as never,
    ((inputs: unknown[], context: CallContext) => inputs.map(() => read(context))) as never,
    { clock, onFree: () => undefined } as never,
  );
  const ann = {
    peer: testIdentity('client', 'ann'),
    headers: { 'flotilla-user': 'ann' },
    signal: new AbortController().signal,
    remainingMs: () => undefined,
  };
  const calls = areEarly.map((earlyData) => batcher.add(null, { ...ann, earlyData } as never));
  return (await settle(clock, Promise.all(calls)))[0];
}

describe('the context of a batch', () => {
  it('reports 0-RTT data, which may be a replay, if any of its calls came in it', async () => {
    const read = ({ earlyData }: CallContext) => earlyData;
    expect(await inBatch([false, true], read)).to.equal(true);
    expect(await inBatch([false, false], read)).to.equal(false);
  });

  it('has the identity, the user and the permissions of none of its callers', async () => {
    await inBatch([false, false], ({ peer, headers }) => {
      expect([peer.id, peer.fingerprint, headers]).to.eql(['', '', {}]);
      expect(() => peer.may('administer')).to.throw('a batch has several callers');
      expect(() => peer.demand('administer')).to.throw('a batch has several callers');
    });
  });
});
