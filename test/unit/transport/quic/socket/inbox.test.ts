import { expect } from 'chai';
import { loopBudget } from '../../../../../src/base/index.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';
import type { QuicConnection } from '../../../../../src/transport/quic/connection/connection.js';
import { DatagramInbox } from '../../../../../src/transport/quic/socket/inbox.js';

const nextIteration = () => new Promise<void>((resolve) => setImmediate(resolve));

describe('the inbox of a socket', () => {
  let nowMs: number;
  let handled: string[];
  let costMs: number;
  let inbox: DatagramInbox<QuicConnection>;

  beforeEach(() => {
    const clock = new SimulatedClock();
    nowMs = 0;
    handled = [];
    costMs = 0.4;
    clock.nowMs = () => nowMs;
    const handle = (_connection: QuicConnection, datagram: Buffer): void => {
      nowMs += costMs;
      handled.push(datagram.toString());
    };
    inbox = new DatagramInbox(clock, loopBudget(clock, 'bulk'), handle, true);
  });

  /** A connection of a certificate holder, which sends numbered datagrams. */
  function peer(name: string): { send(count?: number): boolean } {
    const connection = { peerQueue: inbox.queueOf(name) } as QuicConnection;
    let sent = 0;
    return {
      send(count = 1) {
        let isTaken = true;
        for (let i = 0; i < count; i += 1) {
          sent += 1;
          isTaken = inbox.add(connection, Buffer.from(name + sent), true);
        }
        return isTaken;
      },
    };
  }

  it('handles datagrams immediately while their peer uses little time', async () => {
    const a = peer('a');
    for (let iteration = 1; iteration <= 3; iteration += 1) {
      a.send(2);
      expect(handled).to.have.length(2 * iteration);
      await nextIteration();
    }
  });

  it('keeps the memory of a message while one of its datagrams waits, also if another peer has the last one', async () => {
    const [a, b] = [inbox.queueOf('a'), inbox.queueOf('b')];
    costMs = 2;
    const add = (peerQueue: typeof a, datagram: Buffer, isLast: boolean) =>
      inbox.add({ peerQueue } as QuicConnection, datagram, isLast);
    const [first, shared, own] = [0, 1, 2].map((at) => Buffer.allocUnsafeSlow(20_000).fill(at + 0x61)) as [
      Buffer,
      Buffer,
      Buffer,
    ];
    add(a, first, true); // It uses up the time of this peer.
    add(a, shared.subarray(0, 10_000), false);
    add(b, shared.subarray(10_000), true);
    add(a, own.subarray(0, 10_000), false);
    add(a, own.subarray(10_000), true);
    while (handled.length < 5) await nextIteration();
    expect(handled.map((text) => text.length)).to.deep.equal([20_000, 10_000, 10_000, 10_000, 10_000]);
    expect([first, shared, own].map(({ length }) => length)).to.deep.equal([0, 20_000, 0]);
  });

  it('queues the datagrams of a heavy sender, while others are handled immediately', async () => {
    const [a, b] = [peer('a'), peer('b')];
    a.send(40);
    b.send();
    expect(handled).to.deep.equal(['a1', 'a2', 'a3', 'b1']);
    while (handled.length < 41) await nextIteration();
    expect(handled.filter((name) => name.startsWith('a'))).to.deep.equal(
      Array.from({ length: 40 }, (_, i) => `a${i + 1}`),
    );
  });

  it('keeps reading while the socket probably has more, and handles queued datagrams in every eighth iteration', async () => {
    const [a, b] = [peer('a'), peer('b')];
    for (let iteration = 1; iteration <= 8; iteration += 1) {
      a.send(31);
      b.send();
      expect(handled.at(-1)).to.equal(`b${iteration}`);
      expect(handled).to.have.length(3 + iteration);
      await nextIteration();
    }
    expect(handled.length).to.be.above(11);
    while (handled.length < 8 * 32) await nextIteration();
  });

  it('serves peers with queued datagrams round-robin', async () => {
    const [a, b] = [peer('a'), peer('b')];
    a.send(9);
    b.send(9);
    handled.length = 0;
    await nextIteration();
    expect(handled.slice(0, 8)).to.deep.equal(['a4', 'a5', 'b4', 'b5', 'a6', 'a7', 'b6', 'b7']);
  });

  it('shares one slot among the connections of a certificate, and one among all unauthenticated peers', () => {
    expect(inbox.queueOf('a')).to.equal(inbox.queueOf('a'));
    expect(inbox.queueOf('b')).not.to.equal(inbox.queueOf('a'));
    const unauthenticated = [1, 2].map(() => ({ peerQueue: inbox.unauthenticated }) as QuicConnection);
    costMs = 2;
    for (const connection of unauthenticated) inbox.add(connection, Buffer.from('x'), true);
    expect(handled).to.have.length(1);
  });

  it('drops datagrams beyond a limit for each peer', () => {
    costMs = 2;
    const connection = { peerQueue: inbox.queueOf('a') } as QuicConnection;
    const results = Array.from({ length: 400 }, () => inbox.add(connection, Buffer.alloc(65_000), true));
    expect(results.lastIndexOf(true)).to.be.within(200, 300);
    expect(results.slice(300)).not.to.include(true);
    expect(peer('b').send()).to.equal(true);
  });
});
