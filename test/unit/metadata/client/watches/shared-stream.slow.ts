import { expect } from 'chai';
import type { RpcError } from '../../../../../src/base/index.js';
import type { MetadataWatch } from '../../../../../src/metadata/index.js';
import type { ForbiddenCall } from '../../../../../src/rpc/index.js';
import { MetadataCluster, type MetadataClusterOptions } from '../../../../support/metadata-cluster.js';

/** Collects the revisions and keys of a watch's events, and then its error. An identity's first write takes one more revision. */
function read(watch: MetadataWatch): string[] {
  const told: string[] = [];
  const loop = async (): Promise<void> => {
    for await (const { revision, key, previous } of watch) told.push(`${revision} ${key}${previous ? ' again' : ''}`);
  };
  loop().catch(({ reason, details }: RpcError) => told.push(`${reason} ${JSON.stringify(details)}`));
  return told;
}

describe('the watches of one client', () => {
  let cluster: MetadataCluster;
  const start = (options: MetadataClusterOptions = {}, messageBytesMax?: number) => {
    cluster = new MetadataCluster({ directors: 1, ...options });
    return cluster.connect([cluster.director(cluster.directors.length - 1)], messageBytesMax);
  };
  afterEach(() => cluster.close());
  const ready = (watches: readonly MetadataWatch[]) => cluster.run(Promise.all(watches.map((watch) => watch.ready())));
  const put = async (key: string, value = '') => {
    await cluster.run(cluster.leader.metadata.put(key, value));
    await cluster.clock.advance(50);
  };
  const calls = () => cluster.directors.map(({ server }) => server.inFlight);

  it('catch up while the writes continue, after their director has stalled', async () => {
    const { metadata } = start({ directors: 2 });
    const watches = Array.from({ length: 900 }, (_, at) => metadata.watch(`k${at}`));
    await ready(watches);
    const told = watches.map(read);
    let written = 0;
    for (let step = 0; step < 150; step += 1) {
      cluster.director(1).group.isLagging = true;
      for (let at = 0; at < 50; at += 1) void cluster.leader.metadata.put(`k${written++ % watches.length}`, '');
      await cluster.clock.advance(5);
      cluster.director(1).group.isLagging = step < 100;
      await cluster.clock.advance(5);
    }
    expect(told.flat().length).to.be.within(written - 100, written);
  });

  it('share one call, which ends with the last of them, and an event is sent once for many', async () => {
    const { metadata, endpoint } = start();
    const watches = Array.from({ length: 3_000 }, (_, at) => metadata.watch(at % 2 === 0 ? 'k' : { prefix: 'k' }));
    await ready(watches);
    const told = watches.map(read);
    expect(calls()).to.deep.equal([1]);
    const before = endpoint.counters.bytesReceived;
    await put('k', 'x'.repeat(10_000));
    expect(new Set(told.map(String))).to.deep.equal(new Set(['2 k']));
    expect(endpoint.counters.bytesReceived - before).to.be.within(10_000, 60_000);
    await cluster.run(Promise.all(watches.slice(1).map((watch) => watch.close())));
    await put('k');
    expect([cluster.leader.store.machine.watchCount, told[0]]).to.deep.equal([1, ['2 k', '3 k']]);
    await cluster.run(watches[0]!.close());
    await cluster.clock.advance(50);
    expect([cluster.leader.store.machine.watchCount, ...calls()]).to.deep.equal([0, 0]);
  });

  it('each get their own events when only the first ones are the same', async () => {
    const { metadata } = start();
    await put('b');
    await cluster.run(cluster.leader.metadata.txn({ do: ['a', 'b'].map((key) => ({ put: key, value: '' })) }));
    const told = [false, true].map((withPrevious) =>
      read(metadata.watch({ prefix: '' }, { fromRevision: 3, withPrevious })),
    );
    await cluster.clock.advance(100);
    expect(told).to.deep.equal([
      ['3 a', '3 b'],
      ['3 a', '3 b again'],
    ]);
  });

  it('continue alongside an unread one, which is sent little and misses nothing', async () => {
    const { metadata, endpoint } = start();
    const [slow, quick] = [metadata.watch('long'), metadata.watch('short')];
    await ready([slow, quick]);
    const toldQuick = read(quick);
    for (let at = 0; at < 100; at += 1) await put('long', 'x'.repeat(100_000));
    await put('short');
    expect(toldQuick).to.deep.equal(['102 short']);
    expect(endpoint.counters.bytesReceived).to.be.within(100_000, 400_000);
    const toldSlow = read(slow);
    await cluster.clock.advance(1_000);
    expect(toldSlow).to.deep.equal(Array.from({ length: 100 }, (_, at) => `${at + 2} long`));
  });

  it('end at the director when their signal is aborted while nobody reads', async () => {
    const { metadata } = start();
    const abort = new AbortController();
    await ready([metadata.watch('a', { signal: abort.signal }), metadata.watch('b')]);
    abort.abort();
    await cluster.clock.advance(50);
    expect(cluster.leader.store.machine.watchCount).to.equal(1);
  });

  it('fail individually: for a missing or revoked permission, the history, or their keys', async () => {
    const denied = new Set(['watch:never']);
    const audited: unknown[] = [];
    const access = {
      version: 0,
      // A permission for the exact range of a key would allow its watch as well.
      may: (_peer: unknown, right: string) => !denied.has(right) && !right.startsWith('watch-range:'),
      onForbidden: ({ error }: ForbiddenCall) => void audited.push(error.details),
    };
    const { metadata } = start({ access });
    for (let at = 0; at < 2; at += 1) await put('old');
    await cluster.run(metadata.compact(3));
    const keys = ['good', 'never', 'busy', 'quiet', 'x'.repeat(5_000_000)];
    const told = [...keys.map((key) => metadata.watch(key)), metadata.watch('old', { fromRevision: 1 })].map(read);
    await cluster.clock.advance(100);
    denied.add('watch:busy').add('watch:quiet');
    access.version += 1;
    await put('busy');
    await cluster.clock.advance(1_000);
    await put('good');
    expect(told.map(String)).to.deep.equal([
      '6 good',
      ...['never', 'busy', 'quiet'].map((key) => `FORBIDDEN {"right":"watch:${key}"}`),
      'KV_TOO_LARGE undefined',
      'KV_COMPACTED {"oldestRevision":4}',
    ]);
    expect(audited).to.have.deep.members([...denied].map((right) => ({ right })));
  });

  it('continue alongside one whose value exceeds the client’s message size limit', async () => {
    const { metadata } = start({}, 100_000);
    const watches = [metadata.watch('long'), metadata.watch('short')];
    await ready(watches);
    const told = watches.map(read);
    await put('long', 'x'.repeat(200_000));
    await put('short');
    await cluster.clock.advance(1_000);
    expect(told.map(String)).to.deep.equal(['MESSAGE_TOO_LARGE undefined', '3 short']);
  });

  it('leave a director that has lost the leader', async () => {
    const { metadata } = start({ directors: 2 });
    const watches = [metadata.watch('k'), metadata.watch('k')];
    await ready(watches);
    const told = watches.map(read);
    cluster.director(1).group.isCutOff = true;
    await put('k');
    await cluster.clock.advance(5_000);
    expect(told).to.deep.equal([['2 k'], ['2 k']]);
  });

  it('do not begin on a connection that has been replaced', async () => {
    const { metadata } = start();
    const old = metadata.watch('k');
    await ready([old]);
    const { server } = cluster.leader;
    // Keeps the watches on the retired connection.
    for (const caller of server.callers) caller.retire = () => {};
    await cluster.clock.advance(3_600_000);
    expect(server.connectionCount).to.equal(2);
    const first = metadata.watch('k');
    await ready([first]);
    await cluster.run(old.close());
    const second = metadata.watch('k');
    await ready([second]);
    const told = [first, second].map(read);
    await put('k');
    await cluster.clock.advance(5_000);
    expect([server.connectionCount, calls(), told]).to.deep.equal([1, [1], [['2 k'], ['2 k']]]);
  });
});
