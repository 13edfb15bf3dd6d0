import { expect } from 'chai';
import {
  decodeByteList,
  encodeByteList,
  Prng,
  RpcError,
  type Settle,
  type SocketAddress,
} from '../../../src/base/index.js';
import type { Director } from '../../../src/director/index.js';
import { DirectorAttempt } from '../../../src/metadata/client/requests/director-attempt.js';
import { RemoteBackend } from '../../../src/metadata/client/requests/remote-backend.js';
import { decodeReply, encodeRequest } from '../../../src/metadata/index.js';
import type { RaftMessage } from '../../../src/raft/core/message.js';
import { RaftGroup } from '../../../src/raft/group/raft-group.js';
import { CompleteRpcChannel } from '../../../src/rpc/channel/rpc-channel.js';
import type { CallOptions, MethodRef } from '../../../src/rpc/index.js';
import { put } from '../../unit/metadata/machine/kv-harness.js';
import { around } from '../queue/mutants.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const random = new Prng('incompressible');
const SMALL_BYTES = 3_000;
const VALUE = Uint8Array.from({ length: 300_000 }, () => random.int(256));

describe('key-value calls on slow links', () => {
  for (const exactlyOnce of [true, false]) {
    it(`are sent once although they need many seconds (exactlyOnce: ${exactlyOnce})`, async () => {
      const { cluster, client, latency } = await start();
      latency.ms = 50;
      const attempts = await countAttempts(() =>
        cluster.run(client.metadata.put('large', VALUE, { timeoutMs: 60_000, exactlyOnce })),
      );
      expect(attempts).to.equal(1);
    });
  }

  it('stay at a follower that receives their upload', async () => {
    const { cluster, followers, latency } = await start();
    const writer = cluster.client('writer', Number(followers[0]!.id.slice(1)));
    Object.assign(latency, { ms: 100, from: cluster.endpoint(writer).address.port });
    const upload = () => writer.metadata.put('large', VALUE, { timeoutMs: 60_000, exactlyOnce: false });
    expect(await countAttempts(() => cluster.run(upload()))).to.equal(1);
  });

  it('stay at a follower while their commit is slow', async () => {
    const { cluster, leader, followers, latency } = await start();
    const writer = cluster.client('writer', Number(followers[0]!.id.slice(1)));
    Object.assign(latency, { ms: 50, from: cluster.endpoint(leader).address.port });
    const upload = () => writer.metadata.put('large', VALUE, { timeoutMs: 60_000, exactlyOnce: false });
    expect(await countAttempts(() => cluster.run(upload()))).to.equal(1);
  });

  it('leave a lagging follower if they are reads, although it answers other calls', async () => {
    const { cluster, client, followers } = await start();
    const reader = cluster.client('reader', Number(followers[0]!.id.slice(1)));
    const receive = (group: RaftGroup, proceed: () => unknown, _node: never, _from: never, { type }: RaftMessage) =>
      group === groupOf(followers[0]!) && type === 'appendRequest' ? undefined : proceed();
    const restore = around(RaftGroup, 'receive', receive);
    await cluster.run(client.metadata.put('key', 'new'));
    let version: number | undefined;
    void reader.metadata.get('key').then((entry) => (version = entry?.version), String);
    for (let step = 0; step < 10; step += 1) {
      await cluster.run(reader.metadata.get('key', { consistency: 'eventual' }));
      await cluster.clock.advance(100);
    }
    restore();
    expect(version).to.equal(2);
  });

  it('are cancelled at a follower that they leave, so that its reply does not share the link', async () => {
    const { cluster, client, followers, latency } = await start();
    await cluster.run(client.metadata.put('large', VALUE));
    const reader = cluster.client('reader', Number(followers[0]!.id.slice(1)));
    latency.ms = 50;
    await cluster.run(reader.metadata.get('large', { timeoutMs: 60_000 }));
    expect(Math.round(cluster.endpoint(reader).counters.bytesReceived / VALUE.length)).to.equal(1);
  });

  it('stay at a director whose probes are late while its packets arrive', async () => {
    const { cluster, client, latency } = await start();
    Object.assign(latency, { ms: 100, from: cluster.endpoint(client).address.port });
    const restore = around(
      CompleteRpcChannel,
      'begin',
      (_channel, proceed, method: MethodRef, _input, options: CallOptions, settle: Settle) => {
        if (method.name !== 'flotilla.metadata.leader') return proceed();
        cluster.clock.setTimer(options.timeoutMs!, () => settle.reject(RpcError.of('DEADLINE', 'late')));
      },
    );
    const upload = () => client.metadata.txn({ if: [{ key: 'key', value: VALUE }] }, { timeoutMs: 60_000 });
    expect(await countAttempts(() => cluster.run(upload())).finally(restore)).to.equal(1);
  });

  it('are cancelled at a director that they leave, so that the upload does not go on', async () => {
    const { cluster, client, leader, followers, latency } = await start();
    latency.ms = 50;
    const reasons: string[] = [];
    const restore = around(DirectorAttempt, 'reject', (_attempt, proceed, { reason }: RpcError) => {
      reasons.push(reason);
      return proceed();
    });
    client.metadata.put('large', VALUE, { timeoutMs: 60_000 }).catch(() => undefined);
    await cluster.run(groupOf(leader).transferLeadership(followers[0]!.id));
    await cluster.clock.advance(2_000).finally(restore);
    expect(reasons).to.deep.equal(['CANCELLED_BY_CALLER']);
  });

  for (const [loadShedding, reason] of [
    [true, 'OVERLOADED'],
    [false, 'DEADLINE'],
  ] as const) {
    it(`fail with ${reason} if they time out in the client's queue although there is a leader`, async () => {
      const { cluster, client, directors } = await start({ rpc: { loadShedding } });
      for (const director of directors)
        Object.assign(Reflect.get(cluster.diskOf(director), 'options'), { latencyMs: () => 400 });
      // They fill the session's window.
      for (let at = 0; at < 1_024; at += 1) client.metadata.put('key', '').catch(() => undefined);
      const error = await cluster.run(client.metadata.put('key', '', { timeoutMs: 300 }).catch((thrown) => thrown));
      expect(error).to.include({ reason, maybeExecuted: false });
    });
  }
});

describe('a write with a long timeout', () => {
  type Scene = Awaited<ReturnType<typeof start>>;
  const cut = ({ cluster, leader }: Scene, nodes: readonly object[]): void => {
    for (const node of nodes) cluster.network.cut(leader.address, cluster.endpoint(node).address);
  };
  const faults: Record<string, (scene: Scene) => unknown> = {
    'is killed': ({ cluster, leader }) => cluster.kill(leader),
    'is paused': ({ cluster, leader }) => cluster.pause(leader),
    'is cut off from the other directors': (scene) => cut(scene, scene.followers),
    'is cut off from the client': (scene) => cut(scene, [scene.client]),
    'hands over': ({ leader, followers }) => void groupOf(leader).transferLeadership(followers[0]!.id),
  };
  for (const [fault, inject] of Object.entries(faults)) {
    it(`is executed once within seconds if the leader ${fault}`, async () => {
      const scene = await start();
      const { cluster, client, latency } = scene;
      latency.ms = 5;
      const writing = client.metadata.put('large', VALUE, { timeoutMs: 600_000 });
      await cluster.clock.advance(1_200);
      inject(scene);
      await cluster.run(writing, 8_000);
      expect((await cluster.run(client.metadata.get('large')))?.version).to.equal(1);
    });
  }
});

describe('the retry of a write', () => {
  it('is not appended, and gets the reply of the first copy, whichever way it arrives', async () => {
    const { cluster, leader, followers } = await start();
    const { write, submit } = await sessionAt(cluster, leader);
    const list = new Promise<Uint8Array>((resolve, reject) =>
      metadataOf(leader).submitAllEncoded(encodeByteList([write(1), write(2)]), undefined, { resolve, reject }),
    );
    const copies = await cluster.run(Promise.all([submit(leader, 2), submit(followers[0]!, 1)]));
    const [first, second] = decodeByteList(await list)!.map((reply) => decodeReply(reply).revision);
    expect([...copies, await cluster.run(submit(leader, 1))]).to.deep.equal([second, first, first]);
    expect(valuesAppendedBy([leader])).to.equal(2);
  });

  it('is not appended by a new leader that has not applied the first copy yet', async () => {
    const { cluster, leader, followers, latency } = await start();
    const { submit } = await sessionAt(cluster, leader);
    latency.ms = 50;
    const { lastIndex } = groupOf(leader).status();
    submit(leader, 1).catch(() => undefined);
    await cluster.until(() => followers.every((follower) => groupOf(follower).status().lastIndex > lastIndex));
    cluster.kill(leader);
    const [one, other] = await cluster.run(
      Promise.all(followers.map((follower) => submit(follower, 1).catch(() => submit(follower, 1)))),
    );
    expect(one).to.equal(other);
    expect(valuesAppendedBy(followers)).to.equal(0);
  });

  it('is appended by a leader that has lost the first copy in an earlier term', async () => {
    const { cluster, leader, followers } = await start();
    const { submit } = await sessionAt(cluster, leader);
    const links = (change: 'cut' | 'heal'): void => {
      for (const peer of followers)
        cluster.network[change](cluster.endpoint(leader).address, cluster.endpoint(peer).address);
    };
    links('cut');
    for (let sequence = 1; sequence <= 10; sequence += 1) {
      submit(leader, sequence).catch(() => undefined);
      await cluster.clock.advance(20);
    }
    await cluster.until(() => followers.some((follower) => metadataOf(follower).group.leadership.isLeading));
    links('heal');
    await cluster.clock.advance(5_000);
    await cluster.run(
      groupOf(followers.find((each) => groupOf(each).leadership.isLeading)!).transferLeadership(leader.id),
    );
    expect(await cluster.run(submit(leader, 10))).to.be.above(0);
  });
});

/** A connection carries 4 KB per round trip. `latency` delays the packets from one port, or from all. */
async function start(options = {}) {
  const latency = { ms: 0, from: 0 };
  const network = {
    windowBytes: 4_096,
    extraDelayMs: ({ port }: SocketAddress) => (latency.from === 0 || latency.from === port ? latency.ms : 0),
  };
  const cluster = new SimulatedCluster('slow writes', options, 2 ** 20, network);
  const directors = await cluster.directors(3);
  const client = cluster.client();
  await cluster.run(client.metadata.put('key', ''));
  await cluster.clock.advance(100);
  const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
  const followers = directors.filter((director) => director !== leader);
  return { cluster, client, directors, leader, followers, latency };
}

/** Counts reads and large writes, but not the renewals of sessions. */
async function countAttempts(work: () => Promise<unknown>): Promise<number> {
  let attempts = 0;
  const restore = around(
    RemoteBackend,
    'begin',
    (_backend, proceed, _director, method: MethodRef, input: Uint8Array) => {
      if (input.length > VALUE.length || method.name.endsWith('range')) attempts += 1;
      return proceed();
    },
  );
  await work().finally(restore);
  return attempts;
}

async function sessionAt(cluster: SimulatedCluster, leader: Director) {
  const grant = metadataOf(leader).execute({ type: 'grantLease', ttlMs: 60_000, nowMs: 0 }, { origin: 'user' });
  const { lease: id } = (await cluster.run(grant)).answer as { lease: number };
  const write = (sequence: number): Uint8Array =>
    encodeRequest({
      command: put('key', 'v'.repeat(SMALL_BYTES)),
      origin: 'user',
      session: { id, sequence, acknowledged: 0 },
    });
  const submit = async (director: Director, sequence: number): Promise<number> => {
    const bytes = await new Promise<Uint8Array>((resolve, reject) =>
      metadataOf(director).submitEncoded(write(sequence), undefined, { resolve, reject }),
    );
    const { revision, answer } = decodeReply(bytes);
    expect(answer.type).to.equal('put');
    return revision;
  };
  return { write, submit };
}

function groupOf(director: Director): RaftGroup {
  return metadataOf(director).group as RaftGroup;
}

function valuesAppendedBy(directors: readonly Director[]): number {
  const bytes = directors.map((director) => groupOf(director).counters.bytes);
  return Math.floor(bytes.reduce((sum, each) => sum + each) / SMALL_BYTES);
}
