import { Socket } from 'node:net';
import { mock } from 'node:test';
import { expect } from 'chai';
import { CLOSE_CODES, silentLogger } from '../../../../src/base/index.js';
import { systemClock } from '../../../../src/system/index.js';
import { SILENT_CONNECTION_HANDLER } from '../../../../src/transport/connection.js';
import { BufferBudget, createMemorySessionStore, type SessionStore } from '../../../../src/transport/index.js';
import type { TcpLink } from '../../../../src/transport/tcp/link.js';
import { authority, issue } from '../../../support/pki.js';
import { rejects } from '../../../support/rejects.js';
import { connect, echo, listen, listenEcho, openStream, pemFor, until, WatchedStream, write } from '../quic/support.js';
import { closeTcpEndpoints, forward, skippingClock, tcpEndpoint, tcpServer } from './support.js';

const MiB = 1024 * 1024;
/** Timeouts are checked four times in this interval. */
const keepAliveMs = 40;

describe('a connection over TCP', () => {
  afterEach(closeTcpEndpoints);

  it('has a TCP connection for each class, so that control passes while data and bulk are blocked', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    const sockets: Socket[] = [];
    const address = await tcpServer((socket) => void sockets.push(socket, forward(socket, server.address)));
    const connection = await connect(await tcpEndpoint('client', 'c1'), server, { address }).open();
    const streams = (['data', 'bulk', 'control'] as const).map((each) => openStream(connection, each));
    for (const stream of streams) write(stream, 'a');
    await until('all echoes', () => streams.every(({ size }) => size === 1));
    expect([sockets.length / 2, [...server.connections()].length]).to.deep.equal([3, 1]);
    for (const socket of sockets.slice(2)) socket.pause();
    for (const stream of streams) write(stream, Buffer.alloc(MiB));
    await until('the echo of control', () => streams[2]?.size === MiB + 1);
    expect(streams.map(({ size }) => size)).to.deep.equal([1, 1, MiB + 1]);
  });

  it('lets data overtake bulk, whose TCP connection is blocked', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    const sockets: Socket[] = [];
    const address = await tcpServer((socket) => void sockets.push(forward(socket, server.address)));
    const connection = await connect(await tcpEndpoint('client', 'c1'), server, { address }).open();
    const bulk = openStream(connection, 'bulk');
    write(bulk, 'a');
    await until('the echo of bulk', () => bulk.size === 1);
    sockets.at(-1)?.pause();
    write(bulk, Buffer.alloc(MiB));
    expect(await echo(connection, 'data')).to.equal('data');
    expect(bulk.size).to.equal(1);
  });

  it('grants the configured windows, and not the 64 KiB with which HTTP/2 starts', async () => {
    const transport = { connectionWindowBytes: 3 * MiB, streamWindowBytes: MiB };
    const server = await tcpEndpoint('worker', 'w1', { transport });
    listenEcho(server);
    const connection = await connect(await tcpEndpoint('client', 'c1'), server).open();
    const { session } = (Reflect.get(connection, 'links') as TcpLink[])[0]!;
    // The server's settings and window precede its answer.
    await new Promise((resolve) => session?.ping(resolve));
    expect(session?.remoteSettings.initialWindowSize).to.equal(MiB);
    expect(session?.state.remoteWindowSize).to.be.within(3 * MiB - 1_000, 3 * MiB);
  });

  it("turns off Nagle's algorithm on the sockets of both sides", async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listenEcho(server);
    const client = await tcpEndpoint('client', 'c1');
    const setNoDelay = mock.method(Socket.prototype, 'setNoDelay');
    const connection = await connect(client, server)
      .open()
      .finally(() => setNoDelay.mock.restore());
    const undelayed = setNoDelay.mock.calls.filter((call) => call.arguments[0] === true).map((call) => call.this);
    for (const end of [connection, accepted[0]!.connection!]) {
      expect(undelayed.includes((Reflect.get(end, 'links') as TcpLink[])[0]!.socket)).to.equal(true);
    }
  });

  it('reads a transfer in short slices on both sides, with a free event-loop iteration after each', async () => {
    // Each reading of this clock uses up a transfer's slice.
    let readings = 0;
    const clock = { ...systemClock, nowMs: () => systemClock.nowMs() + 0.5 * readings++ };
    const server = await tcpEndpoint('worker', 'w1', { clock });
    const accepted = listen(server);
    const client = await tcpEndpoint('client', 'c1', { clock });
    const connection = await connect(client, server).open();
    const near = openStream(connection, 'bulk');
    write(near, 'x');
    await until('the stream', () => accepted[0]?.streams[0]?.size === 1);
    const far = accepted[0]!.streams[0]!;
    for (const [from, to] of [
      [near, far],
      [far, near],
    ] as const) {
      const { counters } = to === far ? server : client;
      write(from, Buffer.alloc(MiB));
      const readBytes: number[] = [];
      while (to.size < MiB) {
        const before = counters.bytesReceived;
        await new Promise(setImmediate);
        readBytes.push(counters.bytesReceived - before);
      }
      expect(readBytes.filter((bytes, at) => bytes > 1_024 && (readBytes[at + 1] ?? 0) > 1_024)).to.deep.equal([]);
    }
  });

  it('delivers other classes in the iteration in which a transfer has used up its time', async () => {
    const clock = skippingClock();
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    const client = await tcpEndpoint('client', 'c1', { clock });
    const connection = await connect(client, server).open();
    const streams = [openStream(connection, 'bulk'), openStream(connection, 'data')];
    for (const each of streams) {
      each.stream?.pause();
      each.react = () => {
        clock.skippedMs += 10;
      };
      write(each, 'x');
    }
    await until('both echoes', () => client.counters.bulkBytesReceived + client.counters.dataBytesReceived === 2);
    for (const { stream } of streams) stream?.resume();
    await new Promise(setImmediate);
    expect(streams.map(({ size }) => size)).to.deep.equal([1, 1]);
  });

  it('keeps concurrent transfers intact, although they share write buffers', async () => {
    const transport = { streamWindowBytes: 100_000 };
    const server = await tcpEndpoint('worker', 'w1', { transport });
    listenEcho(server);
    const connection = await connect(await tcpEndpoint('client', 'c1', { transport }), server).open();
    const texts = [...'abcdef'].map((letter) => letter.repeat(MiB));
    const echoes = await Promise.all(texts.map((text) => echo(connection, text)));
    expect(echoes.every((text, at) => text === texts[at])).to.equal(true);
  });

  it('carries a class on its first TCP connection when a load balancer routes the next one to another node', async () => {
    const tls = await pemFor('worker', 'w1');
    const [server, other] = [await tcpEndpoint('worker', 'w1', { tls }), await tcpEndpoint('worker', 'w1', { tls })];
    listenEcho(server);
    const acceptedByOther = listenEcho(other);
    const address = await tcpServer((socket, index) => void forward(socket, (index === 0 ? server : other).address));
    const lines: object[] = [];
    const logger = { ...silentLogger, info: (fields: object) => void lines.push(fields) };
    const connection = await connect(await tcpEndpoint('client', 'c1', { logger }), server, { address }).open();
    expect(await echo(connection, 'shared')).to.equal('shared');
    expect(JSON.stringify(lines)).to.contain('does not have the connection');
    expect(acceptedByOther).to.deep.equal([]);
  });

  it('carries more than the kernel buffers in both directions at the same time', async () => {
    const transport = { connectionWindowBytes: 64 * MiB, streamWindowBytes: 16 * MiB };
    const server = await tcpEndpoint('worker', 'w1', { transport });
    const accepted = listen(server);
    const connection = await connect(await tcpEndpoint('client', 'c1', { transport }), server).open();
    const near = Array.from({ length: 64 }, () => openStream(connection));
    for (const stream of near) write(stream, 'x');
    await until('the streams', () => accepted[0]?.streams.length === near.length);
    const all = [...near, ...(accepted[0]?.streams ?? [])];
    for (const stream of all) {
      stream.keep = false;
      write(stream, Buffer.alloc(MiB / 4));
    }
    await until('all data', () => all.every(({ size }) => size >= MiB / 4));
  });

  it('survives more cancelled streams than HTTP/2 allows resets, and frees them', async () => {
    const buffers = new BufferBudget(2 ** 30);
    const server = await tcpEndpoint('worker', 'w1', { buffers, transport: { streamsMax: 400 } });
    let resets = 0;
    listen(server, (own) => {
      own.react = () => write(own, 'seen');
      own.onReset = (code) => {
        if (code === CLOSE_CODES.CANCELLED) resets += 1;
        own.stream?.reset(code);
      };
    });
    const dialled = connect(await tcpEndpoint('client', 'c1'), server);
    const connection = await dialled.open();
    for (let round = 1; round <= 3; round += 1) {
      const streams = Array.from({ length: 400 }, () => openStream(connection));
      for (const stream of streams) write(stream, 'x');
      await until('the answers', () => streams.every(({ size }) => size > 0));
      for (const { stream } of streams) stream?.reset(CLOSE_CODES.CANCELLED);
      await until('all credit', () => connection.streamsLeft?.().bidirectional === 400 || dialled.closed !== undefined);
    }
    expect([dialled.closed, resets]).to.deep.equal([undefined, 1_200]);
    await until('all memory to be free', () => buffers.usedBytes === 0);
  });

  it('frees streams that are abandoned before they have a TCP connection', async () => {
    const server = await tcpEndpoint('worker', 'w1', { transport: { streamsMax: 8 } });
    const accepted = listenEcho(server);
    const connection = await connect(await tcpEndpoint('client', 'c1'), server).open();
    const [unknown, waiting] = [openStream(connection, 'bulk'), openStream(connection, 'bulk')];
    for (const each of [unknown, waiting]) write(each, 'x');
    unknown.stream?.reset(CLOSE_CODES.CANCELLED);
    unknown.stream?.stop(CLOSE_CODES.CANCELLED);
    await new Promise(setImmediate);
    waiting.stream?.reset(CLOSE_CODES.CANCELLED);
    waiting.stream?.stop(CLOSE_CODES.CANCELLED);
    await until('the stop', () => accepted[0]?.streams[0]?.stoppedCode === CLOSE_CODES.CANCELLED);
    await until('all credit', () => connection.streamsLeft?.().bidirectional === 8);
    expect(accepted[0]?.streams.map(({ resetCode, fin }) => [resetCode, fin])).to.deep.equal([
      [CLOSE_CODES.CANCELLED, false],
    ]);
  });

  it('delivers what was written on any class right before the close', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listen(server);
    const connection = await connect(await tcpEndpoint('client', 'c1'), server).open();
    const streams = (['control', 'data', 'bulk'] as const).map((each) => openStream(connection, each));
    for (const stream of streams) write(stream, 'first ');
    await until('the streams', () => accepted[0]?.streams.length === 3);
    for (const stream of streams) {
      write(stream, 'last');
      stream.stream?.end();
    }
    connection.close(CLOSE_CODES.GOING_AWAY, 'bye');
    expect(await accepted[0]?.end()).to.include({ by: 'peer', message: 'bye' });
    expect(accepted[0]?.streams.map((each) => [each.text(), each.fin])).to.deep.equal(
      Array(3).fill(['first last', true]),
    );
  });

  it('ends without a false FIN when one of its TCP connections breaks', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const accepted = listen(server);
    const sockets: Socket[] = [];
    const address = await tcpServer((socket) => void sockets.push(forward(socket, server.address)));
    const dialled = connect(await tcpEndpoint('client', 'c1'), server, { address });
    write(openStream(await dialled.open()), 'half');
    await until('the data', () => accepted[0]?.streams[0]?.size === 4);
    sockets[1]?.destroy();
    expect(await accepted[0]?.end()).to.include({ by: 'transport', reason: 'CONNECTION_LOST' });
    expect(await dialled.end()).to.include({ reason: 'CONNECTION_LOST' });
    expect(accepted[0]?.streams[0]?.fin).to.equal(false);
  });

  it('reports liveness for data that gets no reply, also on a paused stream', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listen(server, ({ stream }) => stream?.pause());
    const connection = await connect(
      await tcpEndpoint('client', 'c1', { transport: { keepAliveMs: 0 } }),
      server,
    ).open();
    const stream = openStream(connection);
    for (let round = 0; round < 4; round += 1) {
      const sentMs = systemClock.nowMs();
      write(stream, 'anybody?');
      await until('a sign of life', () => (connection.heardMs ?? 0) > sentMs);
    }
    expect(connection.rttMs()).to.be.above(0);
  });

  it('stays open without liveness notices from a client that only receives', async () => {
    const clock = skippingClock();
    const transport = { idleTimeoutMs: 400_000, keepAliveMs: 100_000 };
    const server = await tcpEndpoint('worker', 'w1', { clock, transport });
    const accepted = listen(server);
    const client = await tcpEndpoint('client', 'c1', { clock, transport });
    const dialled = connect(client, server);
    const stream = openStream(await dialled.open(), 'control');
    write(stream, 'watch');
    await until('the stream', () => accepted[0]?.streams.length === 1);
    for (let round = 1; round <= 3; round += 1) {
      write(accepted[0]!.streams[0]!, 'x');
      await until('the data', () => stream.size === round);
      const { bytesReceived } = server.counters;
      clock.skippedMs += 150_000;
      await until('a keep-alive', () => server.counters.bytesReceived > bytesReceived);
    }
    expect([dialled.closed, accepted[0]?.closed]).to.deep.equal([undefined, undefined]);
  });

  it('is kept alive while the peer answers, and ends at the shorter idle timeout when it does not', async () => {
    const clock = skippingClock();
    const server = await tcpEndpoint('worker', 'w1', { transport: { idleTimeoutMs: 200_000 } });
    listen(server);
    let far: Socket | undefined;
    const address = await tcpServer((socket) => {
      far = forward(socket, server.address);
    });
    const client = await tcpEndpoint('client', 'c1', { clock, transport: { idleTimeoutMs: 400_000, keepAliveMs } });
    const dialled = connect(client, server, { address });
    const connection = await dialled.open();
    for (let round = 0; round < 3; round += 1) {
      clock.skippedMs += 100_000;
      const sinceMs = clock.nowMs();
      await until('an answer', () => (connection.heardMs ?? 0) >= sinceMs);
    }
    far?.pause();
    await until('the timeout', () => {
      clock.skippedMs += 2_000;
      return dialled.closed !== undefined;
    });
    expect(dialled.closed).to.include({ by: 'timeout', message: 'nothing received from the peer for 200000 ms' });
  });

  it('sends keep-alives on a link on which it only receives', async () => {
    // Time passes only for the client, so the server never pings.
    const clock = skippingClock();
    const transport = { idleTimeoutMs: 3_600_000, keepAliveMs: 600_000 };
    const server = await tcpEndpoint('worker', 'w1', { transport });
    listenEcho(server);
    const sockets: Socket[] = [];
    const address = await tcpServer((socket) => void sockets.push(socket, forward(socket, server.address)));
    const client = await tcpEndpoint('client', 'c1', { clock, transport });
    const connection = await connect(client, server, { address }).open();
    const credits = connection.streamsLeft?.().bidirectional;
    const echoAndCredit = async (): Promise<void> => {
      await echo(connection, 'busy');
      await until('the credit on the control link', () => connection.streamsLeft?.().bidirectional === credits);
    };
    await echoAndCredit();
    clock.skippedMs += 400_000;
    await echoAndCredit();
    const sentBytes = sockets[0]?.bytesRead;
    clock.skippedMs += 400_000;
    await until('a keep-alive', () => sockets[0]?.bytesRead !== sentBytes);
  });

  it('ends at the handshake timeout when the port accepts and nobody answers', async () => {
    const clock = skippingClock();
    const client = await tcpEndpoint('client', 'c1', { clock, transport: { keepAliveMs } });
    let hasHello = false;
    const address = await tcpServer((socket) => {
      socket.once('data', () => {
        hasHello = true;
      });
    });
    const dialled = connect(client, client, { address, role: 'worker' });
    await until('the first flight', () => hasHello);
    clock.skippedMs = 61_000;
    expect(await dialled.end()).to.include({ by: 'timeout', reason: 'CONNECT_FAILED' });
    expect(dialled.closed?.message).to.contain('the TCP port accepts connections');
  });

  it('is refused beyond connectionsMax, on either side', async () => {
    const server = await tcpEndpoint('worker', 'w1', { transport: { connectionsMax: 1 } });
    listenEcho(server);
    const client = await tcpEndpoint('client', 'c1', { transport: { connectionsMax: 1 } });
    expect(await echo(await connect(client, server).open(), 'links do not count')).to.equal('links do not count');
    expect((await connect(client, server).end()).message).to.contain('transport.connectionsMax (1)');
    const refused = await connect(await tcpEndpoint('client', 'c2'), server).end();
    expect(refused).to.include({ by: 'peer', reason: 'OVERLOADED', wasOpen: false });
    expect(server.counters).to.include({ connectionsRefused: 1, droppedOverLimit: 1, connectionsAccepted: 1 });
  });

  it('is refused while its certificate has its share of the file descriptors', async () => {
    const server = await tcpEndpoint('worker', 'w1', { openFilesMax: 4 });
    listenEcho(server);
    const client = await tcpEndpoint('client', 'c1');
    const held = [await connect(client, server).open(), await connect(client, server).open()];
    expect((await connect(client, server).end()).message).to.contain('the limit ulimit -n (4) of w1 is reached');
    const other = await connect(await tcpEndpoint('client', 'c2'), server).open();
    expect(await echo(other, 'on the control link')).to.equal('on the control link');
    for (const connection of held) connection.close(CLOSE_CODES.NONE, 'done');
    let next = connect(client, server);
    await until('a free descriptor', () => {
      if (next.closed !== undefined) next = connect(client, server);
      return server.counters.connectionsAccepted === 4;
    });
  });

  it('is the only one to close when a handler throws', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    const client = await tcpEndpoint('client', 'c1');
    const [dialled, other] = [connect(client, server), await connect(client, server).open()];
    const stream = new WatchedStream();
    stream.react = () => {
      throw new Error('a fault');
    };
    stream.stream = (await dialled.open()).openStream('data', stream);
    write(stream, 'x');
    expect(await dialled.end()).to.include({ code: CLOSE_CODES.INTERNAL, message: 'internal error: a fault' });
    expect(await echo(other, 'fine')).to.equal('fine');
  });

  it('can be made by an endpoint without a port, and a port that is in use is a setup error', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    listenEcho(server);
    await rejects(
      tcpEndpoint('worker', 'w2', { listen: server.address }),
      /TCP 127\.0\.0\.1:\d+ is in use/,
      'ADDRESS_IN_USE',
    );
    const client = await tcpEndpoint('client', 'c1', { listen: server.address, accepts: false });
    expect(await echo(await connect(client, server).open(), 'hello')).to.equal('hello');
  });
});

describe('session resumption over TCP', () => {
  afterEach(closeTcpEndpoints);
  const ticketKey = new Uint8Array(48).fill(7);

  /** Connects once, and returns the key of the stored session. */
  async function earnSession(client: Node, server: Node, sessions: SessionStore): Promise<string> {
    const connection = await connect(client, server).open();
    const key = `tcp worker@${server.address.host}:${server.address.port}`;
    await until('a session', () => sessions.get(key) !== undefined);
    expect(connection.resumed).to.equal(false);
    connection.close(CLOSE_CODES.NONE, '');
    return key;
  }

  it('works after both sides have restarted, with intermediate CAs, and checks the deny list again', async () => {
    const root = await authority('Root');
    const by = await authority('Intermediate', root);
    const pem = async (role: 'worker' | 'client', id: string) => {
      const { cert, key } = await issue({ role, id, by });
      return { ca: root.pem, cert: cert + by.pem, key };
    };
    const [tls, sessions] = [await pem('worker', 'w1'), createMemorySessionStore()];
    const clientOptions = { tls: await pem('client', 'c1'), sessions };
    const first = await tcpEndpoint('worker', 'w1', { tls, ticketKey });
    listen(first);
    const key = await earnSession(await tcpEndpoint('client', 'c1', clientOptions), first, sessions);
    await first.close();
    const second = await tcpEndpoint('worker', 'w1', { tls, ticketKey, listen: first.address });
    const accepted = listen(second);
    const client = await tcpEndpoint('client', 'c1', clientOptions);
    const connection = await connect(client, second).open();
    const ends = [connection, accepted[0]?.connection].map((end) => [end?.resumed, end?.peer?.id]);
    expect(ends).to.deep.equal([
      [true, 'w1'],
      [true, 'c1'],
    ]);
    expect(second.counters).to.include({ handshakesResumed: 1, handshakesFull: 0 });
    const stored = sessions.get(key) ?? new Uint8Array();
    second.denyCertificates([client.identity.fingerprint]);
    await until('the close', () => connection.state === 'closed');
    sessions.set(key, stored);
    expect((await connect(client, second).end()).message).to.equal('the certificate of client c1 is on the deny list');
    expect([sessions.get(key), accepted.length]).to.deep.equal([undefined, 1]);
  });

  it('rejects a server that is denied between the TLS handshake and its greeting', async () => {
    const server = await tcpEndpoint('worker', 'w1');
    const client = await tcpEndpoint('client', 'c1');
    server.listen(() => {
      client.denyCertificates([server.identity.fingerprint]);
      return SILENT_CONNECTION_HANDLER;
    });
    const dialled = connect(client, server);
    await until('the outcome', () => dialled.connection?.state !== 'connecting');
    expect(dialled.opens).to.deep.equal([]);
    expect((await dialled.end()).message).to.equal('the certificate of worker w1 is on the deny list');
  });

  it('falls back to a full handshake with another ticket key, another certificate or a damaged session', async () => {
    const sessions = createMemorySessionStore();
    const server = await tcpEndpoint('worker', 'w1');
    listen(server);
    const client = await tcpEndpoint('client', 'c1', { sessions });
    const key = await earnSession(client, server, sessions);
    const stored = Buffer.from(sessions.get(key) ?? []);
    for (const damaged of [stored.subarray(0, 10), stored.subarray(0, 100), Buffer.from(stored).fill(1, 12, 40)]) {
      sessions.set(key, damaged);
      expect((await connect(client, server).open()).resumed).to.equal(false);
    }
    sessions.set(key, stored);
    expect((await connect(await tcpEndpoint('client', 'c1', { sessions }), server).open()).resumed).to.equal(false);
    sessions.set(key, stored);
    server.setTicketKey(ticketKey);
    expect((await connect(client, server).open()).resumed).to.equal(false);
  });
});

type Node = Awaited<ReturnType<typeof tcpEndpoint>>;
