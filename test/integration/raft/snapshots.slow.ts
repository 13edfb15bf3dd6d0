import { expect } from 'chai';
import type { InstallSnapshot } from '../../../src/raft/core/message.js';
import type { LogIndex, MemberId, SnapshotMeta, Term } from '../../../src/raft/index.js';
import { MemorySnapshotStore } from '../../../src/storage/index.js';
import type { Connection } from '../../../src/transport/index.js';
import type { QuicConnection } from '../../../src/transport/quic/connection/connection.js';
import { promptDeflate } from '../../support/prompt-deflate.js';
import {
  GROUP,
  heartbeat,
  type NetWorld,
  onBothTransports,
  QuicNetWorld,
  say,
  type TestDirector,
} from './net-world.js';

const FROM = 1 as MemberId;

function meta(index = 100): SnapshotMeta {
  return { index: index as LogIndex, term: 3 as Term, config: Buffer.from('a configuration') };
}

function install(at: SnapshotMeta, term = 4): InstallSnapshot {
  return { type: 'installSnapshot', to: 2 as MemberId, term: term as Term, meta: at };
}

/** Bytes that compress to about half. */
function content(sizeBytes: number): Buffer {
  const bytes = Buffer.alloc(sizeBytes);
  let state = 12_345;
  for (let at = 0; at < sizeBytes; at += 1) {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    bytes[at] = (at & 1) === 0 ? state >>> 24 : 7;
  }
  return bytes;
}

async function storeWith(bytes: Buffer, at = meta(), partBytes = 100_000): Promise<MemorySnapshotStore> {
  const store = new MemorySnapshotStore();
  await store.save(at, parts(bytes, partBytes));
  return store;
}

async function* parts(bytes: Buffer, partBytes: number): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += partBytes) yield bytes.subarray(at, at + partBytes);
}

async function bytesOf(store: MemorySnapshotStore, at = meta()): Promise<Buffer> {
  const found: Uint8Array[] = [];
  for await (const part of store.read(at)) found.push(part);
  return Buffer.concat(found);
}

/** Completes synchronously, so it takes no virtual time. */
async function pair(world: NetWorld, options: Parameters<NetWorld['director']>[1] = {}) {
  const deflate = promptDeflate;
  const a = await world.director('d1', { deflate, ...options });
  const store = new MemorySnapshotStore();
  const b = await world.director('d2', { deflate, ...options, snapshots: store });
  return { a, b, store };
}

/** Those of both ports, because a transfer uses the main connection if the bulk port answers late. */
function connectionsOf({ endpoint, bulkEndpoint }: TestDirector): Connection[] {
  return [...endpoint.connections(), ...(bulkEndpoint?.connections() ?? [])];
}

onBothTransports('snapshots between directors', (current) => {
  it('arrive completely before the group is notified', async () => {
    const world = current();
    const { a, b, store } = await pair(world);
    const bytes = content(3_000_000);
    let latest: Promise<unknown> | undefined;
    b.group.onReceive = () => {
      latest = store.latest();
    };
    const source = await storeWith(bytes);
    await world.run(a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), source));
    expect(b.group.received).to.deep.equal([{ node: a.id, from: FROM, message: install(meta()) }]);
    expect(await latest).to.not.equal(undefined);
    expect(Buffer.compare(await bytesOf(store), bytes)).to.equal(0);
    const { snapshotBytes, snapshotBytesSent } = a.network.counters;
    expect(snapshotBytes).to.equal(bytes.length);
    expect(snapshotBytesSent).to.be.lessThan(0.8 * bytes.length);
  });

  it('of 24 MB resume where they were interrupted', async () => {
    const world = current();
    const { a, b, store } = await pair(world);
    const bytes = content(24 * 1024 * 1024);
    const sending = a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), await storeWith(bytes));
    for (const share of [0.2, 0.6]) {
      await world.until('a part of it', () => b.network.counters.snapshotBytesReceived > share * 0.6 * bytes.length);
      for (const connection of connectionsOf(a)) connection.close(0, 'cut by the test');
    }
    await world.run(sending);
    expect(Buffer.compare(await bytesOf(store), bytes)).to.equal(0);
    const { snapshotRetries, snapshotsResumed, snapshotBytes } = a.network.counters;
    expect(snapshotRetries).to.equal(2);
    expect(snapshotsResumed).to.equal(2);
    // Only the data that was in flight at the interruption is sent again.
    expect(snapshotBytes).to.be.lessThan(1.7 * bytes.length);
    expect(b.group.count('installSnapshot')).to.equal(1);
  });

  it('do not block heartbeats during their transfer', async () => {
    const world = current();
    const { a, b } = await pair(world, { options: { snapshot: { compressAboveBytes: Number.POSITIVE_INFINITY } } });
    say(a, b, heartbeat(0));
    await world.until('the link', () => b.group.rounds.length === 1);
    // Progress is measured in bytes, because the number of round trips that fit into a transfer depends on the machine.
    const sizeBytes = 30_000_000;
    const source = await storeWith(content(sizeBytes));
    const arrivals: number[] = [];
    b.group.onReceive = () => {
      arrivals.push(b.network.counters.snapshotBytesReceived);
      if (b.group.count('installSnapshot') === 0) say(a, b, heartbeat(arrivals.length + 1));
    };
    say(a, b, heartbeat(1));
    await world.run(a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), source));
    const bytesPerHeartbeat = arrivals.map((bytes, at) => bytes - (arrivals[at - 1] ?? 0));
    expect(arrivals.at(-1)).to.be.at.least(sizeBytes);
    expect(Math.max(...bytesPerHeartbeat)).to.be.below(sizeBytes / 4);
    expect(b.group.lost).to.deep.equal([]);
  });

  it('are rejected from a director of another cluster', async () => {
    const world = current();
    const a = await world.director('d1', { deflate: promptDeflate });
    const b = await world.director('d2', { clusterId: 'another', snapshots: new MemorySnapshotStore() });
    const source = await storeWith(content(1_000));
    const sending = a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), source);
    const failure = await world.run(sending.catch((error: Error) => error));
    expect(failure).to.have.property('reason', 'CLUSTER_MISMATCH');
    expect(b.group.received).to.deep.equal([]);
  });

  it('are empty for an empty state machine', async () => {
    const world = current();
    const { a, b, store } = await pair(world);
    const source = await storeWith(Buffer.alloc(0));
    await world.run(a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), source));
    expect((await store.latest())?.sizeBytes).to.equal(0);
  });
});

describe('a snapshot on a QUIC connection that stalls', () => {
  let world: NetWorld;
  beforeEach(() => {
    world = new QuicNetWorld();
  });
  afterEach(() => world.close());

  it('continues on a new connection', () => checkStall(false));

  it('does so while its gate waits for the answer to a probe that cannot be sent', () => checkStall(true));

  async function checkStall(isGated: boolean) {
    const snapshot = { stallMs: 600_000, chunkBytes: 65_536 };
    const { a, b, store } = await pair(world, { options: { snapshot } });
    const bytes = content(1_000_000);
    const source = await storeWith(bytes);
    const read = source.read.bind(source);
    source.read = async function* (...args) {
      source.read = read;
      let count = 0;
      for await (const part of read(...args)) {
        yield part;
        if (++count !== 3) continue;
        await world.until('a part of it', () => b.network.counters.snapshotBytesReceived > 0);
        // From here on quiche accepts no byte, as if the connection's window were lost.
        for (const connection of connectionsOf(a)) {
          Object.defineProperty((connection as QuicConnection).native, 'streamSend', { value: () => 0 });
          if (isGated) for (const { gate } of Reflect.get(connection, 'streams').byId.values()) gate?.onSent(2 ** 30);
        }
      }
    };
    await world.run(a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), source));
    expect(Buffer.compare(await bytesOf(store), bytes)).to.equal(0);
    expect(
      (a.endpoint.counters.connectionsStalled ?? 0) + (a.bulkEndpoint?.counters.connectionsStalled ?? 0),
    ).to.be.above(0);
    expect(a.network.counters.snapshotsResumed).to.be.above(0);
  }
});

onBothTransports('a snapshot sender', (current) => {
  it('delivers the newer message when the leader resends it, and answers both requests', async () => {
    const world = current();
    const { a, b, store } = await pair(world);
    const source = await storeWith(content(2_000_000));
    const first = a.network.sendSnapshot(b.id, GROUP, FROM, install(meta(), 4), source);
    await world.until('a part of it', () => b.network.counters.snapshotBytesReceived > 0);
    await source.save(meta(200), parts(content(500_000), 50_000));
    const second = a.network.sendSnapshot(b.id, GROUP, FROM, install(meta(200), 5), source);
    await world.run(Promise.all([first, second]));
    expect(b.group.received.map(({ message }) => message)).to.deep.equal([install(meta(200), 5)]);
    expect((await store.latest())?.meta.index).to.equal(200);
  });

  it('sends the latest available snapshot', async () => {
    const world = current();
    const { a, b } = await pair(world);
    const source = await storeWith(content(1_000), meta(300));
    await world.run(a.network.sendSnapshot(b.id, GROUP, FROM, install(meta(100)), source));
    expect(b.group.received.map(({ message }) => message)).to.deep.equal([install(meta(300))]);
  });

  it('gives up when the snapshot no longer exists', async () => {
    const world = current();
    const { a, b } = await pair(world);
    const sending = a.network.sendSnapshot(b.id, GROUP, FROM, install(meta()), new MemorySnapshotStore());
    expect(await world.run(sending.catch((error: Error) => error))).to.have.property('code', 'SNAPSHOT_CORRUPT');
    expect(a.network.counters.snapshotRetries).to.equal(0);
  });

  it('gives up when the receiver stays down', async () => {
    const world = current();
    const { a, b } = await pair(world, { options: { snapshot: { attemptsMax: 3 } } });
    const { id } = b;
    const source = await storeWith(content(1_000));
    await world.crash(b);
    const failure = await world.run(
      a.network.sendSnapshot(id, GROUP, FROM, install(meta()), source).catch((error: Error) => error),
    );
    expect(failure).to.be.instanceOf(Error);
    expect(a.network.counters.snapshotRetries).to.equal(2);
  });
});
