import net, { type Socket } from 'node:net';
import { expect } from 'chai';
import { CLOSE_CODES, type SocketAddress } from '../../../../src/base/index.js';
import { systemClock } from '../../../../src/system/index.js';
import { connect, echo, listenEcho, openStream, until, write } from '../quic/support.js';
import { closedLater, closeTcpEndpoints, tcpEndpoint, tcpServer } from './support.js';

/** A tunnel that forwards one piece of a TLS stream at a time, as a network may, and records resets. */
class Tunnel {
  readonly errors: string[] = [];
  readonly sockets: Socket[] = [];
  /** The number of TLS records forwarded so far. */
  records = 0;
  onRecord = (): void => {};
  private readonly pending: (() => void)[] = [];
  private isHeld = false;

  open(to: SocketAddress): Promise<SocketAddress> {
    return tcpServer((near) => {
      const far = closedLater(net.connect(to));
      this.forward(near, far, 'client');
      this.forward(far, near, 'server');
    });
  }

  hold(): void {
    this.isHeld = true;
  }

  release(): void {
    this.isHeld = false;
    this.step();
  }

  async expectNoReset(when: string): Promise<void> {
    await until('all sockets to close', () => this.sockets.every(({ closed }) => closed));
    expect(this.errors, when).to.deep.equal([]);
  }

  private forward(from: Socket, to: Socket, side: string): void {
    let rest = Buffer.alloc(0);
    this.sockets.push(from);
    from.allowHalfOpen = true;
    from.setNoDelay(true);
    from.on('error', ({ message }) => {
      this.errors.push(`${side}: ${message}`);
      to.destroy();
    });
    // After a FIN, only a write reveals a reset.
    from.on('end', () => this.later(() => to.write('', () => to.end())));
    from.on('data', (bytes: Buffer) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt16BE(3)) {
        const record = rest.subarray(0, 5 + rest.readUInt16BE(3));
        rest = rest.subarray(record.length);
        this.later(() => {
          to.write(record);
          this.records += 1;
          this.onRecord();
        });
      }
    });
  }

  private later(action: () => void): void {
    if (this.pending.push(action) === 1) this.step();
  }

  /** Two event-loop iterations let the receiver react to each record. */
  private step(): void {
    setImmediate(() =>
      setImmediate(() => {
        if (this.isHeld || this.pending.length === 0) return;
        this.pending[0]?.();
        this.pending.shift();
        this.step();
      }),
    );
  }
}

/** The server's clock is stopped, so that it waits for its peers however busy the machine is. */
async function start() {
  const server = await tcpEndpoint('worker', 'w1', { clock: { ...systemClock, nowMs: () => 0 } });
  const client = await tcpEndpoint('client', 'c1');
  const accepted = listenEcho(server);
  const tunnel = new Tunnel();
  const dialled = connect(client, server, { address: await tunnel.open(server.address) });
  return { server, client, accepted, tunnel, dialled };
}

type Parts = Awaited<ReturnType<typeof start>>;

const CLOSES: Record<string, (parts: Parts) => unknown> = {
  'the client': ({ dialled }) => dialled.connection?.close(CLOSE_CODES.NONE, 'bye'),
  'the server': ({ accepted }) => accepted[0]?.connection?.close(CLOSE_CODES.NONE, 'bye'),
  'the client’s endpoint': ({ client }) => client.close(),
  'the server’s endpoint': ({ server }) => server.close(),
  'both endpoints': ({ client, server }) => Promise.all([client.close(), server.close()]),
};

describe('an orderly close over TCP causes no reset', () => {
  afterEach(closeTcpEndpoints);

  for (const [who, close] of Object.entries(CLOSES)) {
    it(`by ${who}, with data in flight`, async () => {
      const parts = await start();
      const connection = await parts.dialled.open();
      await echo(connection, 'hello');
      const streams = (['control', 'data'] as const).map((each) => openStream(connection, each));
      for (const stream of streams) write(stream, Buffer.alloc(100_000));
      await until('the first echo', () => streams.some(({ size }) => size > 0));
      await close(parts);
      await parts.tunnel.expectNoReset(who);
    });
  }

  it('by an endpoint whose peer answers only after it has closed', async () => {
    const { client, tunnel, dialled } = await start();
    const stream = openStream(await dialled.open(), 'control');
    tunnel.hold();
    write(stream, 'late');
    await client.close();
    tunnel.release();
    await tunnel.expectNoReset('late');
  });

  it('by the server’s endpoint, during a handshake', async () => {
    const { server, tunnel, dialled } = await start();
    // The second record is the first of the server's.
    tunnel.onRecord = () => tunnel.records === 2 && void server.close();
    expect(await dialled.end()).to.include({ by: 'peer', code: CLOSE_CODES.GOING_AWAY });
    await tunnel.expectNoReset('handshake');
  });

  it('by the client, at any point of the handshakes of two links', async () => {
    const [server, client] = [await tcpEndpoint('worker', 'w1'), await tcpEndpoint('client', 'c1')];
    listenEcho(server);
    for (let records = 1; records <= 45; records += 3) {
      const tunnel = new Tunnel();
      const dialled = connect(client, server, { address: await tunnel.open(server.address) });
      const close = (): void => dialled.connection?.close(CLOSE_CODES.NONE, 'bye');
      tunnel.onRecord = () => tunnel.records === records && close();
      void dialled
        .open()
        .then((connection) => echo(connection, 'hello'))
        .then(close, () => {});
      await dialled.end();
      await tunnel.expectNoReset(`after ${records} records`);
    }
  });
});
