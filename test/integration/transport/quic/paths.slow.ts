import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import type { SocketAddress } from '../../../../src/base/index.js';
import type { TransportOptions } from '../../../../src/node/standalone.js';
import { UdpProxy } from '../../../../src/testing/udp-proxy.js';
import type { Connection } from '../../../../src/transport/index.js';
import type { PathSize } from '../../../../src/transport/quic/connection/path-size.js';
import { skip } from '../../../support/skip.js';
import { RawPeer, RawProxy } from './raw-peer.js';
import {
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listen,
  listenEcho,
  openStream,
  pemFor,
  skipWithoutSegmentation,
  until,
  vanish,
  type WatchedStream,
  write,
} from './support.js';

const PATIENT = { handshakeTimeoutMs: 60_000, idleTimeoutMs: 180_000, keepAliveMs: 0 };
const toClose: { close(): unknown }[] = [];

async function closeAll(): Promise<void> {
  await closeEndpoints();
  for (const each of toClose.splice(0)) await each.close();
}

function closing<T extends { close(): unknown }>(made: T): T {
  toClose.push(made);
  return made;
}

async function echoBytes(connection: Connection, bytes: number): Promise<void> {
  const text = randomBytes(bytes / 2).toString('hex');
  expect((await echo(connection, text)) === text, `the echo of ${bytes} bytes is intact`).to.equal(true);
}

describe('An endpoint on a wildcard address', () => {
  before(function () {
    if (process.platform !== 'linux') skip(this, 'only Linux has all of 127.0.0.0/8 without configuration');
  });
  afterEach(closeAll);

  for (const host of ['0.0.0.0', '::']) {
    for (const retryAboveHalfOpen of [32, 0]) {
      it(`${host} is reachable at a second address${retryAboveHalfOpen === 0 ? ', with a Retry' : ''}`, async () => {
        // These limits make the largest transport parameters, for which quiche has only 128 bytes.
        const transport = { ...PATIENT, retryAboveHalfOpen, streamsMax: 100_000 };
        const server = await endpoint('worker', 'w1', { listen: { host, port: 0 }, transport });
        listenEcho(server);
        const address = { host: '127.0.1.1', port: server.address.port };
        const client = await endpoint('client', 'c1', { transport: PATIENT });
        const connection = await connect(client, server, { address }).open();
        await echoBytes(connection, 100_000);
        expect(connection.remote).to.deep.equal(address);
      });
    }
  }

  it('resets the connections to its second address after a restart', async () => {
    const options = { tls: await pemFor('worker', 'w1'), transport: PATIENT };
    const server = await endpoint('worker', 'w1', { listen: { host: '0.0.0.0', port: 0 }, ...options });
    listenEcho(server);
    const client = await endpoint('client', 'c1', { transport: PATIENT });
    const dialled = connect(client, server, { address: { host: '127.0.1.1', port: server.address.port } });
    const connection = await dialled.open();
    await echo(connection, 'before');
    await vanish(server);
    listenEcho(await endpoint('worker', 'w1', { listen: server.address, ...options }));
    write(openStream(connection), 'after');
    expect((await dialled.end()).message).to.contain('restarted');
  });
});

describe('A connection whose client changes its address', () => {
  afterEach(closeAll);

  async function behindNat(transport: TransportOptions = {}) {
    const server = await endpoint('worker', 'w1', { transport: { ...PATIENT, ...transport } });
    const accepted = listenEcho(server);
    const nat = closing(await UdpProxy.start({ target: server.address }));
    const client = await endpoint('client', 'c1', { transport: { ...PATIENT, ...transport } });
    const connection = await connect(client, server, { address: nat.address }).open();
    await echo(connection, 'the handshake is over');
    return { server, accepted, nat, client, connection };
  }

  it('continues after each of many NAT rebindings', async () => {
    const { accepted, nat, connection } = await behindNat();
    for (let round = 0; round < 40; round += 1) {
      nat.rebind();
      await echoBytes(connection, 20_000);
    }
    expect(accepted).to.have.length(1);
    expect(connection.state).to.equal('open');
  });

  it('continues a download that has filled the congestion window for the old address', async () => {
    const { server, nat, client } = await behindNat({ datagramBytesMax: 1_350 });
    const data = randomBytes(500_000);
    const accepted = listen(server, (served) => write(served, 'x'));
    const stream = openStream(await connect(client, server, { address: nat.address }).open());
    write(stream, 'request');
    await until('the end of the handshake on both sides', () => stream.size > 0);
    nat.cut('toClient');
    write(accepted[0]?.streams[0] as WatchedStream, data);
    await until('the loss of a window', () => nat.counters.toClient.cut >= 10);
    nat.rebind();
    nat.heal();
    write(stream, 'are you there?');
    await until('the download', () => stream.size === 1 + data.length);
  });

  it('continues a transfer with long packets', async () => {
    const { nat, connection } = await behindNat({ longPackets: 'all', datagramBytesMax: 1_350 });
    const stream = openStream(connection, 'bulk');
    const data = randomBytes(1_000_000);
    stream.react = () => {
      stream.react = () => {};
      nat.rebind();
    };
    write(stream, data);
    await until('the echo', () => stream.size === data.length);
    expect(Buffer.concat(stream.chunks).equals(data)).to.equal(true);
  });

  it('delivers a reply that was sent to the old address, when the client dials again', async () => {
    const { server, nat, client, connection } = await behindNat();
    const accepted = listen(server);
    const second = await connect(client, server, { address: nat.address }).open();
    connection.close(0, 'only the second one is used');
    const request = openStream(second);
    write(request, 'request');
    await until('the request', () => accepted[0]?.streams[0]?.text() === 'request');
    const served = accepted[0]?.streams[0] as WatchedStream;
    write(served, 'received, ');
    await until('the end of the handshake on both sides', () => request.size > 0);
    nat.rebind();
    write(served, 'reply');
    connect(client, server, { address: nat.address });
    await until('the reply', () => request.text() === 'received, reply');
  });

  it('sends little to an address that has only replayed a packet, and stays with the client', async () => {
    const server = await endpoint('worker', 'w1', { transport: PATIENT });
    listenEcho(server);
    const proxy = closing(await RawProxy.open(server.address));
    const copier = closing(await RawPeer.open());
    const client = await endpoint('client', 'c1', { transport: PATIENT });
    const connection = await connect(client, server, { address: proxy.address }).open();
    await echo(connection, 'the handshake is over');
    let copiedBytes = 0;
    // Nothing else arrives until the server has sent to the new address.
    proxy.toServer = (datagram) => {
      if (copier.received.length > 0) return [datagram];
      copiedBytes += datagram.length;
      void copier.send(datagram, server.address);
      return [];
    };
    await echoBytes(connection, 100);
    await echoBytes(connection, 200_000);
    expect(copier.receivedBytes).to.be.within(1, 3 * copiedBytes);
  });
});

describe('A path that silently drops large datagrams', () => {
  afterEach(closeAll);

  async function narrowPath(bytes: number, transport: TransportOptions = {}) {
    const options = { transport: { ...PATIENT, datagramBytesMax: 1_350, ...transport } };
    const server = await endpoint('worker', 'w1', options);
    listenEcho(server);
    const proxy = closing(await RawProxy.open(server.address));
    const limit = { bytes };
    proxy.toServer = proxy.toClient = (datagram) => (datagram.length > limit.bytes ? [] : [datagram]);
    const client = await endpoint('client', 'c1', options);
    return { limit, client, connection: await connect(client, server, { address: proxy.address }).open() };
  }

  async function echoUntilSize(connection: Connection, bytes: number): Promise<void> {
    do await echoBytes(connection, 8_000);
    while (connection.datagramSize?.bytes !== bytes || !connection.datagramSize.isSettled);
  }

  for (const bytes of [1_200, 1_232, 1_252]) {
    it(`carries messages of all sizes with a limit of ${bytes} bytes, which the connection discovers`, async () => {
      const { connection } = await narrowPath(bytes);
      for (const size of [10, 1_240, 3_000, 100_000]) await echoBytes(connection, size);
      await echoUntilSize(connection, bytes);
    });
  }

  it('works behind a loopback address, such as that of a tunnel', async () => {
    const { connection } = await narrowPath(1_472, { datagramBytesMax: 'auto' });
    await echoBytes(connection, 100_000);
    await echoUntilSize(connection, 1_452);
  });

  it('is tracked when it shrinks and when it grows', async () => {
    const { connection, limit } = await narrowPath(1_472);
    await echoUntilSize(connection, 1_350);
    limit.bytes = 1_252;
    await echoUntilSize(connection, 1_252);
    limit.bytes = 1_472;
    await echoUntilSize(connection, 1_350);
  });

  it('is tracked when it grows beyond the size that it had at first', async () => {
    const { connection, limit } = await narrowPath(1_252);
    await echoUntilSize(connection, 1_252);
    limit.bytes = 1_472;
    await echoUntilSize(connection, 1_350);
  });

  it('is tracked when it shrinks during a search', async () => {
    const { connection, limit } = await narrowPath(1_400, { datagramBytesMax: 1_452 });
    while (connection.datagramSize?.isSettled !== false) await echoBytes(connection, 8_000);
    limit.bytes = 1_232;
    await echoUntilSize(connection, 1_232);
  });

  describe('with long packets', () => {
    before(skipWithoutSegmentation);

    it('carries them in smaller fragments', async () => {
      const { connection, client } = await narrowPath(1_252, { longPackets: 'all' });
      await echoUntilSize(connection, 1_252);
      const before = client.counters.fragmentsSent;
      while (client.counters.fragmentsSent < before + 500) await echoBytes(connection, 20_000);
    });

    it('finishes a search that begins while packets of the base size are due', async () => {
      const { connection, client } = await narrowPath(1_472, { longPackets: 'all' });
      while (client.counters.fragmentsSent < 500) await echoBytes(connection, 20_000);
      const size = connection.datagramSize as PathSize;
      // A long packet counts neither as one of the base size nor as a probe, so it would only delay the search.
      let longPacketsBeforeProbes = 0;
      const onFragments = size.onFragments.bind(size);
      size.onFragments = (bytes) => {
        if (size.isProbeDue && bytes > size.bytesMax) longPacketsBeforeProbes += 1;
        onFragments(bytes);
      };
      size.restart(0);
      size.useBaseSize(4);
      do {
        await echoBytes(connection, 8_000);
        expect(longPacketsBeforeProbes).to.equal(0);
      } while (size.bytes !== 1_350 || !size.isSettled);
    });
  });
});

describe('A handshake that times out', () => {
  afterEach(closeAll);

  /** An overloaded machine may reach the timeout before enough answers, so this dials until the cause is certain. */
  async function causeAt(address: SocketAddress): Promise<string> {
    const client = await endpoint('client', 'c1', { transport: { handshakeTimeoutMs: 1_000 } });
    for (let attempt = 1; ; attempt += 1) {
      const { message } = await connect(client, client, { address, role: 'worker' }).end();
      if (!/^no (answer|connection)/.test(message) || attempt === 10) return message;
    }
  }

  it('reports no answer', async () => {
    const { address } = closing(await RawPeer.open());
    const client = await endpoint('client', 'c1', { transport: { handshakeTimeoutMs: 100 } });
    expect((await connect(client, client, { address }).end()).message).to.match(/^no answer/);
  });

  for (const direction of ['toServer', 'toClient'] as const) {
    it(`reports packets that are too large, ${direction}`, async () => {
      const server = await endpoint('worker', 'w1');
      listenEcho(server);
      const proxy = closing(await RawProxy.open(server.address));
      proxy[direction] = (datagram) => (datagram.length >= 1_200 ? [] : [datagram]);
      expect(await causeAt(proxy.address)).to.match(/^packets too large/);
    });
  }

  it('reports answers from another port', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const [front, back] = [closing(await RawPeer.open()), closing(await RawPeer.open())];
    let clientPort = 0;
    front.socket.on('message', (datagram, { port }) => {
      clientPort = port;
      back.socket.send(datagram, server.address.port, server.address.host);
    });
    back.socket.on('message', (datagram) => back.socket.send(datagram, clientPort, '127.0.0.1'));
    expect(await causeAt(front.address))
      .to.match(/^answers from another address/)
      .and.contain(`127.0.0.1:${back.address.port}`);
  });
});
