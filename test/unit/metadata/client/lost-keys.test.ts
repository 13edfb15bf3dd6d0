import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import type { Metadata, MetadataLeadership, MetadataLock } from '../../../../src/metadata/index.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';

type Holder = MetadataLock | MetadataLeadership;

describe('the holder of an exclusive key', () => {
  let cluster: MetadataCluster;
  let own: TestClient;
  let other: Metadata;
  beforeEach(() => {
    cluster = new MetadataCluster();
    own = cluster.connect();
    other = cluster.connect().metadata;
  });
  afterEach(() => cluster.close());

  /** No renewal is due within a test, so only the watch can report a loss. */
  const LONG = { ttlMs: 600_000 };
  const kinds: Record<string, (metadata: Metadata) => Promise<Holder>> = {
    lock: (metadata) => metadata.lock('a', LONG),
    election: (metadata) => metadata.election('a').campaign('me', LONG),
  };
  const leaseOf = async (key: string): Promise<number> => (await other.get(key))!.lease;
  const removals: Record<string, (key: string) => Promise<unknown>> = {
    'is deleted': (key) => other.delete(key),
    'is deleted with a range': () => other.delete({ prefix: 'flotilla/' }),
    'is deleted in a transaction': (key) => other.txn({ do: [{ delete: key }] }),
    'is overwritten without a lease': (key) => other.put(key, 'other'),
    'moves to another lease': async (key) => other.put(key, '', { lease: await other.lease(600_000) }),
    'ends with a revoked lease': async (key) =>
      cluster.leader.store.execute({ type: 'revokeLease', lease: await leaseOf(key) }),
    'is deleted and created again': async (key) => {
      const lease = await leaseOf(key);
      await other.delete(key);
      // A waiter that was notified has revoked its lease already.
      await own.metadata.put(key, '', { lease }).catch(({ reason }) => expect(reason).to.equal('KV_LEASE_UNKNOWN'));
    },
  };
  const stateOf = ({ isHeld, lost }: Holder) => [isHeld, lost.reason?.reason];
  const rejectWatches = (reason: 'OVERLOADED' | 'FORBIDDEN'): void => {
    own.backend.watch = () => {
      throw RpcError.of(reason, 'no watch');
    };
  };

  for (const [how, remove] of Object.entries(removals)) {
    for (const [kind, acquire] of Object.entries(kinds)) {
      it(`loses its ${kind} when the key ${how}`, async () => {
        const holder = await cluster.run(acquire(own.metadata));
        await cluster.run(remove(holder.key));
        await cluster.clock.advance(100);
        expect(stateOf(holder)).to.deep.equal([false, 'LOCK_LOST']);
      });
    }

    it(`finds out at its next renewal that the key ${how}, if it gets no watch`, async () => {
      rejectWatches('OVERLOADED');
      const lock = await cluster.run(own.metadata.lock('a', { ttlMs: 3_000 }));
      await cluster.run(remove(lock.key));
      await cluster.clock.advance(1_100);
      expect(stateOf(lock)).to.deep.equal([false, 'LOCK_LOST']);
    });

    it(`stops waiting when the key ${how}`, async () => {
      const first = await cluster.run(other.lock('a', LONG));
      const waiting = own.metadata.lock('a', LONG);
      waiting.catch(() => undefined);
      await cluster.clock.advance(100);
      const { items } = await cluster.run(other.range({ prefix: 'flotilla/locks/' }));
      await cluster.run(remove(items.find(({ key }) => key !== first.key)!.key));
      expect((await cluster.failure(waiting, 100)).reason).to.equal('LOCK_LOST');
    });

    it(`does not acquire after the key ${how}, although it has not been notified`, async () => {
      const { put } = own.metadata;
      own.metadata.put = async (key, ...rest) => {
        own.metadata.put = put;
        const result = await own.metadata.put(key, ...rest);
        await remove(key);
        return result;
      };
      expect((await cluster.failure(own.metadata.tryLock('a', LONG))).reason).to.equal('LOCK_LOST');
    });
  }

  it('does not acquire with a reply that has waited through a suspend', async () => {
    const { metadata } = own;
    const { range } = metadata;
    metadata.range = async (...given) => {
      const result = await range.apply(metadata, given);
      const wokeMs = cluster.clock.wallMs() + LONG.ttlMs;
      cluster.clock.wallMs = () => wokeMs;
      return result;
    };
    expect((await cluster.failure(metadata.tryLock('a', LONG))).reason).to.equal('LOCK_LOST');
  });

  it('is notified before a waiter acquires the lock, if both are equally far from the directors', async () => {
    const lock = await cluster.run(own.metadata.lock('a', LONG));
    const stateAtHandover = other.lock('a').then(() => stateOf(lock));
    await cluster.clock.advance(100);
    void other.delete(lock.key);
    expect(await cluster.run(stateAtHandover)).to.deep.equal([false, 'LOCK_LOST']);
  });

  it('removes a key that has no lease any more, but not one that has another lease', async () => {
    const [orphan, moved] = await cluster.run(Promise.all([own.metadata.lock('a'), own.metadata.lock('b')]));
    await cluster.run(removals['is overwritten without a lease']!(orphan.key));
    await cluster.run(removals['moves to another lease']!(moved.key));
    await cluster.clock.advance(100);
    const { items } = await cluster.run(other.range({ prefix: 'flotilla/locks/' }));
    expect(items.map(({ key }) => key)).to.deep.equal([moved.key]);
  });

  for (const isDeleted of [true, false]) {
    it(`${isDeleted ? 'notices a deletion' : 'keeps watching'} across a reconnect, a new leader and a compaction`, async () => {
      const lock = await cluster.run(own.metadata.lock('a', LONG));
      await cluster.clock.advance(100);
      cluster.cut(own);
      await cluster.clock.advance(40_000);
      if (isDeleted) await cluster.run(other.delete(lock.key));
      cluster.elect(1);
      await cluster.run(other.put('x', ''));
      await cluster.run(other.put('x', '').then(({ revision }) => other.compact(revision)));
      cluster.heal(own);
      await cluster.clock.advance(30_000);
      expect(lock.isHeld).to.equal(!isDeleted);
      await cluster.run(other.delete(lock.key));
      await cluster.clock.advance(100);
      expect(stateOf(lock)).to.deep.equal([false, 'LOCK_LOST']);
    });
  }

  for (const reason of ['OVERLOADED', 'FORBIDDEN'] as const) {
    it(`keeps its lock while its watch is rejected with ${reason}`, async () => {
      rejectWatches(reason);
      const lock = await cluster.run(own.metadata.lock('a', { ttlMs: 3_000 }));
      await cluster.clock.advance(10_000);
      expect(stateOf(lock)).to.deep.equal([true, undefined]);
    });
  }

  it('does not count a renewal for which it could not read its key', async () => {
    const lock = await cluster.run(own.metadata.lock('a', { ttlMs: 3_000 }));
    own.metadata.range = () => Promise.reject(RpcError.of('OVERLOADED', 'no read'));
    await cluster.clock.advance(3_000);
    expect(stateOf(lock)).to.deep.equal([false, 'LOCK_LOST']);
  });

  it('keeps watching after the call that has acquired the lock', async () => {
    const call = new AbortController();
    const view = own.metadata.within({ signal: call.signal, remainingMs: () => undefined });
    const lock = await cluster.run(view.lock('a', LONG));
    call.abort();
    await cluster.run(other.delete(lock.key));
    await cluster.clock.advance(100);
    expect(stateOf(lock)).to.deep.equal([false, 'LOCK_LOST']);
  });

  it('is not notified of its own proclamation and resignation', async () => {
    const leadership = await cluster.run(own.metadata.election('a').campaign('me'));
    await cluster.run(leadership.proclaim('still me'));
    await cluster.clock.advance(5_000);
    expect(stateOf(leadership)).to.deep.equal([true, undefined]);
    await cluster.run(leadership.resign());
    await cluster.clock.advance(100);
    expect(stateOf(leadership)).to.deep.equal([false, undefined]);
  });

  it('cannot take back a key that has moved by proclaiming', async () => {
    rejectWatches('OVERLOADED');
    const leadership = await cluster.run(own.metadata.election('a').campaign('me', LONG));
    await cluster.run(removals['moves to another lease']!(leadership.key));
    expect((await cluster.failure(leadership.proclaim('me'))).reason).to.equal('LOCK_LOST');
  });
});
