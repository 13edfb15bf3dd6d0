import dgram from 'node:dgram';
import { expect } from 'chai';
import type { FlotillaError } from '../../../../src/base/index.js';
import type { Connection } from '../../../../src/transport/index.js';
import { RawClient, RawPeer } from './raw-peer.js';
import {
  ca,
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listenEcho,
  openStream,
  pause,
  pemFor,
  until,
  vanish,
  write,
} from './support.js';

async function failure(attempt: Promise<unknown>): Promise<FlotillaError> {
  try {
    await attempt;
  } catch (error) {
    return error as FlotillaError;
  }
  throw new Error('no error was thrown');
}

/** For timeouts that must not end a handshake or a live connection when a busy machine pauses this process. */
const TIMEOUT_MS = 2_000;

describe('a connection’s lifetime', () => {
  afterEach(closeEndpoints);

  it('ends at the idle timeout, on both sides, when nothing is sent', async () => {
    const transport = { idleTimeoutMs: TIMEOUT_MS, keepAliveMs: 0 };
    const server = await endpoint('worker', 'w1', { transport });
    const accepted = listenEcho(server);
    const dialled = connect(await endpoint('client', 'c1', { transport }), server);
    await dialled.open();
    const reason = await dialled.end();
    expect(reason).to.include({ by: 'timeout', reason: 'CONNECTION_LOST', wasOpen: true });
    await until('the server', () => accepted[0]?.closed !== undefined);
    expect(accepted[0]?.closed).to.include({ by: 'timeout', reason: 'CONNECTION_LOST' });
  });

  it('continues beyond the idle timeout when keep-alive is on', async () => {
    const transport = { idleTimeoutMs: TIMEOUT_MS, keepAliveMs: 100 };
    const server = await endpoint('worker', 'w1', { transport });
    listenEcho(server);
    const dialled = connect(await endpoint('client', 'c1', { transport }), server);
    const connection = await dialled.open();
    await pause(3 * TIMEOUT_MS);
    expect(dialled.closed).to.equal(undefined);
    expect(await echo(connection, 'still alive')).to.equal('still alive');
  });

  it('ends immediately when the server has restarted and does not recognise it', async () => {
    const tls = await pemFor('worker', 'w1');
    const killed = await endpoint('worker', 'w1', { tls });
    listenEcho(killed);
    const client = await endpoint('client', 'c1');
    const lost = connect(client, killed);
    const stream = openStream(await lost.open());
    await vanish(killed);
    const restarted = await endpoint('worker', 'w1', { tls, listen: killed.address });
    listenEcho(restarted);
    const known = connect(client, restarted);
    await known.open();
    write(stream, 'are you there?');
    expect(await lost.end()).to.include({ by: 'transport', reason: 'CONNECTION_LOST', wasOpen: true });
    expect(lost.closed?.message).to.match(/it was restarted/);
    expect(client.counters.resetsReceived).to.equal(1);
    expect(await echo(known.connection as Connection, 'and you?')).to.equal('and you?');
  });

  it('does not end when a third party claims such a restart', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const client = await endpoint('client', 'c1');
    const connection = await connect(client, server).open();
    const forged = Buffer.alloc(41, 0x55);
    server.socket.sendBytes(forged, client.address.host, client.address.port, () => undefined);
    await until('the forged reset', () => client.counters.droppedUnknownConnection === 1);
    expect(await echo(connection, 'still alive')).to.equal('still alive');
    expect(client.counters.resetsReceived).to.equal(0);
  });

  it('ends at the handshake timeout when nobody answers', async () => {
    const silent = await RawPeer.open();
    const client = await endpoint('client', 'c1', { transport: { handshakeTimeoutMs: 200 } });
    const connection = client.connect(
      { address: silent.address, role: 'worker' },
      {
        onOpen: () => expect.fail('opened'),
        onStream: () => expect.fail('a stream'),
        onClosed(_connection, reason) {
          expect(reason).to.include({ by: 'timeout', reason: 'CONNECT_FAILED', wasOpen: false });
        },
      },
    );
    await until('the end', () => connection.state === 'closed');
    silent.close();
  });

  it('cannot begin on a closed endpoint', async () => {
    const server = await endpoint('worker', 'w1');
    const client = await endpoint('client', 'c1');
    await Promise.all([client.close(), client.close('twice')]);
    const dialled = connect(client, server);
    expect(await dialled.end()).to.include({ by: 'local', wasOpen: false });
  });

  it('can be aborted before it is established', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const dialled = connect(await endpoint('client', 'c1'), server);
    dialled.connection?.close(0, 'changed my mind');
    expect(await dialled.end()).to.include({ by: 'local', message: 'changed my mind', wasOpen: false });
    expect(dialled.opens).to.deep.equal([]);
  });

  it('delivers what was written right before close', async () => {
    const server = await endpoint('worker', 'w1');
    const accepted = listenEcho(server);
    const connection = await connect(await endpoint('client', 'c1'), server).open();
    await until('the server', () => accepted[0]?.connection !== undefined);
    const watched = openStream(connection);
    write(watched, 'last words');
    connection.close(0, '');
    await until('the last words', () => accepted[0]?.streams[0]?.size === 10);
  });

  it('is refused beyond connectionsMax, on either side', async () => {
    const server = await endpoint('worker', 'w1', { transport: { connectionsMax: 2 } });
    listenEcho(server);
    const client = await endpoint('client', 'c1', { transport: { connectionsMax: 3 } });
    await connect(client, server).open();
    await connect(client, server).open();
    const third = connect(client, server);
    const fourth = connect(client, server);
    expect((await fourth.end()).message).to.contain('connectionsMax');
    const message = 'the limit transport.connectionsMax (2) of w1 is reached';
    expect(await third.end()).to.include({ by: 'peer', reason: 'OVERLOADED', message });
    expect(server.counters.droppedOverLimit).to.be.above(0);
  });

  it('reports a peer that has vanished as a timeout and not as its close', async () => {
    const server = await endpoint('worker', 'w1', { transport: { idleTimeoutMs: TIMEOUT_MS } });
    const accepted = listenEcho(server);
    const raw = await RawClient.open(server.address, { ca: ca.certPem, tls: await pemFor('client', 'c1') });
    await raw.run('the handshake', () => raw.native.isEstablished());
    await until('the server', () => accepted.length === 1);
    raw.close();
    await until('the end', () => accepted[0]?.closed !== undefined);
    expect(accepted[0]?.closed).to.include({ by: 'timeout', reason: 'CONNECTION_LOST' });
  });
});

describe('addresses', () => {
  afterEach(closeEndpoints);

  it('may be IPv6', async () => {
    const listen = { host: '::1', port: 0 };
    const server = await endpoint('worker', 'w1', { listen });
    const accepted = listenEcho(server);
    const client = await endpoint('client', 'c1', { listen });
    const connection = await client.connect(
      { address: { host: '0:0:0:0:0:0:0:1', port: server.address.port }, role: 'worker' },
      connectHandler(),
    );
    await until('the connection', () => connection.state === 'open');
    const sent = 'x'.repeat(300_000);
    expect((await echo(connection, sent)) === sent).to.equal(true);
    expect(accepted[0]?.connection?.remote.host).to.equal('::1');
  });

  it('may be IPv4 on a socket that is bound to all of IPv6', async () => {
    const server = await endpoint('worker', 'w1', { listen: { host: '::', port: 0 } });
    listenEcho(server);
    const { port } = server.address;
    const overV4 = await endpoint('client', 'c1');
    const overV6 = await endpoint('client', 'c2', { listen: { host: '::1', port: 0 } });
    const fromAll = await endpoint('client', 'c3', { listen: { host: '::', port: 0 } });
    for (const [client, host] of [
      [overV4, '127.0.0.1'],
      [overV6, '::1'],
      [fromAll, '127.0.0.1'],
      [fromAll, '::1'],
    ] as const) {
      const connection = client.connect({ address: { host, port }, role: 'worker' }, connectHandler());
      await until(`the connection to ${host}`, () => connection.state === 'open');
      expect(await echo(connection, host)).to.equal(host);
    }
  });

  it('may be names, resolved once when connecting', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const client = await endpoint('client', 'c1');
    const connection = client.connect(
      { address: { host: 'localhost', port: server.address.port }, role: 'worker' },
      connectHandler(),
    );
    expect(connection.state).to.equal('connecting');
    await until('the connection', () => connection.state === 'open');
    expect(connection.remote.host).to.equal('127.0.0.1');
  });

  it('that do not resolve or fit fail the connection with the cause', async () => {
    const client = await endpoint('client', 'c1');
    for (const [host, text] of [
      ['no-such-host.invalid', 'does not resolve'],
      ['::1', 'IPv6'],
    ] as const) {
      let message = '';
      client.connect(
        { address: { host, port: 1 }, role: 'worker' },
        { ...connectHandler(), onClosed: (_c, reason) => (message = reason.message) },
      );
      await until('the failure', () => message !== '');
      expect(message).to.contain(text);
    }
  });

  it('in use or unknown are setup errors', async () => {
    const first = await endpoint('worker', 'w1');
    const inUse = await failure(endpoint('worker', 'w2', { listen: first.address }));
    expect(inUse.code).to.equal('ADDRESS_IN_USE');
    expect(inUse.message).to.contain(String(first.address.port));
    const foreign = await failure(endpoint('worker', 'w2', { listen: { host: '192.0.2.1', port: 0 } }));
    expect(foreign.code).to.equal('ADDRESS_UNREACHABLE');
    const unknown = await failure(endpoint('worker', 'w2', { listen: { host: 'no-such-host.invalid', port: 0 } }));
    expect(unknown.code).to.equal('ADDRESS_UNREACHABLE');
  });

  it('get the socket buffer sizes that the kernel grants, which are reported', async () => {
    const small = await endpoint('worker', 'w1', { transport: { socketBufferBytes: 0 } });
    const large = await endpoint('worker', 'w2');
    expect(small.socket.buffers.receiveBytes).to.be.above(0);
    expect(large.socket.buffers.receiveBytes).to.be.at.least(small.socket.buffers.receiveBytes);
    expect(large.socket.buffers.sendBytes).to.be.at.least(small.socket.buffers.sendBytes);
    // Every kernel grants a size below its default. Linux doubles it.
    const { buffers } = (await endpoint('worker', 'w3', { transport: { socketBufferBytes: 70_000 } })).socket;
    for (const bytes of [buffers.receiveBytes, buffers.sendBytes]) expect(bytes).to.be.oneOf([70_000, 140_000]);
  });

  it('are released when the endpoint closes', async () => {
    const first = await endpoint('worker', 'w1');
    const { address } = first;
    await first.close();
    const socket = dgram.createSocket('udp4');
    await new Promise<void>((resolve) => socket.bind(address.port, address.host, resolve));
    socket.close();
  });
});

describe('transport options', () => {
  afterEach(closeEndpoints);

  for (const congestionControl of ['cubic', 'reno', 'bbr'] as const) {
    it(`carry data with ${congestionControl}`, async () => {
      const transport = { congestionControl, datagramBytesMax: 1_350 };
      const server = await endpoint('worker', 'w1', { transport });
      listenEcho(server);
      const connection = await connect(await endpoint('client', 'c1', { transport }), server).open();
      const sent = congestionControl.repeat(50_000);
      expect((await echo(connection, sent)) === sent).to.equal(true);
    });
  }
});

function connectHandler() {
  return {
    onOpen() {},
    onStream: () => ({ onData() {}, onReset() {}, onStopped() {}, onDrained() {} }),
    onClosed() {},
  };
}
