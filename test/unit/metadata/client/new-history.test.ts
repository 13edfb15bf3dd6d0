import { expect } from 'chai';
import type { RpcError } from '../../../../src/base/index.js';
import { Histories } from '../../../../src/metadata/client/history.js';
import type { Metadata, MetadataLease } from '../../../../src/metadata/index.js';
import { ReplacedStore, type TestHistory } from '../../../support/replaced-store.js';

/** No renewal and no expiry is due within a test. */
const LONG = { ttlMs: 600_000 };
const CAUSE = 'the cluster was restored or replaced';

/** Resolves with the error, or with `undefined` on success. */
function errorOf(promise: Promise<unknown>): Promise<RpcError | undefined> {
  return promise.then(
    () => undefined,
    (error: RpcError) => error,
  );
}

type Backup = readonly Uint8Array[];
const KINDS: Record<string, (whole: Backup, older: Backup) => Backup> = {
  'a backup of its whole state': (whole) => whole,
  'an older backup': (_, older) => older,
  'an unrelated cluster': () => [],
};

for (const [kind, contentsOf] of Object.entries(KINDS)) {
  describe(`a metadata client that reaches ${kind}`, () => {
    let store: ReplacedStore;
    let client: Metadata;
    let older: Backup;
    const run = <T>(promise: Promise<T>): Promise<T> => store.run(promise);
    const next = (): TestHistory => store.restore(contentsOf(store.backup(), older));
    const replace = (): Metadata => {
      store.switchTo(next());
      return store.history.other;
    };

    beforeEach(async () => {
      store = new ReplacedStore();
      client = store.client;
      await run(store.history.other.put('config/a', 'in the backup'));
      older = store.backup();
      for (let count = 0; count < 10; count += 1) await run(client.put('config/b', 'after the backup'));
    });

    describe('watches', () => {
      const expectEnd = async (reading: Promise<unknown>): Promise<void> => {
        const error = await store.run(errorOf(reading), 1);
        expect(error?.reason).to.equal('KV_COMPACTED');
        expect(error?.message).to.contain(CAUSE);
      };

      for (const keys of ['config/a', { prefix: 'config/' }]) {
        it(`ends a waiting watch of ${JSON.stringify(keys)} immediately`, async () => {
          const watch = client.watch(keys);
          await run(watch.ready());
          const reading = watch[Symbol.asyncIterator]().next();
          await store.clock.advance(10);
          replace();
          await expectEnd(reading);
        });
      }

      it('ends a watch whose reader is busy, and drops its backlog', async () => {
        const watch = client.watch('config/a');
        await run(watch.ready());
        await run(client.put('config/a', 'unread'));
        replace();
        await expectEnd(watch.batches().next());
      });

      it('ends a watch that is backing off', async () => {
        store.isDown = true;
        const reading = client.watch('config/a', { fromRevision: 1 }).batches().next();
        await store.clock.advance(10_000);
        replace();
        await expectEnd(reading);
        // The earlier attempts have left no listener behind.
        expect(store.watchSignals.filter(({ aborted }) => aborted)).to.have.length(1);
      });

      it('ends a watch that continues a read from before the switch', async () => {
        const { revision } = await run(client.range({ prefix: 'config/' }));
        replace();
        await expectEnd(client.watch('config/a', { fromRevision: revision + 1 }).ready());
      });

      it('ends a watch that resumes one from before the switch', async () => {
        const batches = client.watch('config/a', { fromRevision: 2 }).batches();
        await run(store.history.other.put('config/a', 'seen only by the watch'));
        const { value } = await run(batches.next());
        replace();
        await expectEnd(client.watch('config/a', { fromRevision: value!.revision + 1 }).ready());
      });

      it('starts a watch in the new history if it had no revision yet', async () => {
        store.isDown = true;
        const watch = client.watch('config/a');
        const ready = watch.ready();
        await store.clock.advance(100);
        const other = replace();
        await run(ready);
        await run(other.put('config/a', 'new'));
        expect((await run(watch[Symbol.asyncIterator]().next())).value?.entry?.text()).to.equal('new');
      });

      it('keeps a right copy by reading again after each KV_COMPACTED', async () => {
        const copy = new Map<string, string>();
        const follow = async (): Promise<void> => {
          const { items, revision } = await client.range({ prefix: 'config/' });
          copy.clear();
          for (const entry of items) copy.set(entry.key, entry.text());
          for await (const { key, entry } of client.watch({ prefix: 'config/' }, { fromRevision: revision + 1 }))
            copy.set(key, entry!.text());
        };
        const first = errorOf(follow());
        await store.clock.advance(10);
        const other = replace();
        expect((await run(first))?.reason).to.equal('KV_COMPACTED');
        void follow();
        await store.clock.advance(10);
        await run(other.put('config/c', 'new'));
        await store.clock.advance(10);
        const { items } = await run(other.range({ prefix: 'config/' }));
        expect(copy).to.deep.equal(new Map(items.map((entry) => [entry.key, entry.text()])));
      });
    });

    describe('reads', () => {
      it('fails a read or compaction at a revision from before the switch', async () => {
        const { revision } = await run(client.put('config/a', 'old'));
        const other = replace();
        for (let count = 0; count < 20; count += 1) await run(other.put('config/a', 'new'));
        const calls = [client.get('config/a', { revision }), client.count('a', { revision }), client.compact(revision)];
        const errors = await run(Promise.all(calls.map(errorOf)));
        expect(errors.map((error) => error?.reason)).to.deep.equal(Array(3).fill('KV_COMPACTED'));
      });

      it('does not continue a paged read, even if the new history reaches its revision', async () => {
        const large = 'x'.repeat(800_000);
        for (const key of ['page/1', 'page/2', 'page/3', 'page/4']) await run(client.put(key, large));
        const pages = client.pages({ prefix: 'page/' });
        const { value: page } = await run(pages.next());
        replace();
        let { revision } = await run(client.range('page/2', { keysOnly: true }));
        while (revision < page!.revision) ({ revision } = await run(client.put('page/2', 'new')));
        expect((await run(errorOf(pages.next())))?.reason).to.equal('KV_COMPACTED');
      });
    });

    describe('pending calls', () => {
      type Call = (lease: MetadataLease, revision: number) => Promise<unknown>;
      const put = { put: 'k', value: 'v' };
      const cases: Record<string, [reason: RpcError['reason'] | undefined, call: Call]> = {
        'a read': [undefined, () => client.get('config/a')],
        'a put': [undefined, () => client.put('k', 'v')],
        'a put of low priority': [undefined, () => client.put('k', 'v', { priority: 'low' })],
        'a put without a session': [undefined, () => client.put('k', 'v', { exactlyOnce: false })],
        'a delete': [undefined, () => client.delete('k')],
        'the grant of a lease': [undefined, () => client.lease(LONG.ttlMs)],
        'the revocation of a lease': [undefined, (lease) => lease.revoke()],
        'a transaction on a value': [undefined, () => client.txn({ if: [{ key: 'k', value: 'v' }], do: [put] })],
        'a transaction on revision 0': [undefined, () => client.txn({ if: [{ key: 'k', modRevision: 0 }], do: [put] })],
        'a read at a revision': ['KV_COMPACTED', (_, revision) => client.get('config/a', { revision })],
        'a compare-and-swap': ['KV_COMPACTED', () => client.txn({ if: [{ key: 'config/a', modRevision: 1 }] })],
        'a comparison of a version': ['KV_COMPACTED', () => client.txn({ if: [{ key: 'config/a', version: 1 }] })],
        'a put with a lease': ['KV_LEASE_UNKNOWN', (lease) => client.put('k', 'v', { lease })],
        'a lease in `do`': ['KV_LEASE_UNKNOWN', (lease) => client.txn({ do: [{ ...put, lease }] })],
        'a lease in `else`': ['KV_LEASE_UNKNOWN', (lease) => client.txn({ else: [{ ...put, lease }] })],
      };
      for (const [name, [reason, call]] of Object.entries(cases)) {
        it(`${reason === undefined ? 'completes' : 'fails'} ${name} that was not executed`, async () => {
          const lease = await run(client.lease(LONG.ttlMs));
          store.isDown = true;
          const calling = errorOf(call(lease, 1));
          await store.clock.advance(100);
          replace();
          const error = await run(calling);
          expect([error?.reason, error?.maybeExecuted, error?.message.includes(CAUSE)]).to.deep.equal(
            reason === undefined ? [undefined, undefined, undefined] : [reason, false, true],
          );
        });
      }

      it('does not repeat a write that may have been executed', async () => {
        const history = next();
        store.history.raft.fate = () => 'silent';
        const writing = errorOf(client.put('once', 'v'));
        await store.clock.advance(100);
        store.switchTo(history);
        expect(await run(writing)).to.include({ reason: 'KV_SESSION_EXPIRED', maybeExecuted: true });
        expect(await run(history.other.get('once'))).to.equal(undefined);
      });

      it('acquires a lock whose lease may have been granted', async () => {
        const history = next();
        store.history.raft.fate = () => 'silent';
        const locking = client.lock('ledger', LONG);
        await store.clock.advance(100);
        store.switchTo(history);
        const { key, fencingToken } = await run(locking);
        expect((await run(history.other.get(key)))?.createRevision).to.equal(fencingToken);
      });

      it('completes a revocation that may have been executed', async () => {
        const lease = await run(client.lease(LONG.ttlMs));
        store.history.raft.fate = () => 'silent';
        const revoking = errorOf(lease.revoke());
        replace();
        expect(await run(revoking)).to.equal(undefined);
      });

      it('retries a write that has continued in the new history exactly once', async () => {
        store.isDown = true;
        const writing = client.put('once', 'v');
        const other = replace();
        const { raft } = store.history;
        raft.fate = (command) => {
          if (!Buffer.from(command).includes('once')) return 'ok';
          raft.fate = () => 'ok';
          return 'executedUnknown';
        };
        await run(writing);
        expect((await run(other.get('once')))?.version).to.equal(1);
      });

      it('writes a key again whose last write was abandoned behind one that has continued', async () => {
        const controller = new AbortController();
        store.isDown = true;
        const continued = client.put('continued', 'v');
        const abandoned = errorOf(client.put('k', 'old', { signal: controller.signal }));
        controller.abort();
        const other = replace();
        await run(Promise.all([continued, abandoned, client.put('k', 'new')]));
        expect((await run(other.get('k')))?.text()).to.equal('new');
      });

      it('keeps the order of the queued writes', async () => {
        store.isDown = true;
        const writes = ['1', '2', '3'].map((value) => client.put('k', value));
        await store.clock.advance(100);
        const other = replace();
        await run(Promise.all([...writes, client.put('k', '4')]));
        const entry = await run(other.get('k'));
        expect([entry?.text(), entry?.version]).to.deep.equal(['4', 4]);
      });
    });

    describe('leases, locks and elections', () => {
      it('loses a lease immediately, and removes the restored copy of its keys', async () => {
        const lease = await run(client.lease(LONG.ttlMs));
        await run(client.put('leased', 'v', { lease }));
        const other = replace();
        expect([lease.isHeld, lease.lost.reason.reason]).to.deep.equal([false, 'KV_LEASE_UNKNOWN']);
        expect(lease.lost.reason.message).to.contain(CAUSE);
        await store.clock.advance(10);
        expect(await run(other.get('leased'))).to.equal(undefined);
      });

      it('holds no lease any more when it reports the first loss', async () => {
        const leases = [await run(client.lease(LONG.ttlMs)), await run(client.lease(LONG.ttlMs))];
        let held: boolean[] = [];
        leases[0]!.lost.addEventListener('abort', () => {
          held = leases.map(({ isHeld }) => isHeld);
        });
        replace();
        expect(held).to.deep.equal([false, false]);
      });

      it('does not report the loss of a lease that it has revoked', async () => {
        const lease = await run(client.lease(LONG.ttlMs));
        await run(lease.revoke());
        replace();
        expect(lease.lost.aborted).to.equal(false);
      });

      it('loses a lock immediately, fails its fenced writes, and acquires it again', async () => {
        const lock = await run(client.lock('a', LONG));
        replace();
        expect([lock.isHeld, lock.lost.reason.reason]).to.deep.equal([false, 'LOCK_LOST']);
        expect(lock.lost.reason.cause.message).to.contain(CAUSE);
        const fenced = client.txn({ if: [{ key: lock.key, createRevision: lock.fencingToken }] });
        expect((await run(fenced)).succeeded).to.equal(false);
        await run(lock.release());
        expect((await run(client.lock('a', LONG))).isHeld).to.equal(true);
      });

      it('stops waiting for a lock', async () => {
        await run(store.history.other.lock('a', LONG));
        const waiting = errorOf(client.lock('a', LONG));
        await store.clock.advance(100);
        replace();
        const error = await store.run(waiting, 1);
        expect(error?.reason).to.equal('LOCK_LOST');
        expect((error!.cause as Error).message).to.contain(CAUSE);
      });

      it('lets the copy of a lock that was released after the backup expire', async () => {
        const lock = await run(client.lock('a', { ttlMs: 4_000 }));
        const history = next();
        await run(lock.release());
        store.switchTo(history);
        expect((await store.run(client.lock('a', LONG), 4_200)).isHeld).to.equal(true);
      });

      it('loses a leadership, and proclaims nothing', async () => {
        const leadership = await run(client.election('e').campaign('me', LONG));
        replace();
        store.isDown = true;
        expect(leadership.isHeld).to.equal(false);
        expect((await store.run(errorOf(leadership.proclaim('still')), 1))?.reason).to.equal('LOCK_LOST');
      });

      it('observes the new leader', async () => {
        await run(client.election('e').campaign('old', LONG));
        const seen: (string | undefined)[] = [];
        void (async () => {
          for await (const leader of client.election('e').observe()) seen.push(leader?.text());
        })();
        await store.clock.advance(10);
        await run(replace().election('e').campaign('new', LONG));
        await store.clock.advance(10);
        expect([seen[0], seen.at(-1)]).to.deep.equal(['old', 'new']);
      });
    });
  });
}

describe('a metadata client that reaches a cluster with the same numbers', () => {
  it('observes a leader with the revision of the former one, also if its reader was busy', async () => {
    const store = new ReplacedStore();
    const history = store.restore([]);
    const old = await store.run(store.history.other.election('e').campaign('old', LONG));
    const next = await store.run(history.other.election('e').campaign('new', LONG));
    expect(next.fencingToken).to.equal(old.fencingToken);
    const leaders = store.client.election('e').observe();
    expect((await store.run(leaders.next())).value?.text()).to.equal('old');
    store.switchTo(history);
    await store.run(store.client.get('k'));
    expect((await store.run(leaders.next())).value?.text()).to.equal('new');
  });

  it('observes the new leader if the switch interrupts its read', async () => {
    const store = new ReplacedStore();
    const history = store.restore([]);
    await store.run(store.client.put('k', 'v'));
    await store.run(history.other.election('e').campaign('new', LONG));
    const { backend } = Reflect.get(store.client, 'host');
    const { range } = backend;
    backend.range = (...args: unknown[]) => {
      backend.range = range;
      backend.range(...args);
      store.switchTo(history);
    };
    expect((await store.run(store.client.election('e').observe().next())).value?.text()).to.equal('new');
  });

  it('does not swap a value that it has not read', async () => {
    const store = new ReplacedStore();
    const history = store.restore([]);
    const { revision: modRevision } = await store.run(store.client.put('k', 'read'));
    expect((await store.run(history.other.put('k', 'unread'))).revision).to.equal(modRevision);
    store.isDown = true;
    const swapping = errorOf(store.client.txn({ if: [{ key: 'k', modRevision }], do: [{ put: 'k', value: 'x' }] }));
    store.switchTo(history);
    expect((await store.run(swapping))?.reason).to.equal('KV_COMPACTED');
    expect((await store.run(history.other.get('k')))?.text()).to.equal('unread');
  });

  it('does not revoke the lease of another client, but one of its own', async () => {
    const store = new ReplacedStore({ hasOwnedLeases: false });
    const history = store.restore([]);
    const own = await store.run(store.client.lease(LONG.ttlMs));
    const others = await store.run(history.other.lease(LONG.ttlMs));
    expect(own.id).to.equal(others.id);
    store.switchTo(history);
    await store.run(own.revoke());
    expect(await store.run(errorOf(history.other.put('k', 'v', { lease: others })))).to.equal(undefined);
    await store.run(others.revoke());
    expect(await store.run(history.other.count('k'))).to.equal(0);
  });

  for (const priority of ['normal', 'low'] as const) {
    it(`does not send a write of ${priority} priority in the session of another client`, async () => {
      const store = new ReplacedStore({ hasOwnedLeases: false });
      const history = store.restore([]);
      await store.run(store.client.put('first', 'v', { priority }));
      for (const key of ['1', '2', '3', '4']) await store.run(history.other.put(key, 'v'));
      store.isDown = true;
      const writing = store.client.put('second', 'v', { priority });
      store.switchTo(history);
      await store.run(writing);
      expect(await store.run(history.other.count('second'))).to.equal(1);
    });
  }
});

describe('the history of a revision', () => {
  it('is the current one, unless only a former one has shown the revision', () => {
    const histories = new Histories();
    const all = [
      [0, 20],
      [100, 120],
      [15, 30],
    ].map((revisions, at) => {
      if (at > 0) histories.startNew();
      for (const revision of revisions) histories.current.see(revision);
      return histories.current;
    });
    const found = [0, 1, 14, 15, 30, 99, 100, 120, 121].map((revision) => all.indexOf(histories.of(revision)));
    expect(found).to.deep.equal([2, 0, 0, 2, 2, 2, 1, 1, 2]);
  });
});
