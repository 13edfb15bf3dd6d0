import { expect } from 'chai';
import { nodeId, type RpcError } from '../../../../src/base/index.js';
import type { EncodedWatchMessage, WatchMessage, WatchRequest } from '../../../../src/registry/messages.js';
import { LeaderContact } from '../../../../src/registry/server/leader-contact.js';
import { RegistryStore } from '../../../../src/registry/server/registry-store.js';
import { watchRegistry, watchRounds } from '../../../../src/registry/server/watch-stream.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { FakeCluster } from '../../../support/fake-metadata.js';

class Fixture {
  readonly clock = new SimulatedClock();
  readonly cluster = new FakeCluster(this.clock);
  readonly member = this.cluster.join('d1');
  readonly store = new RegistryStore({
    metadata: this.member.store,
    clusterId: 'e',
    clock: this.clock,
    probeInstance: async () => undefined,
  });
  readonly contact = new LeaderContact({ group: this.member, clock: this.clock, graceMs: 900 });
  readonly watchers = { count: 0 };
  readonly ended = new AbortController();
  readonly directors = new KnownDirectors();
  readonly heartbeatMs = 500;
  readonly rounds = watchRounds(this);

  watch(request: WatchRequest = {}): AsyncGenerator<EncodedWatchMessage> {
    const { store, clock, watchers, ended, contact, directors } = this;
    return watchRegistry({
      store,
      clock,
      heartbeatMs: this.heartbeatMs,
      rounds: this.rounds,
      settledInMs: 0,
      watchers,
      directors,
      contact,
      request,
      signal: ended.signal,
      waitForReadSlice: () => undefined,
    });
  }

  async register(id: string, tags: Record<string, string> = {}, port = 1): Promise<void> {
    const worker = {
      id: nodeId(id),
      instance: 'i',
      address: { host: 'h', port },
      bulkPort: undefined,
      tags,
      methods: [],
    };
    await this.store.register(worker, 6e8, port !== 1);
  }
}

class KnownDirectors {
  addresses: readonly string[] = [];
  private readonly listeners = new Set<() => void>();

  onChange(listener: () => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  become(...addresses: string[]): void {
    this.addresses = addresses;
    for (const listener of this.listeners) listener();
  }
}

async function reasonOf(watch: AsyncGenerator<EncodedWatchMessage>): Promise<string> {
  const { value } = await watch.next().catch((error: RpcError) => ({ value: error.reason }));
  return typeof value === 'string' ? value : `message ${value?.type}`;
}

async function next(watch: AsyncGenerator<EncodedWatchMessage>): Promise<WatchMessage> {
  const { value, done } = await watch.next();
  if (done === true) throw new Error('the watch has ended');
  return value as WatchMessage;
}

describe('a registry watch', () => {
  it('begins with a snapshot, continues with changes, and sends heartbeats when there are none', async () => {
    const fixture = new Fixture();
    await fixture.register('w1');
    const watch = fixture.watch();
    expect(await next(watch)).to.deep.include({ type: 'snapshot', epoch: 'e', revision: 1, more: false });
    await fixture.register('w2');
    const changes = await next(watch);
    expect(changes.type === 'changes' && changes.changes.map(({ revision }) => revision)).to.deep.equal([2]);
    const heartbeat = next(watch);
    await fixture.clock.advance(500);
    expect(await heartbeat).to.deep.equal({ type: 'heartbeat', revision: 2 });
  });

  it('continues after the revision that the client has', async () => {
    const fixture = new Fixture();
    for (const id of ['w1', 'w2', 'w3']) await fixture.register(id);
    const watch = fixture.watch({ epoch: 'e', revision: 1 });
    expect(await next(watch)).to.deep.include({ type: 'resumed', revision: 1 });
    const missed = await next(watch);
    expect(missed.type === 'changes' && missed.changes.map(({ revision }) => revision)).to.deep.equal([2, 3]);
  });

  it('begins with a snapshot for a client of another epoch, or with a later revision than the director’s', async () => {
    const fixture = new Fixture();
    await fixture.register('w1');
    for (const request of [{ epoch: 'other', revision: 1 }, { epoch: 'e', revision: 7 }, { epoch: 'e' }]) {
      expect((await next(fixture.watch(request))).type).to.equal('snapshot');
    }
  });

  it('sends a snapshot to a slow client instead of a growing backlog', async () => {
    const fixture = new Fixture();
    const watch = fixture.watch();
    await next(watch);
    for (let change = 0; change < 6_000; change += 1) await fixture.register('w1', { change: String(change) });
    const message = await next(watch);
    expect(message).to.deep.include({ type: 'snapshot', revision: 6_000 });
    await fixture.register('w2');
    const following = await next(watch);
    expect(following.type === 'changes' && following.changes.map(({ revision }) => revision)).to.deep.equal([6_001]);
  });

  it('splits many changes into messages of limited size', async () => {
    const fixture = new Fixture();
    const watch = fixture.watch();
    await next(watch);
    for (let change = 0; change < 1_200; change += 1) await fixture.register('w1', { change: String(change) });
    const sizes: number[] = [];
    for (let part = 0; part < 3; part += 1) {
      const message = await next(watch);
      if (message.type === 'changes') sizes.push(message.changes.length);
    }
    expect(sizes).to.deep.equal([500, 500, 200]);
  });

  it('does not split the changes of one revision over two messages', async () => {
    const fixture = new Fixture();
    for (let port = 2; port < 502; port += 1) await fixture.register(`w${port}`, {}, port);
    const watch = fixture.watch();
    await next(watch);
    for (let port = 2; port < 501; port += 1) await fixture.register(`w${port}`, { moved: 'yes' }, port);
    // The removal of w501 and the new record are changes 500 and 501, of the same revision.
    await fixture.register('other', {}, 501);
    const message = await next(watch);
    if (message.type !== 'changes') return expect.fail(message.type);
    expect(message.changes).to.have.lengthOf(501);
    expect(message.changes[500]?.revision).to.equal(message.changes[499]?.revision);
  });

  it('sends the revision of the metadata in heartbeats, so that a client can continue from there', async () => {
    const fixture = new Fixture();
    const watch = fixture.watch();
    await next(watch);
    for (let round = 0; round < 3; round += 1) {
      const put = { type: 'put', key: 'k', value: Buffer.from('v'), lease: 0, returnPrevious: false } as const;
      await fixture.member.store.execute(put);
    }
    const heartbeat = next(watch);
    await fixture.clock.advance(500);
    expect(await heartbeat).to.deep.equal({ type: 'heartbeat', revision: 3 });
  });

  it('names the directors at the beginning and when they change', async () => {
    const fixture = new Fixture();
    fixture.directors.become('a:1');
    const watch = fixture.watch();
    expect(await next(watch)).to.deep.include({ type: 'snapshot', directors: ['a:1'] });
    fixture.directors.become('a:1', 'b:1');
    expect(await next(watch)).to.deep.equal({ type: 'directors', directors: ['a:1', 'b:1'] });
    const resumed = fixture.watch({ epoch: 'e', revision: 0 });
    expect(await next(resumed)).to.deep.include({ type: 'resumed', directors: ['a:1', 'b:1'] });
  });

  it('begins only when the director’s copy is up to date', async () => {
    const fixture = new Fixture();
    const late = fixture.cluster.join('d2');
    const store = new RegistryStore({
      metadata: late.store,
      clusterId: 'e',
      clock: fixture.clock,
      probeInstance: async () => undefined,
    });
    late.pause(true);
    await fixture.register('w1');
    const { clock, watchers, ended } = fixture;
    const options = { store, clock, watchers, heartbeatMs: 500, settledInMs: 0, signal: ended.signal };
    const request = { epoch: 'e', revision: 1 };
    const started = next(
      watchRegistry({ ...options, rounds: watchRounds(options), request, waitForReadSlice: () => undefined }),
    );
    await clock.advance(100);
    late.pause(false);
    expect(await started).to.deep.include({ type: 'resumed', revision: 1 });
  });

  it('ends with NO_LEADER when contact with the leader is lost', async () => {
    const fixture = new Fixture();
    await fixture.register('w1');
    const watch = fixture.watch();
    await next(watch);
    fixture.cluster.lead(undefined);
    const waiting = reasonOf(watch);
    await fixture.clock.advance(400);
    fixture.cluster.lead(fixture.member);
    await fixture.clock.advance(100);
    expect(await waiting, 'a short absence does not matter').to.equal('message heartbeat');
    // The watch has to end immediately, not with the next heartbeat.
    await fixture.clock.advance(200);
    fixture.cluster.lead(undefined);
    const ends = (async () => {
      let last = '';
      while (last !== 'NO_LEADER') last = await reasonOf(watch);
    })();
    await fixture.clock.advance(900);
    await ends;
    expect(fixture.watchers.count).to.equal(0);
  });

  it('rejects a client with a copy while there is no leader, and sends the current state to a new client', async () => {
    const fixture = new Fixture();
    await fixture.register('w1');
    fixture.cluster.lead(undefined);
    await fixture.clock.advance(1_000);
    expect(await reasonOf(fixture.watch({ epoch: 'e', revision: 1 }))).to.equal('NO_LEADER');
    const fresh = fixture.watch();
    expect(await next(fresh)).to.deep.include({ type: 'snapshot', revision: 1 });
    expect(await reasonOf(fresh)).to.equal('NO_LEADER');
    expect(await reasonOf(new Fixture().watch())).to.equal('message snapshot');
    const empty = new Fixture();
    empty.cluster.lead(undefined);
    await empty.clock.advance(1_000);
    expect(await reasonOf(empty.watch()), 'an empty registry without a leader says nothing').to.equal('NO_LEADER');
  });

  it('leaves nothing behind when its client disconnects or the director stops', async () => {
    const fixture = new Fixture();
    const left = fixture.watch();
    await next(left);
    const stopped = fixture.watch();
    await next(stopped);
    expect(fixture.watchers.count).to.equal(2);
    await left.return(undefined);
    const waiting = stopped.next();
    await Promise.resolve();
    fixture.ended.abort();
    await waiting;
    expect((await stopped.next()).done).to.equal(true);
    expect(fixture.watchers.count).to.equal(0);
    fixture.contact.close();
    fixture.member.close();
    expect(fixture.clock.timersPending).to.equal(0);
  });
});

describe('a watch of a registry that exceeds the message size limit', () => {
  const WORKERS = 100;
  const tags = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`t${at}`, '字'.repeat(256)]));

  async function readWorkers(watch: AsyncGenerator<EncodedWatchMessage>, type: 'snapshot' | 'changes'): Promise<void> {
    for (let count = 0; count < WORKERS;) {
      const message = await next(watch);
      expect(message.type).to.equal(type);
      expect(Buffer.byteLength(JSON.stringify(message))).to.be.below(2 * 2 ** 20);
      if (message.type === 'changes') count += message.changes.length;
      if (message.type !== 'snapshot') continue;
      count += message.workers.length;
      expect(message.more).to.equal(count < WORKERS);
    }
    await watch.return(undefined);
  }

  it('gets changes and snapshots in parts, and a snapshot instead of a long history', async () => {
    const fixture = new Fixture();
    const { epoch, revision } = fixture.store;
    const early = fixture.watch();
    await next(early);
    for (let at = 0; at < WORKERS; at += 1) await fixture.register(`w${at}`, tags);
    await readWorkers(early, 'changes');
    await readWorkers(fixture.watch(), 'snapshot');
    for (let at = 0; at < 4 * WORKERS; at += 1) await fixture.register('w0', { ...tags, t0: String(at) });
    await readWorkers(fixture.watch({ epoch, revision }), 'snapshot');
  });
});
