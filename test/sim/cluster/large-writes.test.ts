import { expect } from 'chai';
import { Prng, type SocketAddress } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/index.js';
import { encodeRequest } from '../../../src/metadata/index.js';
import type { RaftGroup } from '../../../src/raft/index.js';
import { AheadReceiver } from '../../../src/raft/network/data-ahead.js';
import { Peer } from '../../../src/raft/network/peer.js';
import { MemoryConnection } from '../../../src/transport/memory/connection.js';
import { put } from '../../unit/metadata/machine/kv-harness.js';
import { around } from '../queue/mutants.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const random = new Prng('incompressible');
const VALUE = Uint8Array.from({ length: 300_000 }, () => random.int(256));
const PATIENT = { timeoutMs: 60_000 };

describe('a large write whose transfer to the followers takes seconds', () => {
  for (const priority of ['normal', 'low'] as const) {
    it(`does not delay a small write (priority ${priority})`, async () => {
      const { cluster, leader, copiesSent } = await start();
      const large = leader.metadata.put('large', VALUE, { ...PATIENT, priority });
      await cluster.clock.advance(500);
      const small = await cluster.run(leader.metadata.put('small', ''), 1_500);
      expect((await cluster.run(large)).revision).to.be.above(small.revision);
      await cluster.clock.advance(1_000);
      expect(copiesSent()).to.equal(2);
    });
  }

  it('commits with the faster follower, and reaches the slower one once', async () => {
    const { cluster, leader, followers, delays, copiesSent } = await start();
    delays.set(cluster.endpoint(followers[0]!).address.port, 10);
    await cluster.run(leader.metadata.put('large', VALUE, PATIENT), 2_000);
    await cluster.run(leader.metadata.put('small', ''), 500);
    expect(await valueAt(followers[1]!)).to.equal(undefined);
    await cluster.clock.advance(10_000);
    expect(await valueAt(followers[1]!)).to.deep.equal(VALUE);
    expect(copiesSent()).to.equal(2);

    async function valueAt({ metadata }: Director) {
      const item = await cluster.run(metadata.get('large', { consistency: 'eventual' }));
      return item && Uint8Array.from(item.value);
    }
  });

  it('commits while a follower is down', async () => {
    const { cluster, leader, followers } = await start();
    const large = leader.metadata.put('large', VALUE, PATIENT);
    await cluster.clock.advance(500);
    cluster.kill(followers[0]!);
    expect((await cluster.run(large, 6_000)).revision).to.be.above(0);
  });

  it('does not keep a follower from draining, however many follow', async () => {
    const { cluster, leader, followers } = await start();
    for (let at = 0; at < 10; at += 1) leader.metadata.put(`large${at}`, VALUE, PATIENT).catch(() => undefined);
    await cluster.clock.advance(500);
    for (const follower of followers)
      expect(await cluster.run(follower.drain({ timeoutMs: 60_000 }), 10_000)).to.equal(true);
  });

  it('is sent again with its entry if the followers no longer have the data', async () => {
    const { cluster, leader, copiesSent } = await start();
    const restore = around(AheadReceiver, 'resolve', (receiver: AheadReceiver, proceed) => {
      receiver.close();
      return proceed();
    });
    await cluster.run(leader.metadata.put('large', VALUE, PATIENT)).finally(restore);
    await cluster.clock.advance(1_000);
    expect(copiesSent()).to.equal(4);
  });

  it('is sent with its entry to directors that do not accept data ahead', async () => {
    const { cluster, leader, copiesSent } = await start();
    const restore = around(Peer, 'sendAhead', (peer: Peer, proceed) => {
      peer.headers = {};
      return proceed();
    });
    const large = leader.metadata.put('large', VALUE, PATIENT);
    await cluster.clock.advance(500);
    const small = await cluster.run(leader.metadata.put('small', '', PATIENT)).finally(restore);
    expect((await large).revision).to.be.below(small.revision);
    expect(copiesSent()).to.equal(2);
  });

  it('is never executed if it times out on the way, and does not block later ones of low priority', async () => {
    const { cluster, leader } = await start();
    const late = leader.metadata.put('large', VALUE, { timeoutMs: 1_000, priority: 'low', exactlyOnce: false });
    expect(await cluster.run(late.catch((error) => error))).to.be.an('error');
    await cluster.run(leader.metadata.put('small', '', { priority: 'low' }), 5_000);
    await cluster.clock.advance(5_000);
    expect(await cluster.run(leader.metadata.get('large'))).to.equal(undefined);
  });

  it('is transferred once if it is retried on the way, and after its commit', async () => {
    const { cluster, leader, copiesSent } = await start();
    const store = metadataOf(leader);
    const grant = await cluster.run(store.execute({ type: 'grantLease', ttlMs: 60_000, nowMs: 0 }, { origin: 'user' }));
    const session = { id: (grant.answer as { lease: number }).lease, sequence: 1, acknowledged: 0 };
    const request = encodeRequest({ command: { ...put('large', ''), value: VALUE }, origin: 'user', session });
    const submit = () => new Promise((resolve, reject) => store.submitEncoded(request, PATIENT, { resolve, reject }));
    const first = submit();
    await cluster.clock.advance(500);
    const replies = [await cluster.run(submit()), await cluster.run(submit()), await first];
    expect(new Set(replies.map(String)).size).to.equal(1);
    await cluster.clock.advance(1_000);
    expect(copiesSent()).to.equal(2);
  });

  it('keeps its place among the commands of the cluster itself', async () => {
    const { cluster, leader } = await start();
    const large = metadataOf(leader).execute({ ...put('large', ''), value: VALUE }, PATIENT);
    await cluster.clock.advance(500);
    const small = await cluster.run(metadataOf(leader).execute(put('small', ''), PATIENT));
    expect((await large).revision).to.be.below(small.revision);
  });
});

describe('a large write at a leader that only its followers can dial', () => {
  it('commits over their connections, also the next time', async () => {
    const cluster = new SimulatedCluster('large writes', {}, 2 ** 20);
    const [first, , last] = (await cluster.directors(3)) as [Director, Director, Director];
    await cluster.run((metadataOf(first).group as RaftGroup).transferLeadership(last.id));
    await cluster.clock.advance(3_000);
    const restore = around(MemoryConnection, 'receive', (connection: MemoryConnection, proceed) =>
      connection.initiator && connection.endpoint === cluster.endpoint(last) ? undefined : proceed(),
    );
    try {
      for (const key of ['one', 'two']) await cluster.run(last.metadata.put(key, VALUE, PATIENT), 8_000);
      expect(await cluster.run(last.metadata.count({ prefix: '' }))).to.equal(2);
    } finally {
      restore();
    }
  });
});

/** A connection carries 4 KB per round trip, and packets from the followers take 50 ms. */
async function start() {
  const delays = new Map<number, number>();
  const network = { windowBytes: 4_096, extraDelayMs: ({ port }: SocketAddress) => delays.get(port) ?? 0 };
  const cluster = new SimulatedCluster('large writes', {}, 2 ** 20, network);
  const directors = await cluster.directors(3);
  await cluster.run(directors[0]!.metadata.put('key', ''));
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
  const followers = directors.filter((director) => director !== leader);
  await cluster.run(leader.metadata.put('key', ''));
  for (const follower of followers) delays.set(cluster.endpoint(follower).address.port, 50);
  const copiesSent = () => Math.floor(leader.status().counters.frameBytesSent! / VALUE.length);
  return { cluster, leader, followers, delays, copiesSent };
}
