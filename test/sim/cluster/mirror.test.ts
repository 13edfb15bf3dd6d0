import { expect } from 'chai';
import type { Director, MetadataMirror } from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';
import { SimulatedCluster } from './simulated-cluster.js';

function textOf({ entries }: MetadataMirror): string {
  return [...entries]
    .map(([key, entry]) => `${key}=${entry.text()}`)
    .sort()
    .join(' ');
}

/** A director with a disk, and a mirror of `a/` whose reader records each state that it sees. */
async function start() {
  const cluster = new SimulatedCluster('mirror', {}, 1 << 20);
  const director = await cluster.director();
  const client = cluster.client('app');
  const run = <T>(promise: Promise<T>) => cluster.run(promise);
  await run(director.metadata.txn({ do: ['a/1', 'a/2', 'b/1'].map((key) => ({ put: key, value: 'old' })) }));
  const mirror = await run(client.metadata.mirror('a/'));
  const seen: { state: string; isCurrent: boolean }[] = [];
  const reading = (async () => {
    for await (const _ of mirror.changes()) {
      seen.push({ state: textOf(mirror), isCurrent: mirror.isCurrent });
    }
  })();
  reading.catch(() => undefined);
  return {
    cluster,
    director,
    client,
    mirror,
    seen,
    reading,
    run,
    operator: cluster.client('operator'),
    states: () => [...new Set(seen.map(({ state }) => state))],
    shows: (state: string) => cluster.until(() => mirror.isCurrent && seen.at(-1)?.state === state, 120_000),
    async setConnected(isConnected: boolean) {
      cluster.network[isConnected ? 'heal' : 'cut'](cluster.endpoint(client).address, director.address);
      if (!isConnected) await cluster.until(() => seen.at(-1)?.isCurrent === false);
    },
    async replace(former: Director, next: () => Promise<Director>) {
      cluster.kill(former);
      cluster.process(former).kill();
      await cluster.clock.advance(60_000);
      const successor = await next();
      await run(successor.begin());
      return successor;
    },
  };
}

describe('a mirror', () => {
  it('is loaded when it is returned, and applies a transaction in one step', async () => {
    const { director, seen, run, shows } = await start();
    await run(director.metadata.txn({ do: [{ delete: 'a/1' }, { put: 'a/3', value: 'new' }] }));
    await shows('a/2=old a/3=new');
    expect(seen).to.deep.equal([
      { state: 'a/1=old a/2=old', isCurrent: true },
      { state: 'a/2=old a/3=new', isCurrent: true },
    ]);
  });

  it('merges the changes for a reader that is busy', async () => {
    const { director, mirror, run, shows } = await start();
    const changes = mirror.changes();
    await changes.next();
    for (const key of ['a/1', 'a/3', 'a/1']) await run(director.metadata.put(key, 'new'));
    await shows('a/1=new a/2=old a/3=new');
    expect((await changes.next()).value?.size).to.equal(3);
    const waiting = changes.next();
    mirror.close();
    expect((await waiting).done).to.equal(true);
  });

  it('stays readable in an outage, and reloads after a compaction', async () => {
    const { director, mirror, run, shows, setConnected, states } = await start();
    await setConnected(false);
    await run(director.metadata.delete('a/1'));
    await run(director.metadata.put('a/3', 'new'));
    await run(director.metadata.compact((await run(director.metadata.put('b/1', 'new'))).revision));
    expect(textOf(mirror)).to.equal('a/1=old a/2=old');
    await setConnected(true);
    await shows('a/2=old a/3=new');
    expect(states()).to.deep.equal(['a/1=old a/2=old', 'a/2=old a/3=new']);
  });

  it('follows a crash, a restore, and the return to the original cluster', async () => {
    const { cluster, director, operator, run, shows, replace } = await start();
    const backup = await cluster.backup(operator);
    const restarted = await replace(director, () => cluster.restarted(1, 1));
    await run(restarted.metadata.txn({ do: [{ delete: 'a/1' }, { put: 'a/3', value: 'new' }] }));
    await shows('a/2=old a/3=new');
    const restored = await replace(restarted, () => cluster.restored(backup));
    await shows('a/1=old a/2=old');
    await run(restored.metadata.put('a/2', 'restored'));
    await shows('a/1=old a/2=restored');
    await replace(restored, () => cluster.restarted(1, 1));
    await shows('a/2=old a/3=new');
  });

  it('shows no part of a reload of several pages, even if an outage and a compaction interrupt it', async () => {
    const { cluster, director, client, mirror, run, setConnected } = await start();
    const { metadata } = director;
    await setConnected(false);
    await run(Promise.all(Array.from({ length: 2_500 }, (_, at) => metadata.put(`a/many/${at}`, 'x'))));
    for (const at of [1, 2, 3]) await run(metadata.put(`a/large/${at}`, new Uint8Array(1 << 20)));
    const compact = async () => metadata.compact((await metadata.put('b/1', 'new')).revision);
    await run(compact());
    const { backend } = Reflect.get(client.metadata, 'host');
    const { range } = backend;
    const sizes = new Set<number>();
    let reads = 0;
    backend.range = (...request: unknown[]) => {
      sizes.add(mirror.entries.size);
      if (++reads === 2) void setConnected(false);
      range.apply(backend, request);
    };
    await setConnected(true);
    await cluster.until(() => reads >= 2);
    await cluster.clock.advance(30_000);
    await run(compact());
    await setConnected(true);
    await cluster.until(() => mirror.isCurrent);
    expect([[...sizes], mirror.entries.size]).to.deep.equal([[2], 2_505]);
  });

  it('is rejected without the permission to watch, and ends when that is revoked', async () => {
    const { client, operator, mirror, reading, run } = await start();
    await run(operator.admin.setAccess('client:app', ['read:*']));
    await rejects(run(reading), /access grant client:app 'read:a\/\*' 'watch:a\/\*'/);
    expect(() => mirror.entries).to.throw(/has no right/);
    expect(mirror.isCurrent).to.equal(false);
    await rejects(run(client.metadata.mirror('b/')), /'read:b\/\*' 'watch:b\/\*'/);
  });

  for (const closed of ['mirror', 'client'] as const) {
    it(`ends its readers when the ${closed} is closed`, async () => {
      const sim = await start();
      await sim.shows('a/1=old a/2=old');
      await sim.run(Promise.all([sim[closed].close(), sim.reading]));
      expect(() => sim.mirror.entries).to.throw(/is closed/);
    });
  }

  it('outlives the call that has created it, unlike the observer of an election', async () => {
    const { cluster, director, client, run } = await start();
    const call = new AbortController();
    const view = client.metadata.within({ signal: call.signal, remainingMs: () => 1_000 });
    const mirror = await run(view.mirror('b/'));
    const leaders = view.election('e').observe();
    await run(leaders.next());
    call.abort();
    expect((await run(leaders.next())).done).to.equal(true);
    await run(director.metadata.put('b/1', 'new'));
    await cluster.until(() => textOf(mirror) === 'b/1=new');
  });

  it('fails to open like a read: in an outage, when it is cancelled, and with invalid arguments', async () => {
    const { client, run, setConnected } = await start();
    await rejects(run(client.metadata.mirror({ prefix: 'a/' } as never)), /takes a prefix as a string/);
    await rejects(run(client.metadata.mirror('a/', { signal: AbortSignal.abort() })), /cancelled/);
    await setConnected(false);
    const error = await run(client.metadata.mirror('a/', { timeoutMs: 500 }).catch((thrown) => thrown));
    const ofRead = await run(client.metadata.get('a/1', { timeoutMs: 500 }).catch((thrown) => thrown));
    expect(error.reason).to.be.a('string').that.equals(ofRead.reason);
  });
});
