import { expect } from 'chai';
import type { Clock } from '../../../src/base/index.js';
import { handshakeQueue } from '../../../src/transport/handshake-queue.js';
import { DatagramBacklog, SOCKET_BATCH } from '../../../src/transport/quic/socket/backlog.js';

/** An event loop whose time passes only when a test says so. */
class Loop {
  ms = 0;
  private readonly deferred: (() => void)[] = [];
  readonly clock = {
    nowMs: () => this.ms,
    wallMs: () => this.ms,
    defer: (run: () => void) => void this.deferred.push(run),
  } as unknown as Clock;
  readonly queue = handshakeQueue(this.clock);
  readonly started: string[] = [];

  add(name: string): () => void {
    const start = (): void => {
      this.started.push(name);
      this.ms += 5;
    };
    this.queue.add(start, 5_000);
    return start;
  }

  iterate(): string {
    for (const run of this.deferred.splice(0)) run();
    return this.started.splice(0).join();
  }
}

describe('the queue of inbound handshakes', () => {
  it('starts them in order, yields to the event loop between them, and skips those that have ended', () => {
    const loop = new Loop();
    loop.add('a');
    loop.queue.delete(loop.add('b'));
    loop.add('c');
    expect([loop.started.join(), loop.iterate(), loop.iterate(), loop.iterate()]).to.deep.equal(['', 'a', 'c', '']);
  });

  it('prefers a new client to one that is about to give up', () => {
    const loop = new Loop();
    loop.add('old');
    loop.ms += 3_000;
    loop.add('new');
    expect([loop.iterate(), loop.iterate()]).to.deep.equal(['new', 'old']);
  });

  it('gives running handshakes more time only while it is behind', () => {
    const loop = new Loop();
    const times = () => [loop.queue.timeoutMs(5_000), loop.queue.graceMs(5_000)];
    loop.add('a');
    expect(times()).to.deep.equal([5_000, 250]);
    loop.ms += 300;
    expect(times()).to.deep.equal([15_000, 5_000]);
    loop.iterate();
    expect(times()).to.deep.equal([5_000, 250]);
  });
});

describe('the backlog of a UDP socket', () => {
  it('limits connectionless datagrams while the socket stays full, but not in a burst', () => {
    const loop = new Loop();
    const backlog = new DatagramBacklog(loop.clock);
    const admittedOf = (reads: number): number => {
      let admitted = 0;
      for (let read = 0; read < reads; read += 1) {
        backlog.onRead();
        if (backlog.admitsConnectionless()) admitted += 1;
        loop.ms += 5;
      }
      backlog.onIterationEnd();
      return admitted;
    };
    expect(Array(4).fill(SOCKET_BATCH).map(admittedOf)).to.deep.equal([32, 32, 32, 1]);
    expect(loop.queue.hasDatagramBacklog).to.equal(true);
    admittedOf(0);
    expect([loop.queue.hasDatagramBacklog, admittedOf(SOCKET_BATCH)]).to.deep.equal([false, 32]);
  });
});
