import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { encodeRequest, type KvCommand, type MetadataStore, singleKey } from '../../../../src/metadata/index.js';
import { decodeRequest } from '../../../../src/metadata/protocol/command-decoder.js';
import { AHEAD_MS_MAX } from '../../../../src/metadata/store/lease-deadlines.js';
import type { Fate } from '../../../support/fake-raft.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';

describe('leases at the leader', () => {
  let cluster: MetadataCluster;
  beforeEach(() => {
    cluster = new MetadataCluster();
  });
  afterEach(() => cluster.close());

  const exists = (lease: number): boolean => cluster.leader.store.machine.leaseExpiryMs(lease) !== undefined;
  const renewal = (lease: number): KvCommand => ({ type: 'keepAlive', lease, nowMs: 0 });
  const renew = (lease: number, store: MetadataStore = cluster.leader.store) => store.execute(renewal(lease));
  const logged = (): string[] => cluster.raft.log.map((request) => decodeRequest(request).command.type);

  async function grant(ttlMs: number): Promise<number> {
    const { answer } = await cluster.run(cluster.leader.store.execute({ type: 'grantLease', ttlMs, nowMs: 0 }));
    return answer.type === 'lease' ? answer.lease : 0;
  }

  function setFate(type: KvCommand['type'], fate: Fate): void {
    cluster.raft.fate = (request) => (decodeRequest(request).command.type === type ? fate : 'ok');
  }

  async function expectEndAfter(lease: number, ms: number): Promise<void> {
    await cluster.clock.advance(ms - 1);
    expect(exists(lease), 'before its deadline').to.equal(true);
    await cluster.clock.advance(300);
    expect(exists(lease), 'after its deadline').to.equal(false);
  }

  /** Resolves to whether a promise has succeeded within 100 ms. */
  async function isPrompt(promise: Promise<unknown>): Promise<boolean> {
    let isDone = false;
    promise.then(() => (isDone = true)).catch(() => undefined);
    await cluster.clock.advance(100);
    return isDone;
  }

  describe('while a commit takes longer than their TTL', () => {
    it('keep their locks, at clients and at a follower', async () => {
      const holders = [cluster.connect().metadata, cluster.follower.metadata];
      const locks = await cluster.run(Promise.all(holders.map((each, at) => each.lock(`l${at}`, { ttlMs: 1_000 }))));
      cluster.raft.commitMs = 9_000;
      await cluster.clock.advance(30_000);
      expect(locks.map(({ isHeld }) => isHeld)).to.deep.equal([true, true]);
      expect(await cluster.run(holders[0]!.count({ prefix: 'flotilla/locks/' }))).to.equal(2);
    });

    it('still end if nobody renews them, and only those', async () => {
      const [dead, live] = [await grant(1_000), await grant(1_000)];
      cluster.raft.commitMs = 5_000;
      for (let step = 0; step < 70; step += 1) expect(await isPrompt(renew(live))).to.equal(true);
      expect([exists(dead), exists(live)]).to.deep.equal([false, true]);
    });

    it('have one renewal at a time in the log, and the last one in the end', async () => {
      const lease = await grant(60_000);
      cluster.raft.commitMs = 5_000;
      for (let step = 0; step < 20; step += 1) await isPrompt(renew(lease));
      await cluster.clock.advance(10_000);
      expect(logged()).to.deep.equal(['grantLease', 'keepAlive', 'keepAlive']);
      expect(cluster.follower.store.leases.expiryMs(lease)).to.equal(cluster.leader.store.leases.expiryMs(lease));
    });

    it('count from the answer to their grant', async () => {
      cluster.raft.commitMs = 5_000;
      const lease = await grant(1_000);
      cluster.raft.commitMs = 1;
      await expectEndAfter(lease, 1_000);
    });
  });

  it('keep a lock at a follower that lags, until its key is deleted', async () => {
    const { group, metadata } = cluster.follower;
    const lock = await cluster.run(metadata.lock('l', { ttlMs: 1_000 }));
    group.isLagging = true;
    await cluster.clock.advance(5_000);
    expect(lock.isHeld).to.equal(true);
    expect(logged()).to.not.include('range');
    await cluster.run(
      cluster.leader.store.execute({ type: 'delete', range: singleKey(lock.key), returnPrevious: false }),
    );
    await cluster.clock.advance(500);
    expect(lock.lost.aborted).to.equal(true);
  });

  it('confirm the key of a lock without the log while not all directors inherit leases', async () => {
    cluster.allInheritLeases = false;
    const lock = await cluster.run(cluster.follower.metadata.lock('l', { ttlMs: 1_000 }));
    cluster.leader.group.onForwarded = (command, options) => cluster.leader.group.propose(command, options);
    await cluster.clock.advance(500);
    expect(lock.isHeld).to.equal(true);
    expect(logged()).to.include('keepAlive').and.not.include('range');
  });

  it('last for a TTL after a renewal that the log has lost', async () => {
    const lease = await grant(5_000);
    await cluster.clock.advance(4_000);
    setFate('keepAlive', 'lost');
    await cluster.run(renew(lease));
    await expectEndAfter(lease, 5_000);
  });

  it('are not renewed by a user if they are the cluster’s', async () => {
    const lease = await grant(1_000);
    await cluster.clock.advance(500);
    await cluster.failure(cluster.leader.store.execute(renewal(lease), { origin: 'user' }));
    await expectEndAfter(lease, 490);
  });

  it('are renewed ahead of their user’s waiting writes', async () => {
    const { store } = cluster.follower;
    const { id } = await cluster.run(cluster.follower.metadata.lease(60_000));
    const priorities: unknown[] = [];
    const { onForwarded } = cluster.leader.group;
    cluster.leader.group.onForwarded = (command, options) => {
      priorities.push(options?.priority);
      return onForwarded(command, options);
    };
    const request = encodeRequest({ command: renewal(id), origin: 'user', session: undefined });
    const { promise, ...settle } = Promise.withResolvers<Uint8Array>();
    store.submitAdmitted({ request, replyBytes: 0 }, { user: 'u', unsentBytes: 0 }, { timeoutMs: 1_000 }, settle);
    await cluster.run(promise);
    expect(priorities).to.deep.equal(['urgent']);
  });

  describe('after an election', () => {
    it('last for a full TTL, because a confirmed renewal may be lost', async () => {
      const [lease, other] = [await grant(10_000), await grant(10_000)];
      await cluster.clock.advance(9_000);
      await cluster.run(renew(other));
      await cluster.clock.advance(10);
      cluster.raft.commitMs = 5_000;
      expect(await isPrompt(renew(lease))).to.equal(true);
      cluster.raft.commitMs = 1;
      cluster.elect(1);
      await expectEndAfter(lease, 10_000);
    });

    it('outlast their logged expiry by a bounded time, however many elections there are', async () => {
      const ttlMs = 2 * AHEAD_MS_MAX;
      const [lease, other] = [await grant(ttlMs), await grant(ttlMs)];
      for (let election = 1; election <= 5; election += 1) {
        await cluster.clock.advance(AHEAD_MS_MAX / 2);
        await cluster.run(renew(other));
        await cluster.clock.advance(10);
        cluster.elect(election % 3);
      }
      await expectEndAfter(lease, AHEAD_MS_MAX / 2 - 100);
    });

    it('age even if the log has no other lease command', async () => {
      const lease = await grant(4 * AHEAD_MS_MAX);
      for (let election = 1; election <= 4; election += 1) {
        await cluster.clock.advance(AHEAD_MS_MAX + 1_000);
        cluster.elect(election % 3);
      }
      await cluster.clock.advance(AHEAD_MS_MAX - 5_000);
      expect(exists(lease)).to.equal(true);
      await cluster.clock.advance(5_100);
      expect(exists(lease)).to.equal(false);
    });

    it('are not renewed from the memory of the former leader', async () => {
      const lease = await grant(10_000);
      const { store, group } = cluster.leader;
      const barrier = Promise.withResolvers<void>();
      group.readBarrier = () => barrier.promise;
      const renewing = renew(lease, store);
      expect(await isPrompt(renewing)).to.equal(false);
      cluster.elect(1);
      await cluster.clock.advance(5_000);
      barrier.resolve();
      await cluster.run(renewing);
      await expectEndAfter(lease, 10_000);
    });

    it('are not ended by a revocation that the former leader could not propose', async () => {
      const lease = await grant(1_000);
      const { group } = cluster.leader;
      group.submit = (_request, _options, settle) => {
        cluster.elect(1);
        settle.reject(RpcError.of('NOT_LEADER', 'deposed'));
      };
      await cluster.clock.advance(2_000);
      expect(exists(lease)).to.equal(true);
    });
  });

  describe('wait for the log', () => {
    it('if a director could be elected that goes by the log alone, and do not end meanwhile', async () => {
      const lease = await grant(1_000);
      cluster.allInheritLeases = false;
      cluster.raft.commitMs = 5_000;
      const renewing = renew(lease);
      expect(await isPrompt(renewing)).to.equal(false);
      await cluster.run(renewing);
      cluster.raft.commitMs = 1;
      await expectEndAfter(lease, 1_000);
    });

    it('if the next leader would not honour the renewal', async () => {
      const lease = await grant(3 * AHEAD_MS_MAX);
      await cluster.clock.advance(AHEAD_MS_MAX + 1);
      cluster.raft.commitMs = 5_000;
      expect(await isPrompt(renew(lease))).to.equal(false);
    });

    it('if their expiry is on its way, and are then rejected', async () => {
      const lease = await grant(1_000);
      cluster.raft.commitMs = 5_000;
      await cluster.clock.advance(1_200);
      expect((await cluster.failure(renew(lease))).reason).to.equal('KV_LEASE_UNKNOWN');
      expect(exists(lease)).to.equal(false);
    });

    it('and are neither confirmed nor rejected if the renewal overtakes their expiry', async () => {
      const lease = await grant(1_000);
      setFate('revokeLease', 'notExecutedUnknown');
      await cluster.clock.advance(1_200);
      expect((await cluster.failure(renew(lease))).reason).to.equal('PROPOSAL_LOST');
      setFate('revokeLease', 'ok');
      await cluster.clock.advance(1_100);
      expect(exists(lease)).to.equal(false);
    });
  });

  it('are not granted under a chosen id that is about to be revoked', async () => {
    const { store } = cluster.leader;
    const create = () => store.execute({ type: 'createLease', lease: 7, ttlMs: 1_000, nowMs: 0 }, { origin: 'user' });
    await cluster.run(create());
    await cluster.clock.advance(900);
    cluster.raft.commitMs = 1_000;
    void store.execute({ type: 'revokeLease', lease: 7 });
    await cluster.clock.advance(10);
    expect((await cluster.failure(create())).reason).to.equal('PROPOSAL_LOST');
    await cluster.run(create());
    expect(logged()).to.deep.equal(['createLease', 'revokeLease', 'createLease', 'revokeLease', 'createLease']);
    expect(exists(7)).to.equal(true);
  });

  it('end in bounded rounds if many expire together', async () => {
    await cluster.run(
      Promise.all(
        Array.from({ length: 1_100 }, () =>
          cluster.leader.store.execute({ type: 'grantLease', ttlMs: 1_000, nowMs: 0 }),
        ),
      ),
    );
    cluster.raft.commitMs = 1_000;
    await cluster.clock.advance(2_500);
    expect(cluster.leader.store.machine.leaseCount).to.equal(100);
    await cluster.clock.advance(1_000);
    expect(cluster.leader.store.machine.leaseCount).to.equal(0);
  });
});
