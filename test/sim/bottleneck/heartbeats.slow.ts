import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import type { RaftGroup } from '../../../src/raft/index.js';
import { TransferGate } from '../../../src/transport/index.js';
import { metadataOf, SimulatedCluster } from '../cluster/simulated-cluster.js';
import { Bottleneck } from './bottleneck.js';

type Load = 'a snapshot' | 'a follower that catches up' | 'a burst of large entries';

/**
 * Sends megabytes through the leader's uplink of 10 Mbit/s. The invariant: no packet of the leader, and so no heartbeat,
 * waits more than 30 ms in the router's queue, and the term stays the same.
 */
async function checkHeartbeats(load: Load): Promise<void> {
  let uplink: { link: Bottleneck; port: number } | undefined;
  let waitMsMax = 0;
  // Compression runs in threads, outside virtual time.
  const options = { raft: { snapshot: { keepEntries: 0 } }, compression: { snapshots: 'off' } } as const;
  const cluster = new SimulatedCluster(load, options, undefined, {
    latencyMs: 10,
    windowBytes: 4 << 20,
    streamWindowBytes: 4 << 20,
    extraDelayMs: (from, _to, bytes) => {
      if (from.port !== uplink?.port) return 0;
      waitMsMax = Math.max(waitMsMax, uplink.link.queueMs);
      return uplink.link.pass(bytes);
    },
  });
  const directors = await cluster.directors(3);
  await cluster.clock.advance(2_000);
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
  const receiver = directors.find((director) => director !== leader)!;
  const status = (director = leader) => director.status().groups[0]!;
  const random = new Prng(load);
  const keys = Array.from({ length: 30 }, (_, at) => `key${at}`);
  const write = () =>
    cluster.run(Promise.all(keys.map((key) => leader.metadata.put(key, random.bytes(80_000), PATIENT))));
  const { term } = status();
  if (load !== 'a burst of large entries') {
    cluster.pause(receiver);
    await cluster.clock.advance(5_000);
    await write();
    for (let taken = 0; load === 'a snapshot' && taken < 2; taken += 1) {
      await cluster.run(leader.metadata.put('small', 'value'));
      await cluster.run((leader.group(0) as RaftGroup).snapshotNow());
    }
    cluster.resume(receiver);
  }
  uplink = { link: new Bottleneck(cluster.clock, 10), port: cluster.endpoint(leader).address.port };
  const startMs = cluster.clock.nowMs();
  if (load === 'a burst of large entries') await write();
  const isBehind = () => status(receiver).appliedIndex < status().commitIndex;
  while (isBehind() && cluster.clock.nowMs() < startMs + 20_000) await cluster.clock.advance(100);
  const tookMs = cluster.clock.nowMs() - startMs;
  await cluster.clock.advance(100);
  expect(waitMsMax, 'the longest wait of a heartbeat').to.be.at.most(30);
  expect(status().term).to.equal(term);
  expect(status().counters.snapshotsSent).to.equal(load === 'a snapshot' ? 1 : 0);
  expect(tookMs, 'the data has crossed the slow link').to.be.within(1_500, 6_000);
}

describe('heartbeats on a slow link, in virtual time', () => {
  for (const load of ['a snapshot', 'a follower that catches up', 'a burst of large entries'] as const) {
    it(`are not delayed by ${load}`, () => checkHeartbeats(load));

    it(`are delayed by ${load} in a mutant without the delay controller`, async () => {
      const { admit } = TransferGate.prototype;
      TransferGate.prototype.admit = (_stream, bytes) => bytes;
      const outcome = await checkHeartbeats(load).catch(String);
      TransferGate.prototype.admit = admit;
      expect(outcome).to.include('the longest wait of a heartbeat');
    });
  }
});

const PATIENT = { timeoutMs: 60_000 };
