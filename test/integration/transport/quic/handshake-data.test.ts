import { expect } from 'chai';
import { CLOSE_CODES, LIMITS, type NodeRole, silentLogger } from '../../../../src/base/index.js';
import { createMemorySessionStore, type TlsPem } from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { parseLongHeader } from '../../../../src/transport/quic/socket/long-header.js';
import { authority, issue } from '../../../support/pki.js';
import { InitialForger, unreadableCrypto } from './forged-frames.js';
import { RawClient, RawPeer, RawProxy } from './raw-peer.js';
import {
  ca,
  closeEndpoints,
  connect,
  echo,
  endpoint,
  listenEcho,
  openStream,
  until,
  type WatchedStream,
  write,
} from './support.js';

const FRAME_BYTES = 8_000;
const PACKETS_ABOVE_LIMIT = Math.ceil(LIMITS.handshakeBytesMax / FRAME_BYTES);
const transport = { handshakeTimeoutMs: 60_000 };

describe('the data of an unfinished handshake', () => {
  const sockets: { close(): void }[] = [];

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.close();
    await closeEndpoints();
  });

  function closedLater<Socket extends { close(): void }>(socket: Socket): Socket {
    sockets.push(socket);
    return socket;
  }

  /** Sends each packet when the node has answered the previous one, with an acknowledgement or a close. */
  async function flood(peer: RawPeer, forger: InitialForger, node: QuicEndpoint, packets: number): Promise<void> {
    for (let i = 0; i < packets && !hasClosed(node); i += 1) {
      const answers = peer.received.length;
      await peer.send(forger.packet(unreadableCrypto(i, FRAME_BYTES)), node.address);
      await until('an answer', () => peer.received.length > answers);
    }
  }

  async function floodAsStranger(server: QuicEndpoint, packets: number): Promise<void> {
    const stranger = closedLater(await RawClient.open(server.address, { ca: ca.certPem }));
    await flood(stranger.peer, new InitialForger(stranger.datagrams()[0] as Buffer, 'client'), server, packets);
  }

  /** A client with a session for a server behind a proxy. */
  async function resumable() {
    const sessions = createMemorySessionStore();
    const server = await endpoint('worker', 'w1', { transport });
    const client = await endpoint('client', 'c1', { transport, sessions });
    const accepted = listenEcho(server);
    const proxy = closedLater(await RawProxy.open(server.address));
    await echo(await connect(client, server, { address: proxy.address }).open(), 'first');
    await until('a session', () => sessions.get(`worker@127.0.0.1:${proxy.address.port}`) !== undefined);
    return { server, client, accepted, proxy };
  }

  it('is limited for a client without a certificate, whose address is logged', async () => {
    const warnings: unknown[] = [];
    const logger = { ...silentLogger, warn: (fields: unknown) => void warnings.push(fields) };
    const server = await endpoint('worker', 'w1', { transport, logger });
    listenEcho(server);
    await floodAsStranger(server, PACKETS_ABOVE_LIMIT);
    expect(server.counters.handshakesFailed).to.equal(1);
    expect(JSON.stringify(warnings)).to.match(/127\.0\.0\.1:\d+: the peer has sent more than 131072 bytes/);
    expect(server.handshakeBuffers.usedBytes).to.equal(0);
  });

  it('is limited for a server without a certificate', async () => {
    const client = await endpoint('client', 'c1', { transport });
    const server = closedLater(await RawPeer.open());
    const dialled = connect(client, client, { address: server.address, role: 'worker' });
    await until('the first flight', () => server.received.length > 0);
    await flood(server, new InitialForger(server.received[0] as Buffer, 'server'), client, 2 * PACKETS_ABOVE_LIMIT);
    expect(dialled.closed).to.include({ code: CLOSE_CODES.EXCESSIVE_LOAD, reason: 'CONNECT_FAILED' });
  });

  it('is limited for a stranger who replays the first flight of a resumed session', async () => {
    const { server, client, accepted, proxy } = await resumable();
    const flight: Buffer[] = [];
    proxy.toServer = (datagram) => {
      if (parseLongHeader(datagram)?.type === 'initial') flight.push(datagram);
      return [];
    };
    connect(client, server, { address: proxy.address });
    await until('the first flight', () => flight.length > 0);
    const stranger = closedLater(await RawPeer.open());
    for (const datagram of flight) await stranger.send(datagram, server.address);
    await until('the replay to be accepted', () => accepted.length === 2);
    await flood(stranger, new InitialForger(flight[0] as Buffer, 'client'), server, 2 * PACKETS_ABOVE_LIMIT);
    expect(accepted[1]?.closed).to.include({ code: CLOSE_CODES.EXCESSIVE_LOAD });
  });

  it('is limited for all strangers together, and a client with a large certificate still connects', async () => {
    const server = await endpoint('worker', 'w1', { transport });
    listenEcho(server);
    for (let i = 0; i < 9; i += 1) await floodAsStranger(server, PACKETS_ABOVE_LIMIT - 1);
    expect(server.counters.handshakesFailed).to.equal(1);
    const client = await endpoint('client', 'c1', { transport, tls: await withNames('client', 210) });
    expect(await echo(await connect(client, server).open(), 'hello')).to.equal('hello');
  });

  it('counts towards the next garbage collection once it has failed, if only that frees it', async () => {
    const client = await endpoint('client', 'c1', { transport: { ...transport, engine: 'matrixai' } });
    const server = closedLater(await RawPeer.open());
    const connection = connect(client, client, { address: server.address, role: 'worker' })
      .connection as QuicConnection;
    await until('the first flight', () => server.received.length > 0);
    await flood(server, new InitialForger(server.received[0] as Buffer, 'server'), client, 10);
    const { native } = connection;
    connection.close(CLOSE_CODES.NONE, '');
    connection.abandon();
    await Promise.resolve();
    expect(native).to.have.nested.property('quic.ballast.length').that.is.above(1_000_000);
  });

  it('has space for certificates of 32 KB and 7 KB, on a lossy path', async () => {
    const by = await authority('Servers');
    const otherUris = Array.from({ length: 1_000 }, (_, i) => `https://host-${1_000 + i}.example.test`);
    // Only a node that never dials may have so large a certificate. It far exceeds the anti-amplification limit.
    const own = await issue({ role: 'worker', id: 'w1', by, otherUris, usages: ['serverAuth'] });
    const server = await endpoint('worker', 'w1', { transport, tls: { ...own, ca: ca.certPem } });
    const tls = { ...(await withNames('client', 210)), ca: by.pem };
    const client = await endpoint('client', 'c1', { transport, tls });
    listenEcho(server);
    const proxy = closedLater(await RawProxy.open(server.address));
    let count = 0;
    proxy.toServer = (datagram) => (++count % 20 === 0 ? [] : [datagram]);
    proxy.toClient = proxy.toServer;
    expect(await echo(await connect(client, server, { address: proxy.address }).open(), 'hello')).to.equal('hello');
    expect(server.handshakeBuffers.usedBytes + client.handshakeBuffers.usedBytes).to.equal(0);
  });

  for (const outcome of ['accepts', 'rejects']) {
    it(`does not include 0-RTT data that the server ${outcome}`, async () => {
      const { server, client, proxy } = await resumable();
      if (outcome === 'rejects') server.setTicketKey(new Uint8Array(48).fill(9));
      let earlyBytes = 0;
      proxy.toServer = (datagram) => {
        if (parseLongHeader(datagram)?.type === 'zeroRtt') earlyBytes += datagram.length;
        return [datagram];
      };
      const held: Buffer[] = [];
      proxy.toClient = (datagram) => {
        held.push(datagram);
        return earlyBytes > 1.5 * LIMITS.handshakeBytesMax ? held.splice(0) : [];
      };
      let stream: WatchedStream | undefined;
      connect(client, server, { address: proxy.address }, (connection) => {
        if (connection.state !== 'early') return;
        stream = openStream(connection);
        write(stream, Buffer.alloc(400_000));
      });
      await until('the echo', () => stream?.size === 400_000 || hasClosed(server));
      expect(stream?.size).to.equal(400_000);
    });
  }
});

function hasClosed({ counters }: QuicEndpoint): boolean {
  return counters.handshakesFailed + counters.connectionsClosed > 0;
}

async function withNames(role: NodeRole, count: number): Promise<TlsPem> {
  const hosts = Array.from({ length: count }, (_, i) => `host-${1_000 + i}.service.example.test`);
  const { certPem, keyPem } = await ca.issue({ role, id: 'large', hosts });
  return { ca: ca.certPem, cert: certPem, key: keyPem };
}
