import { expect } from 'chai';
import { AccessControl } from '../../../../src/access/index.js';
import { encodeByteList, NODE_ROLES, nodeId, Prng, type RpcError } from '../../../../src/base/index.js';
import { type KvCommand, OWNER_KEYS, prefixRange } from '../../../../src/metadata/index.js';
import type { SessionStamp } from '../../../../src/metadata/protocol/command.js';
import { encodeRequest } from '../../../../src/metadata/protocol/command-codec.js';
import {
  drawLeaseId,
  isOwnedLease,
  mayUseLease,
  nextLeaseId,
  ownerOfLease,
  preferredOwner,
} from '../../../../src/metadata/protocol/lease-id.js';
import type { KvAnswer } from '../../../../src/metadata/protocol/reply.js';
import { decodeReply } from '../../../../src/metadata/protocol/reply-codec.js';
import { MetadataService } from '../../../../src/metadata/service.js';
import { methodRef } from '../../../../src/rpc/index.js';
import { MetadataCluster, type TestClient } from '../../../support/metadata-cluster.js';
import { readProjectFile } from '../../../unit/project/project-root.js';
import { put, range } from '../machine/kv-harness.js';

const GRANT: KvCommand = { type: 'grantLease', ttlMs: 60_000, nowMs: 0 };

const userKeyCount = ({ leader }: MetadataCluster): number =>
  leader.store.machine.countKeys(prefixRange(''), 10, 0).found;

describe('metadata: owners of sessions and leases', () => {
  let cluster: MetadataCluster;
  let owner: TestClient;
  let other: TestClient;
  beforeEach(() => {
    cluster = new MetadataCluster();
    owner = cluster.connect();
    other = cluster.connect();
  });
  afterEach(() => cluster.close());

  /** Sends a request with hand-crafted bytes, as an attacker can. */
  const send = async ({ backend }: TestClient, command: KvCommand, session?: SessionStamp): Promise<KvAnswer> => {
    const request = encodeRequest({ command, origin: 'user', session });
    const reply = await cluster.run(
      new Promise<Uint8Array>((resolve, reject) => backend.execute(request, 10_000, { resolve, reject }, 'normal')),
    );
    return decodeReply(reply).answer;
  };
  const rejection = async (from: TestClient, command: KvCommand, session?: SessionStamp): Promise<string> =>
    send(from, command, session).then(
      (answer) => answer.type,
      (error: { reason: string }) => error.reason,
    );
  const grant = async (from: TestClient): Promise<number> => {
    const answer = await send(from, GRANT);
    return answer.type === 'lease' ? answer.lease : 0;
  };

  it('no client can suppress another’s next write by using up its sequence number', async () => {
    const id = await grant(owner);
    const next = { id, sequence: 1, acknowledged: 0 };
    expect(await rejection(other, range(''), next)).to.equal('FORBIDDEN');
    expect(await rejection(other, put('mine', ''), next)).to.equal('FORBIDDEN');
    expect(await send(owner, put('key', 'value'), next)).to.include({ type: 'put' });
    expect((await cluster.run(owner.metadata.get('key')))?.text()).to.equal('value');
  });

  it('nobody else can put keys under a lease, keep it alive, end it or look at it', async () => {
    const lease = await grant(owner);
    const txn = { type: 'txn', compare: [], thenOps: [], elseOps: [put('k', '', { lease })] } as const;
    for (const command of [
      put('k', '', { lease }),
      txn,
      { type: 'keepAlive', lease, nowMs: 0 },
      { type: 'timeToLive', lease, withKeys: true },
      { type: 'revokeLease', lease },
    ] satisfies KvCommand[]) {
      expect(await rejection(other, command), command.type).to.equal('FORBIDDEN');
      expect(await rejection(owner, command), command.type).to.not.equal('FORBIDDEN');
    }
  });

  it('a list of puts is rejected when one of them uses another one’s session', async () => {
    const [good, bad] = [await grant(other), await grant(owner)];
    const stamped = (id: number): Uint8Array =>
      encodeRequest({ command: put('k', ''), origin: 'user', session: { id, sequence: 1, acknowledged: 0 } });
    const { channels } = other;
    const call = (ids: readonly number[]) =>
      cluster.run(
        channels
          .acquire({ address: cluster.follower.address, role: 'director', id: undefined })
          .channel.unary(methodRef(MetadataService, 'executeAll'), encodeByteList(ids.map(stamped)), {
            timeoutMs: 1_000,
          }),
      );
    expect(await call([good, bad]).catch((error: { reason: string }) => error.reason)).to.equal('FORBIDDEN');
    expect(userKeyCount(cluster)).to.equal(0);
    await call([good]);
    expect(userKeyCount(cluster)).to.equal(1);
  });

  it('numbers cannot be guessed from earlier ones, and no client can choose them', async () => {
    const first = await grant(owner);
    const second = await grant(owner);
    expect(Math.abs(first - second)).to.be.above(1);
    const chosen = await send(owner, { type: 'openLease', lease: first + 1, ttlMs: 60_000, nowMs: 0 });
    expect(chosen)
      .to.have.property('lease')
      .that.does.not.equal(first + 1);
  });

  it('while a director of an older version takes part, leases get the numbers that it would give', async () => {
    cluster.commandLevel = 1;
    expect(await grant(owner)).to.equal(1);
    cluster.commandLevel = 2;
    expect(await grant(owner)).to.be.above(2 ** 52);
    cluster.commandLevel = 1;
    expect(await grant(owner), 'a director that joins must know the command').to.be.above(2 ** 52);
  });
});

describe('metadata: identities whose names have the same hash', () => {
  const NAMES = ['tenant-2910', 'tenant-7219'];
  const [HASH, twinsHash] = NAMES.map((id) => preferredOwner({ role: 'client', id: nodeId(id) })) as [number, number];
  let cluster: MetadataCluster;
  beforeEach(() => {
    const access = new AccessControl();
    access.replace({ denied: [], rules: [{ who: 'client:*', rights: ['read:*', 'write:*', 'watch:*'] }] });
    cluster = new MetadataCluster({ access });
  });
  afterEach(() => cluster.close());
  const connect = (at: number, directors = cluster.directors) => cluster.connect(directors, undefined, NAMES[at]);
  const reasonOf = async (promise: Promise<unknown>) => (await cluster.failure(promise)).reason;

  it('are the names of these tests, with the number that stored leases carry', () => {
    expect([HASH, twinsHash]).to.deep.equal([1188265, 1188265]);
  });

  it('cannot use each other’s locks and leases, even if they begin concurrently at different directors', async () => {
    const both = [0, 1].map((at) => connect(at, [cluster.director(at + 1)]).metadata);
    const locks = await cluster.run(Promise.all(both.map((metadata, at) => metadata.lock(`lock ${at}`))));
    for (const [at, metadata] of both.entries()) {
      const { key } = locks[1 - at]!;
      const { lease } = (await cluster.run(metadata.get(key)))!;
      expect(await reasonOf(metadata.delete(key))).to.equal('FORBIDDEN');
      expect(await reasonOf(metadata.put('k', '', { lease }))).to.equal('FORBIDDEN');
      expect(await cluster.run(metadata.tryLock(`lock ${1 - at}`))).to.equal(undefined);
    }
  });

  it('are told apart by a director that has applied none of their writes', async () => {
    const { follower } = cluster;
    follower.group.isLagging = true;
    const leases: number[] = [];
    for (const at of [0, 1]) leases.push((await cluster.run(connect(at).metadata.lease(60_000))).id);
    const renew = (at: number, lease: number) => {
      const request = encodeRequest({
        command: { type: 'keepAlive', lease, nowMs: 0 },
        origin: 'user',
        session: undefined,
      });
      return connect(at)
        .channels.acquire({ address: follower.address, role: 'director', id: undefined })
        .channel.unary(methodRef(MetadataService, 'execute'), request, { timeoutMs: 1_000 });
    };
    for (const at of [1, 0]) {
      expect(await reasonOf(renew(at, leases[1 - at]!))).to.equal('FORBIDDEN');
      expect(decodeReply((await cluster.run(renew(at, leases[at]!))) as Uint8Array).answer.type).to.equal('lease');
    }
  });

  it('leave a stored lease without an owner record to the first of them that writes', async () => {
    const lease = drawLeaseId(HASH, new Prng('stored'));
    const open = { type: 'openLease', lease, ttlMs: 60_000, nowMs: 0 } as const;
    await cluster.run(cluster.leader.store.execute(open, { origin: 'user' }));
    await cluster.run(connect(1).metadata.put('k', '', { lease }));
    expect(await reasonOf(connect(0).metadata.put('k', '', { lease }))).to.equal('FORBIDDEN');
  });

  describe('with the stored records of format 1', () => {
    const captured: Record<string, string> = JSON.parse(readProjectFile('test/compat/formats/lease-owners-1.json'));
    const stored = () => {
      const items = [...cluster.leader.store.machine.items(OWNER_KEYS)];
      return Object.fromEntries(items.map(({ key, value }) => [key, Buffer.from(value).toString()]));
    };

    it('keep their numbers, whichever writes first', async () => {
      for (const [key, value] of Object.entries(captured))
        await cluster.run(cluster.leader.store.execute(put(key, value)));
      const owners: (number | undefined)[] = [];
      for (const at of [0, 1]) owners.push(ownerOfLease((await cluster.run(connect(at).metadata.lease(60_000))).id));
      expect([owners, stored()]).to.deep.equal([[HASH + 1, HASH], captured]);
    });

    it('write the same records', async () => {
      for (const at of [1, 0]) await cluster.run(connect(at).metadata.put('k', ''));
      expect(stored()).to.deep.equal(captured);
    });
  });

  it('retry a write without a session if the reply for their number is lost', async () => {
    cluster.raft.fate = () => (cluster.raft.log.length === 0 ? 'executedUnknown' : 'ok');
    const { metadata } = connect(0);
    await cluster.run(metadata.put('k', '', { exactlyOnce: false }));
    expect((await cluster.run(metadata.get('k')))?.version).to.equal(1);
  });
});

describe('metadata: leases without an owner, such as those of etcd clients', () => {
  const LEASE = 77;
  const access = new AccessControl();
  access.replace({
    denied: [],
    rules: [
      { who: 'client:c1', rights: ['write:shop/*', 'read:shop/*'] },
      { who: 'client:c2', rights: ['write:billing/*', 'read:billing/*'] },
      { who: 'client:c3', rights: ['write:shop/*', 'write:billing/*'] },
    ],
  });
  let cluster: MetadataCluster;
  let shop: TestClient;
  let billing: TestClient;
  let both: TestClient;
  beforeEach(async () => {
    cluster = new MetadataCluster({ access });
    [shop, billing, both] = [cluster.connect(), cluster.connect(), cluster.connect()];
    const { store } = cluster.leader;
    await cluster.run(
      store.execute({ type: 'createLease', lease: LEASE, ttlMs: 60_000, nowMs: 0 }, { origin: 'user' }),
    );
    await cluster.run(store.execute(put('billing/secret', '', { lease: LEASE }), { origin: 'user' }));
  });
  afterEach(() => cluster.close());

  /** The type of the answer, or the reason of the rejection. */
  const answerTo = async ({ backend }: TestClient, command: KvCommand): Promise<string> => {
    const request = encodeRequest({ command, origin: 'user', session: undefined });
    const reply = new Promise<Uint8Array>((resolve, reject) =>
      backend.execute(request, 10_000, { resolve, reject }, 'normal'),
    );
    return cluster.run(reply).then(
      (bytes) => decodeReply(bytes).answer.type,
      ({ reason, message }: RpcError) => {
        expect(message).to.not.include('secret');
        return reason;
      },
    );
  };
  const keepAlive = { type: 'keepAlive', lease: LEASE, nowMs: 0 } as const;
  const listKeys = { type: 'timeToLive', lease: LEASE, withKeys: true } as const;
  const revoke = { type: 'revokeLease', lease: LEASE } as const;

  it('need write permission on all their keys to be revoked or kept alive, and read permission to list the keys', async () => {
    const attach = put('shop/a', '', { lease: LEASE });
    const txn = { type: 'txn', compare: [], thenOps: [], elseOps: [attach] } as const;
    for (const command of [revoke, keepAlive, listKeys, attach, txn]) {
      expect(await answerTo(shop, command), command.type).to.equal('FORBIDDEN');
    }
    expect(userKeyCount(cluster)).to.equal(1);
    expect(await answerTo(shop, { ...listKeys, withKeys: false })).to.equal('lease');
    expect(await answerTo(billing, keepAlive)).to.equal('lease');
    expect(await answerTo(billing, listKeys)).to.equal('lease');
    expect(await answerTo(both, attach)).to.equal('put');
    expect(await answerTo(billing, revoke), 'a key of the shop is there now').to.equal('FORBIDDEN');
    expect(await answerTo(both, revoke)).to.equal('revoked');
    expect(await answerTo(shop, revoke), 'no such lease').to.equal('error');
  });

  it('get no keys from a list of puts whose sender may not write their existing keys', async () => {
    const stamped = (command: KvCommand): Uint8Array =>
      encodeRequest({ command, origin: 'user', session: { id: LEASE, sequence: 1, acknowledged: 0 } });
    const list = encodeByteList([stamped(put('shop/a', '', { lease: LEASE }))]);
    const call = ({ channels }: TestClient) =>
      channels
        .acquire({ address: cluster.follower.address, role: 'director', id: undefined })
        .channel.unary(methodRef(MetadataService, 'executeAll'), list, { timeoutMs: 1_000 });
    expect((await cluster.failure(call(shop))).reason).to.equal('FORBIDDEN');
    await cluster.run(call(both));
    expect(userKeyCount(cluster)).to.equal(2);
  });
});

describe('metadata/protocol: lease ids', () => {
  it('have different owners for each role and id', () => {
    const ids = ['ab', 'ba', 'aB', 'ab-1', `${'a'.repeat(63)}1`, `${'a'.repeat(63)}2`];
    const owners = NODE_ROLES.flatMap((role) => ids.map((id) => preferredOwner({ role, id: nodeId(id) })));
    expect(new Set(owners).size).to.equal(owners.length);
  });

  it('encode their owner, stay integers, and have a successor with the same owner', () => {
    const random = new Prng('lease ids');
    const owners = ['a', 'b', 'thumbs'].map((id) => preferredOwner({ role: 'client', id: nodeId(id) }));
    for (const owner of [...owners, 0, 2 ** 24 - 1]) {
      const last = drawLeaseId(owner, Object.assign(new Prng('last'), { int: (bound: number) => bound - 1 }));
      for (const id of [drawLeaseId(owner, random), last, nextLeaseId(last)]) {
        expect(Number.isSafeInteger(id) && isOwnedLease(id)).to.equal(true);
        expect([...owners, owner].filter((each) => mayUseLease(id, each)).every((each) => each === owner)).to.equal(
          true,
        );
        expect(mayUseLease(id, owner)).to.equal(true);
      }
    }
  });
});
