import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/director.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

/** Three directors that have all written once. The leader has just been killed. */
async function leaderless(seed: string) {
  const cluster = new SimulatedCluster(seed);
  const directors = await cluster.directors(3);
  const client = cluster.client();
  for (const { metadata } of [client, ...directors]) await cluster.run(metadata.put('a', '1'));
  await cluster.clock.advance(5_000);
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading) as Director;
  const left = directors.filter((director) => director !== leader);
  cluster.kill(leader);
  const nextLeader = () => cluster.until(() => left.some((each) => metadataOf(each).group.leadership.isLeading));
  return { cluster, client, left, nextLeader };
}

/** The duration of the slowest call. */
async function longestMs(cluster: SimulatedCluster, calls: readonly Promise<unknown>[]): Promise<number> {
  const startMs = cluster.clock.nowMs();
  await cluster.run(Promise.all(calls));
  return cluster.clock.nowMs() - startMs;
}

describe('the loss of a leader, in virtual time', () => {
  it('delays no write, read or lock longer than the election takes, wherever it waits', async () => {
    for (let seed = 0; seed < 8; seed += 1) {
      const { cluster, client, left, nextLeader } = await leaderless(`wait ${seed}`);
      const nodes = [client, ...left];
      const calls = nodes.flatMap(({ metadata }, at) => [
        metadata.put('b', String(at)),
        metadata.get('a'),
        metadata.txn({ if: [{ key: 'a', exists: true }], do: [{ put: 'c', value: String(at) }] }),
        metadata.lock(`own ${at}`),
      ]);
      const electionMs = await longestMs(cluster, [nextLeader()]);
      expect(await longestMs(cluster, calls), `seed ${seed}, after ${electionMs} ms`).to.be.at.most(250);
    }
  });

  it('fails a non-idempotent write as soon as there is a new leader, and reports that it may have been applied', async () => {
    const { cluster, left, nextLeader } = await leaderless('once');
    const errors: unknown[] = [];
    for (const { metadata } of left)
      metadata.put('b', '2', { exactlyOnce: false }).catch((error) => errors.push(error));
    await cluster.run(nextLeader());
    await cluster.until(() => errors.length === 2, 100);
    for (const error of errors) expect(error).to.include({ reason: 'PROPOSAL_UNKNOWN', maybeExecuted: true });
  });
});

describe('the first write of a client, in virtual time', () => {
  it('waits for its session as long as the caller allows', async () => {
    const cluster = new SimulatedCluster('first write');
    const { address } = await cluster.director();
    const client = cluster.client();
    await cluster.until(() => client.registry.connected);
    cluster.network.cut(cluster.endpoint(client).address, address);
    const patient = client.metadata.put('a', '1', { timeoutMs: 60_000 });
    const hasty = client.metadata.put('b', '1', { timeoutMs: 2_000 }).catch((error: RpcError) => error);
    expect(await longestMs(cluster, [hasty])).to.be.within(2_000, 2_001);
    expect(await hasty)
      .to.be.instanceOf(RpcError)
      .and.include({ maybeExecuted: false });
    await cluster.clock.advance(25_000);
    cluster.network.heal(cluster.endpoint(client).address, address);
    await cluster.run(patient);
  });
});
