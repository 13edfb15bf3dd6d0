import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import tls from 'node:tls';
import { expect } from 'chai';
import { CLOSE_CODES, type SocketAddress } from '../../../../src/base/index.js';
import { BufferBudget, type CloseReason } from '../../../../src/transport/index.js';
import { ALPN, encodeNotice, greetingHeaders, NOTICE, readClose } from '../../../../src/transport/tcp/wire.js';
import {
  ca,
  connect,
  echo,
  listen,
  listenEcho,
  openStream,
  pemFor,
  unstarvedClock,
  until,
  write,
} from '../quic/support.js';
import { closedLater, closeTcpEndpoints, skippingClock, tcpEndpoint, tcpServer } from './support.js';

const MiB = 1024 * 1024;
const GREETING = { token: undefined, port: 0, streamsMax: 8, idleTimeoutMs: 600_000, intermediates: [] };

function secure(address: SocketAddress, options: tls.ConnectionOptions = {}): tls.TLSSocket {
  const servername = 'worker.flotilla.internal';
  return closedLater(tls.connect({ ...address, ca: ca.certPem, servername, ALPNProtocols: [ALPN], ...options }));
}

/** An HTTP/2 client that may violate the mapping. */
function rawClient(address: SocketAddress, options: tls.ConnectionOptions) {
  const socket = secure(address, options);
  const session = http2.connect('https://flotilla', { createConnection: () => socket }).on('error', () => {});
  const request = (path: string, headers = {}): http2.ClientHttp2Stream =>
    session.request({ ':method': 'POST', ':path': path, ...headers }).on('error', () => {});
  const closed = new Promise<CloseReason | undefined>((resolve) =>
    session.once('goaway', (_code, _last, data) => resolve(readClose(data, false))),
  );
  const greet = async (token?: string) => {
    const notices = request('/link', greetingHeaders({ ...GREETING, token })).resume();
    const [headers] = await once(notices, 'response');
    return { notices, token: String(headers['flotilla-token']) };
  };
  return { session, request, closed, greet };
}

/** One HTTP/2 frame. */
function frame(type: number, flags: number, stream: number, payload: Uint8Array = Buffer.alloc(0)): Buffer {
  const head = Buffer.of(0, 0, 0, type, flags, 0, 0, 0, stream);
  head.writeUIntBE(payload.length, 0, 3);
  return Buffer.concat([head, payload]);
}

/** The frames with which a client sends its preface and opens stream 0, as HTTP/2 stream 3. */
function opening(): Buffer {
  const request = (stream: number, path: string, more = {}): Buffer => {
    const fields = Object.entries({ ':method': 'POST', ':scheme': 'https', ':authority': 'x', ':path': path, ...more });
    const literals = fields.map(([name, value]) =>
      [name, String(value)].map((text) => String.fromCharCode(text.length) + text),
    );
    return frame(1, 4, stream, Buffer.from(literals.map((pair) => `\0${pair.join('')}`).join(''), 'latin1'));
  };
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  return Buffer.concat([preface, frame(4, 0, 0), request(1, '/link', greetingHeaders(GREETING)), request(3, '/0')]);
}

describe('a TCP endpoint', () => {
  afterEach(closeTcpEndpoints);

  async function expectServing(server: Awaited<ReturnType<typeof tcpEndpoint>>): Promise<void> {
    expect(await echo(await connect(await tcpEndpoint('client', 'c9'), server).open(), 'fine')).to.equal('fine');
  }

  it('reports a missing certificate to the client, also on resumption', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listen(server);
    const [session] = await once(secure(server.address).resume(), 'session');
    for (const options of [{}, { session }]) {
      const reason = await rawClient(server.address, options).closed;
      expect(reason).to.include({ code: CLOSE_CODES.UNAUTHENTICATED, message: 'a certificate is required' });
    }
    expect(accepted).to.deep.equal([]);
  });

  it('rejects TLS 1.2, other protocols and plain text, and counts them', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listenEcho(server);
    const { cert, key } = await pemFor('client', 'c1');
    const errorOf = async (options: tls.ConnectionOptions): Promise<string> =>
      (await once(secure(server.address, { cert, key, ...options }), 'error'))[0].code;
    expect(await errorOf({ maxVersion: 'TLSv1.2' })).to.equal('ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION');
    expect(await errorOf({ ALPNProtocols: ['h2'] })).to.equal('ERR_SSL_TLSV1_ALERT_NO_APPLICATION_PROTOCOL');
    secure(server.address, { cert, key, ALPNProtocols: undefined }).write(opening());
    closedLater(net.connect(server.address)).write('GET / HTTP/1.1\r\n\r\n');
    secure(server.address, { cert, key }).resume().write('GET / HTTP/1.1\r\nHost: flotilla\r\n\r\n');
    await until('five failures', () => server.counters.handshakesFailed === 5);
    expect(accepted).to.deep.equal([]);
    await expectServing(server);
  });

  it('rejects a handshake message of 256 KiB at its header, from a client and from a server', async () => {
    const node = await tcpEndpoint('worker', 'w1');
    listenEcho(node);
    const hello = (type: number): Buffer => Buffer.of(22, 3, 3, 0, 4, type, 4, 0, 0);
    const socket = closedLater(net.connect(node.address));
    socket.write(hello(1));
    const [record] = await once(socket, 'data');
    expect(record[0], 'the record type of an alert').to.equal(21);
    await until('the failure to be counted', () => node.counters.handshakesFailed === 1);
    const address = await tcpServer((own) => own.write(hello(2)));
    expect((await connect(node, node, { address }).end()).message).to.match(/excessive.message.size/i);
  });

  it('names the cause when the server is not a node', async () => {
    const client = await tcpEndpoint('client', 'c1');
    const { cert, key } = await pemFor('worker', 'w1');
    const secured = (options: tls.TlsOptions, answer: (socket: tls.TLSSocket) => void) => (socket: net.Socket) =>
      tls.createServer({ cert, key, ...options }, (own) => answer(closedLater(own))).emit('connection', socket);
    const web = http2.createServer((_request, response) => response.end()).on('sessionError', () => {});
    for (const [serve, cause] of [
      [(socket: net.Socket) => socket.write('HTTP/1.1 400 Bad Request\r\n\r\n'), /wrong version number|packet length/],
      [secured({}, () => {}), /does not speak flotilla\/1/],
      [secured({ ALPNProtocols: [ALPN] }, (own) => web.emit('connection', own)), /not a greeting/],
      [secured({ ALPNProtocols: [ALPN] }, (own) => own.write(Buffer.alloc(100, 0xff))), /HTTP\/2/],
    ] as const) {
      const reason = await connect(client, client, { address: await tcpServer(serve), role: 'worker' }).end();
      expect(reason).to.include({ reason: 'CONNECT_FAILED', wasOpen: false });
      expect(reason.message).to.match(cause);
    }
  });

  it('ends silent handshakes at the timeout, before and after TLS', async () => {
    const server = await tcpEndpoint('worker', 'w1', { transport: { handshakeTimeoutMs: 200 } });
    listen(server);
    const sockets = [closedLater(net.connect(server.address)), secure(server.address, await pemFor('client', 'c1'))];
    await until('the close', () => sockets.every((socket) => socket.resume().closed));
    expect(server.counters.handshakesFailed).to.equal(2);
  });

  it('keeps at most halfOpenMax handshakes, and admits a client when silent ones fill them', async () => {
    const server = await tcpEndpoint('worker', 'w1', { clock: unstarvedClock(), transport: { halfOpenMax: 4 } });
    listenEcho(server);
    const sockets = Array.from({ length: 10 }, () => closedLater(net.connect(server.address)).resume());
    await until('six to be closed', () => sockets.filter(({ closed }) => closed).length === 6);
    expect(server.counters.droppedOverLimit + server.counters.handshakesFailed).to.equal(6);
    await new Promise((resolve) => setTimeout(resolve, 300));
    await expectServing(server);
    await until('a seventh to be closed', () => sockets.filter(({ closed }) => closed).length === 7);
  });

  it('pings the quiet link of a busy client that sends no keep-alives', async () => {
    const clock = skippingClock();
    const server = await tcpEndpoint('worker', 'w1', { clock, transport: { idleTimeoutMs: 400_000, keepAliveMs: 40 } });
    const accepted = listen(server);
    const pem = await pemFor('client', 'c1');
    const [control, data] = [rawClient(server.address, pem), rawClient(server.address, pem)];
    let pings = 0;
    control.session.on('ping', () => (pings += 1));
    await data.greet((await control.greet()).token);
    const stream = data.request('/0');
    // The first PING measures the RTT. Each round trip after one follows its acknowledgement.
    for (let round = 1; round <= 4; round += 1) {
      await until('a PING', () => pings >= round || accepted[0]?.closed !== undefined);
      expect(accepted[0]?.closed).to.equal(undefined);
      await new Promise((resolve) => control.session.ping(resolve));
      clock.skippedMs += 250_000;
      stream.write('x');
    }
  });

  type Raw = ReturnType<typeof rawClient>;
  const VIOLATIONS: Record<string, readonly [(raw: Raw, notices: http2.ClientHttp2Stream) => unknown, RegExp]> = {
    'more streams than it may': [(raw) => Array.from({ length: 9 }, (_, n) => raw.request(`/${4 * n}`)), /streamsMax/],
    'a stream twice': [(raw) => [0, 0].map((id) => raw.request(`/${id}`)), /in use/],
    'a stream of the server that was not announced': [(raw) => raw.request('/1'), /unknown/],
    'a path that is no stream id': [(raw) => raw.request('/1e99'), /unknown/],
    'a notice that only a server may send': [
      (_raw, notices) => notices.write(encodeNotice(NOTICE.OPEN, 0, 0)),
      /announced/,
    ],
    RST_STREAM: [
      (raw) => {
        const stream = raw.request('/0').once('response', () => stream.destroy(new Error('reset')));
      },
      /reset an HTTP\/2 stream/,
    ],
  };
  for (const [name, [act, cause]] of Object.entries(VIOLATIONS)) {
    it(`closes the connection of a client that sends ${name}`, async () => {
      const server = await tcpEndpoint('worker', 'w1', { transport: { streamsMax: 8 } });
      const accepted = listen(server);
      const raw = rawClient(server.address, await pemFor('client', 'c1'));
      act(raw, (await raw.greet()).notices);
      const reason = await accepted[0]?.end();
      expect(reason).to.include({ code: CLOSE_CODES.PROTOCOL_VIOLATION, reason: 'PEER_VIOLATION' });
      expect(reason?.message).to.match(cause);
      expect((await raw.closed)?.message).to.match(cause);
      expect(accepted[0]?.streams.filter(({ fin }) => fin)).to.deep.equal([]);
    });
  }

  it('lets only the same node join a connection, with at most three links', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listen(server);
    const own = await pemFor('client', 'c1');
    const { token } = await rawClient(server.address, own).greet();
    const expectRefused = async (pem: tls.ConnectionOptions): Promise<void> => {
      const raw = rawClient(server.address, pem);
      raw.request('/link', greetingHeaders({ ...GREETING, token }));
      expect((await raw.closed)?.message).to.contain('does not have the connection');
    };
    await expectRefused(await pemFor('client', 'c2'));
    for (let link = 2; link <= 3; link += 1) await rawClient(server.address, own).greet(token);
    await expectRefused(own);
    expect(accepted.map(({ closed }) => closed)).to.deep.equal([undefined]);
  });

  it('counts the data buffered by paused streams, and closes the connection that fills the budget', async () => {
    const buffers = new BufferBudget(4 * MiB);
    const server = await tcpEndpoint('worker', 'w1', { buffers });
    listen(server, ({ stream }) => stream?.pause());
    const dialled = connect(await tcpEndpoint('client', 'c1'), server);
    const connection = await dialled.open();
    for (let i = 0; i < 3; i += 1) write(openStream(connection), Buffer.alloc(2 * MiB));
    expect(await dialled.end()).to.include({ by: 'peer', code: CLOSE_CODES.EXCESSIVE_LOAD });
    expect([buffers.evictions, buffers.usedBytes]).to.deep.equal([1, 0]);
  });

  it('counts the memory of frames that carry one byte each', async () => {
    const buffers = new BufferBudget(MiB);
    const server = await tcpEndpoint('worker', 'w1', { buffers });
    const accepted = listen(server, ({ stream }) => stream?.pause());
    const socket = secure(server.address, await pemFor('client', 'c1')).resume();
    socket.write(opening());
    await until('the stream', () => accepted[0]?.streams.length === 1);
    socket.write(Buffer.concat(Array(5_000).fill(frame(0, 0, 3, Buffer.of(1)))));
    expect(await accepted[0]?.end()).to.include({ code: CLOSE_CODES.EXCESSIVE_LOAD });
    expect(buffers.evictions).to.equal(1);
  });

  it('closes the connection of a client that sends a malformed frame', async () => {
    const server = await tcpEndpoint('worker', 'w1', { transport: { keepAliveMs: 40 } });
    const accepted = listenEcho(server);
    const socket = secure(server.address, await pemFor('client', 'c1')).resume();
    socket.write(opening());
    await until('the stream', () => accepted[0]?.streams.length === 1);
    socket.write(frame(0, 0, 0, Buffer.of(1)));
    expect(await accepted[0]?.end()).to.include({ reason: 'PEER_VIOLATION' });
    expect(accepted[0]?.closed?.message).to.contain('HTTP/2');
    await expectServing(server);
  });
});
