import { expect } from 'chai';
import { type NodeId, nodeId, Prng, RpcError, silentLogger } from '../../../../src/base/index.js';
import type { RaftMessage } from '../../../../src/raft/core/message.js';
import { type GroupId, type LogIndex, type MemberId, PeerNetwork, type Term } from '../../../../src/raft/index.js';
import { FRAME_KIND } from '../../../../src/raft/network/link-frames.js';
import { type CallContext, ChannelPool, type ChannelTarget, type NodeChannel } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { type GivenPeerNetworkOptions, testPeerNetworkOptions } from '../../../support/options.js';

const GROUP = 0 as GroupId;

function heartbeat(round: number): RaftMessage {
  return { type: 'heartbeat', to: 2 as MemberId, term: 1 as Term, commit: 0 as LogIndex, round };
}

function append(bytes: number): RaftMessage {
  const previous = { index: 0 as LogIndex, term: 0 as Term };
  const entries = [{ index: 1 as LogIndex, term: 1 as Term, type: 'commands', data: Buffer.alloc(bytes) } as const];
  return { type: 'appendRequest', to: 2 as MemberId, term: 1 as Term, commit: 0 as LogIndex, previous, entries };
}

/** Networks whose channels are connected directly; links can be counted and broken. */
class Wires {
  readonly clock = new SimulatedClock();
  readonly networks = new Map<NodeId, PeerNetwork>();
  readonly got = new Map<NodeId, number[]>();
  readonly lost = new Map<NodeId, NodeId[]>();
  /** Batches by who sent them and who dialed the link, as `sender over dialer`. */
  readonly batches = new Map<string, number>();
  /** No link can be made. */
  isDown = false;
  /** The links that this node dials are never answered. */
  unanswered: NodeId | undefined;
  /** Frames on the links that this node has dialed are read, but no longer arrive. */
  blackHole: NodeId | undefined;
  /** The node that reported a silent connection, for each report. */
  readonly silences: NodeId[] = [];
  private readonly breakers: (() => void)[] = [];
  private readonly followers = new Set<() => void>();

  add(name: string, given: GivenPeerNetworkOptions = {}): PeerNetwork {
    const node = nodeId(name);
    const { clock } = this;
    const options = testPeerNetworkOptions(given);
    const network = new PeerNetwork({
      node,
      clusterId: 'c',
      clock,
      random: new Prng(name),
      logger: silentLogger,
      options,
      channels: new ChannelPool((target) => this.channel(node, target), clock),
      addressOf: () => ({ host: '10.0.0.1', port: 1 }),
    });
    this.networks.set(node, network);
    this.got.set(node, []);
    this.lost.set(node, []);
    network.attach({
      id: GROUP,
      snapshots: undefined as never,
      receive: (_node, _from, message) => {
        if (message.type === 'heartbeat') this.got.get(node)?.push(message.round);
      },
      unreachable: (peer) => void this.lost.get(node)?.push(peer),
      proposeHere: async (command) => command,
    });
    return network;
  }

  say(from: PeerNetwork, to: PeerNetwork, round: number): void {
    from.send(to.node, GROUP, 1 as MemberId, heartbeat(round));
    from.flush();
  }

  breakAll(): void {
    for (const end of this.breakers.splice(0)) end();
  }

  /** All channels replace their connections. */
  replaceConnections(): void {
    for (const follow of this.followers) follow();
  }

  private channel(dialer: NodeId, target: ChannelTarget): NodeChannel {
    const bidiStream = (_method: unknown, frames: AsyncIterable<Uint8Array>): AsyncIterable<unknown> => {
      const network = this.networks.get(target.id as NodeId);
      if (this.isDown || network === undefined) return failing();
      if (this.unanswered === dialer)
        return { [Symbol.asyncIterator]: () => ({ next: () => new Promise(() => undefined) }) };
      const context = { peer: { id: dialer, role: 'director' }, setHeader: () => undefined } as unknown as CallContext;
      const { link } = network.service().handlers;
      const replies = link?.(this.wire(dialer, dialer, frames), context) as AsyncIterable<Uint8Array>;
      return this.wire(target.id as NodeId, dialer, replies);
    };
    const onReplaced = (follow: () => void): (() => void) => {
      this.followers.add(follow);
      return () => this.followers.delete(follow);
    };
    const channel = {
      bidiStream,
      onReplaced,
      onSilence: () => void this.silences.push(dialer),
      reconnect: () => undefined,
      drain: async () => true,
    };
    return channel as unknown as NodeChannel;
  }

  private async *wire(sender: NodeId, dialer: NodeId, frames: AsyncIterable<Uint8Array>): AsyncGenerator<Buffer> {
    const broken = new Promise<never>((_resolve, reject) => {
      this.breakers.push(() => reject(RpcError.of('CONNECTION_LOST', 'broken by the test')));
    });
    broken.catch(() => undefined);
    const iterator = frames[Symbol.asyncIterator]();
    for (;;) {
      const { value, done } = await Promise.race([iterator.next(), broken]);
      if (done === true) return;
      if (this.blackHole === dialer) continue;
      const key = `${sender} over ${dialer}`;
      if (value[0] === FRAME_KIND.BATCH) this.batches.set(key, (this.batches.get(key) ?? 0) + 1);
      yield Buffer.from(value);
    }
  }
}

function failing(): AsyncIterable<never> {
  const next = () => Promise.reject(RpcError.of('NOT_CONNECTED', 'down'));
  return { [Symbol.asyncIterator]: () => ({ next }) };
}

describe('the network between directors', () => {
  it('sends over the link that the smaller id dialed, both ways, once there is one', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    for (let round = 1; round <= 100; round += 1) {
      wires.say(b, a, round);
      wires.say(a, b, round);
      await wires.clock.advance(round < 50 ? 1 : 30);
      if (round === 60) wires.batches.clear();
    }
    expect(wires.got.get(a.node)).to.have.length(100);
    expect(wires.got.get(b.node)).to.have.length(100);
    expect([...wires.batches.keys()].sort()).to.deep.equal(['d1 over d1', 'd2 over d1']);
  });

  it('sends a message from outside a group’s run at the end of the event-loop iteration', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(0);
    a.send(b.node, GROUP, 1 as MemberId, heartbeat(2));
    expect(wires.got.get(b.node)).to.deep.equal([1]);
    await wires.clock.advance(0);
    expect(wires.got.get(b.node)).to.deep.equal([1, 2]);
  });

  it('sends the messages of all groups that run in one event-loop iteration in one frame', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(0);
    wires.batches.clear();
    for (let group = 0; group < 10; group += 1) {
      a.defer(() => a.send(b.node, group as GroupId, 1 as MemberId, heartbeat(2)));
    }
    await wires.clock.advance(0);
    expect(wires.got.get(b.node)).to.deep.equal([1, 2]);
    expect([...wires.batches.values()]).to.deep.equal([1]);
  });

  it('reports lost messages once per event-loop iteration, after the call that lost them', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.isDown = true;
    wires.say(a, b, 1);
    await wires.clock.advance(0);
    const before = wires.lost.get(a.node)?.length ?? 0;
    expect(before).to.be.greaterThan(0);
    for (let round = 0; round < 10; round += 1) wires.say(a, b, round);
    expect(wires.lost.get(a.node)).to.have.length(before);
    await wires.clock.advance(0);
    expect(wires.lost.get(a.node)).to.have.length(before + 1);
    expect(new Set(wires.lost.get(a.node))).to.deep.equal(new Set([b.node]));
  });

  it('redials with backoff until it succeeds', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.isDown = true;
    for (let round = 0; round < 1_000; round += 1) {
      wires.say(a, b, round);
      await wires.clock.advance(10);
    }
    const dropped = a.counters.droppedUnreachable;
    expect(dropped).to.be.within(900, 990);
    wires.isDown = false;
    await wires.clock.advance(1_000);
    wires.say(a, b, 5_000);
    await wires.clock.advance(0);
    expect(wires.got.get(b.node)).to.deep.equal([5_000]);
  });

  it('reports a broken link to every group and makes a new one', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(10);
    wires.breakAll();
    await wires.clock.advance(10);
    expect(wires.lost.get(a.node)).to.include(b.node);
    expect(wires.lost.get(b.node)).to.include(a.node);
    wires.say(a, b, 2);
    await wires.clock.advance(10);
    expect(wires.got.get(b.node)).to.deep.equal([1, 2]);
  });

  it('moves its links to the new connection of a channel, without a report of loss', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(10);
    const opened = b.counters.linksOpened;
    wires.replaceConnections();
    wires.say(a, b, 2);
    await wires.clock.advance(10);
    expect(b.counters.linksOpened).to.equal(opened + 2);
    wires.say(a, b, 3);
    await wires.clock.advance(10);
    expect(wires.got.get(b.node)).to.deep.equal([1, 2, 3]);
    expect(wires.lost.get(a.node)).to.deep.equal([]);
    expect(wires.lost.get(b.node)).to.deep.equal([]);
  });

  it('restarts its own connection when that gets no reply, even though a link from the peer works', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.unanswered = a.node;
    for (let round = 1; round <= 100; round += 1) {
      wires.say(b, a, round);
      wires.say(a, b, round);
      await wires.clock.advance(100);
    }
    expect(wires.got.get(b.node)?.at(-1)).to.equal(100);
    expect(wires.silences.length).to.be.within(2, 20);
    expect(new Set(wires.silences)).to.deep.equal(new Set([a.node]));
  });

  it('notices silence on the connection that entries use, while heartbeats use a better one', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(b, a, 1);
    await wires.clock.advance(10);
    a.send(b.node, GROUP, 1 as MemberId, append(10));
    wires.say(a, b, 1);
    await wires.clock.advance(10);
    wires.say(a, b, 2);
    await wires.clock.advance(10);
    wires.blackHole = b.node;
    for (let round = 3; round <= 50; round += 1) {
      a.send(b.node, GROUP, 1 as MemberId, append(10));
      wires.say(a, b, round);
      await wires.clock.advance(100);
    }
    expect(wires.got.get(b.node)?.slice(0, 5)).to.deep.equal([1, 2, 3, 4, 5]);
    expect(a.counters.silences).to.equal(1);
    expect(wires.lost.get(a.node)).to.include(b.node);
  });

  it('drops large appends over the budget, but neither heartbeats nor the small appends of other groups', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1', { peerBytesMax: 1_000_000 }), wires.add('d2')];
    const dropsOf = (group: number, message: RaftMessage): number => {
      const before = a.counters.droppedOverBudget;
      a.send(b.node, group as GroupId, 1 as MemberId, message);
      return a.counters.droppedOverBudget - before;
    };
    expect(dropsOf(1, append(3_000_000))).to.equal(0);
    expect(dropsOf(1, heartbeat(1))).to.equal(0);
    expect(dropsOf(2, append(100))).to.equal(0);
    expect(dropsOf(1, append(100))).to.equal(1);
    expect(dropsOf(3, append(300_000))).to.equal(1);
  });

  it('drops control messages when a megabyte of them waits for a link', () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.unanswered = a.node;
    for (let round = 1; round <= 30_000; round += 1) wires.say(a, b, round);
    expect(a.waitingBytes).to.be.within(2 ** 20, 2 ** 20 + 1_000);
  });

  it('ignores an installSnapshot that came without its bytes', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(10);
    const meta = { index: 1 as LogIndex, term: 1 as Term, config: Buffer.alloc(0) };
    const message: RaftMessage = { type: 'installSnapshot', to: 2 as MemberId, term: 1 as Term, meta };
    b.deliver(a.node, [{ group: GROUP, from: 1 as MemberId, message }]);
    expect(b.counters.violations).to.equal(1);
    expect(() => a.send(b.node, GROUP, 1 as MemberId, message)).to.throw('sendSnapshot');
  });

  it('does nothing more once it is closed', async () => {
    const wires = new Wires();
    const [a, b] = [wires.add('d1'), wires.add('d2')];
    wires.say(a, b, 1);
    await wires.clock.advance(10);
    await a.close();
    wires.say(a, b, 2);
    await wires.clock.advance(10);
    expect(wires.got.get(b.node)).to.deep.equal([1]);
    expect(a.waitingBytes).to.equal(0);
    expect(await a.forward(b.node, GROUP, Buffer.of(1), {}).catch((error: Error) => error)).to.be.instanceOf(RpcError);
  });
});
