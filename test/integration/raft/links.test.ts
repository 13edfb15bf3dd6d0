import { expect } from 'chai';
import type { NodeId } from '../../../src/base/index.js';
import type { MemoryConnection } from '../../../src/transport/memory/connection.js';
import {
  append,
  heartbeat,
  MemoryNetWorld,
  type NetWorld,
  onBothTransports,
  say,
  type TestDirector,
} from './net-world.js';

/** Sends heartbeats like a leader until one sent by this call arrives. */
async function beatUntilReceived(
  world: NetWorld,
  from: TestDirector,
  to: TestDirector,
  firstRound: number,
): Promise<number> {
  let round = firstRound;
  while (!to.group.rounds.some((heard) => heard >= firstRound)) {
    say(from, to, heartbeat(round));
    round += 1;
    await world.pass(20);
  }
  return round;
}

onBothTransports('links between directors', (current) => {
  it('reconnect after a peer restarts, and report the loss', async () => {
    const world = current();
    const a = await world.director('d1');
    const b = await world.director('d2');
    await beatUntilReceived(world, a, b, 1);
    const { address } = b.endpoint;
    await world.crash(b);
    const again = await world.director('d2', { address });
    await beatUntilReceived(world, a, again, 1_000);
    expect(a.group.lost).to.include(b.id);
    // On a busy machine, d1 may abandon the new link just before its hello arrives, which loses a single message.
    await beatUntilReceived(world, again, a, 5);
    expect(a.network.counters.restarts).to.equal(1);
  });

  it('reconnect when the peer restarts and sends first', async () => {
    const world = current();
    const a = await world.director('d1');
    const b = await world.director('d2');
    await beatUntilReceived(world, a, b, 1);
    const { address } = a.endpoint;
    await world.crash(a);
    const again = await world.director('d1', { address });
    again.network.connect(b.id);
    await world.until('the new process to be known', () => b.network.counters.restarts === 1);
    say(b, again, heartbeat(9));
    await world.until('the message', () => again.group.rounds.includes(9));
    expect(b.group.lost).to.include(a.id);
  });

  it('report every loss while a peer is down, and resume when it returns', async () => {
    const world = current();
    const a = await world.director('d1');
    const b = await world.director('d2');
    await beatUntilReceived(world, a, b, 1);
    const { address } = b.endpoint;
    await world.crash(b);
    for (let round = 1; round <= 30; round += 1) {
      a.network.send(b.id, a.group.id, 1 as never, heartbeat(round));
      a.network.flush();
      await world.pass(100);
    }
    expect(a.group.lost.length).to.be.greaterThan(1);
    const again = await world.director('d2', { address });
    await beatUntilReceived(world, a, again, 1_000);
  });

  it('move with their channel to a new connection without loss', async () => {
    const world = current();
    const a = await world.director('d1', { connectionAgeMsMax: 300 });
    const b = await world.director('d2');
    for (let round = 1; round <= 60; round += 1) {
      say(a, b, heartbeat(round));
      say(b, a, heartbeat(round));
      await world.pass(20);
    }
    await world.until('all of them', () => a.group.rounds.length === 60 && b.group.rounds.length === 60);
    expect(a.group.lost).to.deep.equal([]);
    expect(b.group.lost).to.deep.equal([]);
    expect(a.network.counters.linksOpened).to.be.greaterThan(3);
    await world.until('the old connections to end', () => b.server.connectionCount <= 2);
  });

  it('close when a director leaves, which the others detect immediately', async () => {
    const world = current();
    const a = await world.director('d1');
    const b = await world.director('d2');
    await beatUntilReceived(world, a, b, 1);
    await beatUntilReceived(world, b, a, 1);
    await b.network.close();
    await world.until('the loss', () => a.group.lost.includes(b.id));
    await world.until('nothing to be in progress', () => b.server.inFlight === 0 && a.server.inFlight === 0);
    expect(await world.run(b.server.drain({ timeoutMs: 5_000 }))).to.equal(true);
  });

  it('do not block a draining server, and keep working until the drain ends', async () => {
    const world = current();
    for (const [self, other] of [
      ['d1', 'd2'],
      ['d4', 'd3'],
    ] as const) {
      const [a, b] = [await world.director(self), await world.director(other)];
      await beatUntilReceived(world, a, b, 1);
      await beatUntilReceived(world, b, a, 1);
      a.network.startDraining();
      expect(await world.run(a.server.drain({ timeoutMs: 10_000 }))).to.equal(true);
      await beatUntilReceived(world, a, b, 1_000);
      await beatUntilReceived(world, b, a, 1_000);
    }
  });

  it('are established by calling connect alone', async () => {
    const world = current();
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    expect(a.network.isConnected(b.id)).to.equal(false);
    a.network.connect(b.id);
    await world.until('both to be connected', () => a.network.isConnected(b.id) && b.network.isConnected(a.id));
  });
});

describe('links between directors in memory', () => {
  let world: MemoryNetWorld;
  beforeEach(() => {
    world = new MemoryNetWorld();
  });
  afterEach(() => world.close());

  it('are abandoned when a peer is silent, long before the connection times out', async () => {
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    world.network.cut(a.endpoint.address, b.endpoint.address);
    const cutMs = world.clock.nowMs();
    while (a.network.counters.silences === 0) {
      say(a, b, heartbeat(2));
      await world.pass(60);
    }
    expect(world.clock.nowMs() - cutMs).to.be.within(2_000, 3_500);
    expect(a.group.lost).to.include(b.id);
    world.network.heal(a.endpoint.address, b.endpoint.address);
    await beatUntilReceived(world, a, b, 1_000);
  });

  it('of both classes are re-established after a partition that only one side detected', async () => {
    for (const [patient, impatient] of [
      ['d1', 'd2'],
      ['d4', 'd3'],
    ] as const) {
      const leader = await world.director(patient, { options: { silenceMsMax: 3_600_000 } });
      const follower = await world.director(impatient);
      let round = 0;
      const beat = async (ms: number): Promise<void> => {
        for (let passedMs = 0; passedMs < ms; passedMs += 60) {
          round += 1;
          say(leader, follower, heartbeat(round));
          say(follower, leader, heartbeat(round));
          await world.pass(60);
        }
      };
      // The follower was the previous leader, so appends use a link that it dialed.
      say(follower, leader, append(1, 10));
      await beat(2_000);
      say(leader, follower, append(1, 10));
      await beat(2_000);
      world.network.cut(leader.endpoint.address, follower.endpoint.address);
      while (follower.network.counters.silences === 0) await beat(60);
      world.network.heal(leader.endpoint.address, follower.endpoint.address);
      await beat(2_000);
      const before = follower.group.count('appendRequest');
      say(leader, follower, append(2, 10));
      await beat(500);
      expect(follower.group.count('appendRequest'), `${patient} to ${impatient}`).to.equal(before + 1);
    }
  });

  it('are re-established when the peer has lost their connection but still sends on others', async () => {
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    world.network.cut(a.endpoint.address, b.endpoint.address);
    for (const connection of [...b.endpoint.connections()]) if (!connection.initiator) connection.close(0, 'lost');
    world.network.heal(a.endpoint.address, b.endpoint.address);
    for (let round = 100; round < 150; round += 1) {
      say(a, b, heartbeat(round));
      say(b, a, heartbeat(round));
      await world.pass(60);
    }
    expect(a.group.rounds.at(-1)).to.equal(149);
    expect(b.group.rounds.at(-1)).to.equal(149);
  });

  it('that the peer dialed are used immediately when it has silently lost the others', async () => {
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    for (const connection of [...b.endpoint.connections()] as MemoryConnection[]) connection.fail('timeout', 'lost');
    for (let round = 100; round < 110; round += 1) {
      say(a, b, heartbeat(round));
      say(b, a, heartbeat(round));
      await world.pass(60);
    }
    expect(b.group.rounds.at(-1)).to.equal(109);
    expect(a.group.rounds.at(-1)).to.equal(109);
  });

  it('that carry the messages are abandoned when they are silent, although a better link works', async () => {
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    await beatUntilReceived(world, b, a, 1);
    await beatUntilReceived(world, a, b, 1);
    await world.pass(100);
    // d1 notices only the loss of its own connection, so it uses the other one until it has dialed again.
    const lost = [...b.endpoint.connections(), ...[...a.endpoint.connections()].filter(({ initiator }) => initiator)];
    for (const connection of lost as MemoryConnection[]) connection.fail('timeout', 'lost');
    for (let round = 100; round < 170; round += 1) {
      await world.pass(30);
      say(a, b, heartbeat(round));
      await world.pass(30);
      if (b.network.isConnected(a.id)) say(b, a, heartbeat(round));
    }
    expect(b.group.rounds.at(-1)).to.equal(169);
  });

  it('that the peer dialed stay open if the last message used a link that it has lost', async () => {
    Object.assign(world.network.options, { resets: false });
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    for (const connection of [...b.endpoint.connections()] as MemoryConnection[]) connection.fail('timeout', 'lost');
    for (let round = 100; round < 200; round += 1) {
      say(b, a, heartbeat(round));
      await world.pass(60);
      a.network.connect(b.id);
    }
    expect(a.group.rounds.at(-1)).to.equal(199);
    expect(a.network.counters.silences).to.equal(0);
  });

  it('stay open while a peer is idle but still responds on its links', async () => {
    const [a, b] = [await world.director('d1'), await world.director('d2')];
    for (let round = 1; round <= 400; round += 1) {
      say(a, b, heartbeat(round));
      await world.pass(60);
    }
    expect(b.group.rounds).to.have.length(400);
    expect(a.network.counters.silences).to.equal(0);
    expect(a.network.counters.linksBroken).to.equal(0);
  });

  it('buffer at most the budget for a peer that does not read, and report what was dropped', async () => {
    const options = { peerBytesMax: 1_000_000, silenceMsMax: 3_600_000 };
    const [a, b] = [await world.director('d1', { options }), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    world.network.cut(a.endpoint.address, b.endpoint.address);
    for (let index = 1; index <= 400; index += 1) {
      say(a, b, append(index, 20_000));
      say(a, b, heartbeat(index));
      if (index % 20 === 0) await world.pass(1);
    }
    expect(a.network.waitingBytes).to.be.within(900_000, 1_100_000);
    expect(a.network.counters.droppedOverBudget).to.be.greaterThan(100);
    expect(a.group.lost).to.include(b.id);
    world.network.heal(a.endpoint.address, b.endpoint.address);
    await world.until('all to be sent', () => a.network.waitingBytes === 0);
    expect(b.group.rounds.at(-1)).to.equal(400);
  });

  it('share one budget', async () => {
    const options = { processBytesMax: 500_000, silenceMsMax: 3_600_000 };
    const a = await world.director('d1', { options });
    const others = [await world.director('d2'), await world.director('d3')];
    for (const other of others) {
      await beatUntilReceived(world, a, other, 1);
      world.network.cut(a.endpoint.address, other.endpoint.address);
    }
    for (let index = 1; index <= 200; index += 1) {
      for (const other of others) say(a, other, append(index, 20_000));
      if (index % 20 === 0) await world.pass(1);
    }
    expect(a.network.waitingBytes).to.be.within(450_000, 600_000);
  });

  it('batch the heartbeats of many groups for the configured time', async () => {
    const [a, b] = [await world.director('d1', { options: { heartbeatWindowMs: 10 } }), await world.director('d2')];
    await beatUntilReceived(world, a, b, 1);
    const before = a.network.counters.framesSent;
    for (let group = 1; group <= 50; group += 1) {
      a.network.send(b.id, group as never, 1 as never, heartbeat(1));
      a.network.flush();
      if (group % 10 === 0) await world.pass(1);
    }
    await world.until('all of them', () => b.network.counters.droppedUnknownGroup === 50);
    expect(a.network.counters.framesSent - before).to.equal(1);
    a.network.send(b.id, 1 as never, 1 as never, heartbeat(2));
    say(a, b, append(1, 10));
    expect(a.network.counters.framesSent - before).to.equal(3);
  });

  it('to a peer with an unknown address drop messages and report it', async () => {
    const a = await world.director('d1');
    a.network.send('d9' as NodeId, a.group.id, 1 as never, heartbeat(1));
    a.network.flush();
    await world.until('the report', () => a.group.lost.length === 1);
    expect(a.group.lost).to.deep.equal(['d9']);
    expect(a.network.counters.droppedUnreachable).to.equal(1);
  });
});
