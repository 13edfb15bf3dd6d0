import { expect } from 'chai';
import { loopBudget } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { RunQueue } from '../../../../src/transport/quic/run-queue.js';
import { PeerQueue } from '../../../../src/transport/quic/socket/inbox.js';

const nextIteration = () => new Promise<void>((resolve) => setImmediate(resolve));

function connection(peerQueue = new PeerQueue()): QuicConnection {
  return { scheduled: false, peerQueue } as QuicConnection;
}

describe('RunQueue', () => {
  let clock: SimulatedClock;
  let ran: QuicConnection[];
  let isBlocked: boolean;
  let isShort: boolean;
  let onRun: (connection: QuicConnection) => void;
  let queue: RunQueue<QuicConnection>;

  beforeEach(() => {
    clock = new SimulatedClock();
    ran = [];
    isBlocked = false;
    isShort = false;
    onRun = () => {};
    queue = new RunQueue(
      clock,
      loopBudget(clock, 'data'),
      (each) => {
        ran.push(each);
        onRun(each);
      },
      () => isBlocked,
      () => isShort,
    );
  });

  it('runs a connection once per event-loop iteration, however often it was added', async () => {
    const [a, b] = [connection(), connection()];
    for (const each of [a, b, a, a, b]) queue.add(each);
    expect(ran).to.deep.equal([]);
    await nextIteration();
    expect(ran).to.deep.equal([a, b]);
    await nextIteration();
    expect(ran).to.have.length(2);
  });

  it('defers what is added during an iteration to the next one', async () => {
    const a = connection();
    let left = 3;
    onRun = (each) => {
      left -= 1;
      if (left > 0) queue.add(each);
    };
    queue.add(a);
    await nextIteration();
    expect(ran).to.have.length(1);
    await nextIteration();
    await nextIteration();
    expect(ran).to.have.length(3);
  });

  it('runs connections that are behind last, one by one while the iteration is short enough', async () => {
    const [a, b, c] = [1, 2, 3].map(() => ({ scheduled: false, isBehind: true }) as QuicConnection);
    const honest = connection();
    let nowMs = 0;
    clock.nowMs = () => nowMs;
    onRun = (each) => {
      if (each.isBehind) nowMs += 20;
    };
    for (const each of [a, b, c, honest]) queue.add(each as QuicConnection);
    await nextIteration();
    expect(ran).to.deep.equal([honest, a]);
    queue.add(honest);
    await nextIteration();
    expect(ran).to.deep.equal([honest, a, honest, b]);
    await nextIteration();
    expect(ran.at(-1)).to.equal(c);
  });

  it('runs no connection that is behind in a short iteration', async () => {
    const greedy = { scheduled: false, isBehind: true } as QuicConnection;
    const honest = connection();
    isShort = true;
    for (const each of [greedy, honest]) queue.add(each);
    await nextIteration();
    await nextIteration();
    expect(ran).to.deep.equal([honest]);
    isShort = false;
    await nextIteration();
    expect(ran).to.deep.equal([honest, greedy]);
  });

  it('lets many connections of one peer wait for each other, and not for those of others', async () => {
    const greedy = new PeerQueue();
    const many = Array.from({ length: 6 }, () => connection(greedy));
    const honest = connection();
    let nowMs = 0;
    clock.nowMs = () => nowMs;
    onRun = (each) => {
      nowMs += each === honest ? 0 : 3;
    };
    for (const each of [...many, honest]) queue.add(each);
    await nextIteration();
    expect(ran).to.deep.equal([many[0], honest]);
    queue.add(honest);
    await nextIteration();
    expect(ran.slice(2)).to.deep.equal([honest, many[1]]);
    while (ran.length < 8) await nextIteration();
    expect(ran.slice(3)).to.deep.equal(many.slice(1));
  });

  it('runs blocked connections once the socket is writable again', async () => {
    const [a, b] = [connection(), connection()];
    isBlocked = true;
    queue.addBlocked(a);
    queue.addBlocked(b);
    await clock.advance(5);
    await nextIteration();
    expect(ran).to.deep.equal([]);
    isBlocked = false;
    await clock.advance(2);
    await nextIteration();
    expect(ran).to.deep.equal([a, b]);
  });
});
