import { expect } from 'chai';
import { CLOSE_CODES, silentLogger } from '../../../../src/base/index.js';
import { UdpProxy } from '../../../../src/testing/index.js';
import { type Connection, SILENT_STREAM_HANDLER } from '../../../../src/transport/index.js';
import type { QuicConnection } from '../../../../src/transport/quic/connection/connection.js';
import { packetsPerKeyMax } from '../../../../src/transport/quic/connection/timers.js';
import { type NativeConnection, SHUTDOWN_WRITE } from '../../../../src/transport/quic/native.js';
import {
  closeEndpoints,
  connect,
  endpoint,
  listen,
  openStream,
  pause,
  until,
  type Watched,
  type WatchedStream,
  write,
} from './support.js';

const KiB = 1_024;
const TRANSPORT = {
  connectionWindowBytes: 256 * KiB,
  streamWindowBytes: 256 * KiB,
  streamsMax: 8,
  handshakeTimeoutMs: 60_000,
};
/** For tests that need a bug in quiche 0.18. */
const MATRIXAI = { engine: 'matrixai' } as const;
const proxies: UdpProxy[] = [];

/** A connection through a proxy. The server reads every stream, unless its first byte is `P`: then it pauses. */
async function pair(own: { readonly engine?: 'matrixai' } = {}) {
  const transport = { ...TRANSPORT, ...own };
  const warnings: string[] = [];
  const server = await endpoint('worker', 'w1', { transport });
  const logger = { ...silentLogger, warn: (_: object, message?: string) => void warnings.push(message ?? '') };
  const client = await endpoint('client', 'c1', { transport, logger });
  const accepted = listen(server, (far) => {
    far.react = (own, _data, fin) => {
      if (own.chunks[0]?.[0] === 'P'.charCodeAt(0) && own.chunks.length === 1) own.stream?.pause();
      if (fin) write(own, 'done');
      if (fin) own.stream?.end();
    };
  });
  const proxy = await UdpProxy.start({ target: server.address, hasExactDelays: false });
  proxies.push(proxy);
  const near = connect(client, server, { address: proxy.address });
  const connection = await near.open();
  // As with RPC, the first stream is the control lane.
  write(openStream(connection, 'control'), 'hello');
  await until('the control lane', () => accepted[0]?.streams.length === 1);
  return { client, server, proxy, near, far: accepted[0] as Watched, connection, warnings };
}

async function open(connection: Connection): Promise<WatchedStream> {
  await until('a free stream', () => connection.streamsLeft?.().bidirectional !== 0);
  return openStream(connection);
}

/** Opens a stream whose reader pauses, and returns both ends when its unread bytes fill the window. */
async function fillUnread(connection: Connection, far: Watched): Promise<[WatchedStream, WatchedStream]> {
  const near = await open(connection);
  const count = far.streams.length;
  write(near, 'P');
  await until('the reader to pause', () => far.streams[count]?.size === 1);
  write(near, Buffer.alloc(512 * KiB));
  await until('unread bytes', () => connection.unsentBytes < 500 * KiB);
  return [near, far.streams[count] as WatchedStream];
}

async function upload(connection: Connection, bytes: number): Promise<void> {
  const near = await open(connection);
  write(near, Buffer.alloc(bytes));
  near.stream?.end();
  await until('the upload', () => near.fin || connection.state === 'closed');
  expect(near.text()).to.equal('done');
}

function nativeOf(connection: Connection | undefined): NativeConnection {
  return (connection as QuicConnection).native as NativeConnection;
}

/** Runs the connection's housekeeping as if `ms` had passed. */
function housekeepAfter(connection: Connection | undefined, ms: number): void {
  (connection as QuicConnection).housekeep((connection?.heardMs ?? 0) + ms);
}

describe('flow control of a QUIC connection', () => {
  afterEach(async () => {
    await closeEndpoints();
    await Promise.all(proxies.splice(0).map((proxy) => proxy.close()));
  });

  it('returns the window and the stream when a writer resets unread data', async () => {
    const { connection, far } = await pair();
    for (let round = 0; round < 12; round += 1) {
      const [writer, reader] = await fillUnread(connection, far);
      writer.stream?.reset(CLOSE_CODES.DEADLINE_EXCEEDED);
      await until('the reset', () => reader.resetCode !== undefined);
      expect([reader.resetCode, reader.fin, reader.size]).to.deep.equal([CLOSE_CODES.DEADLINE_EXCEEDED, false, 1]);
      reader.stream?.reset(CLOSE_CODES.CANCELLED);
    }
    await upload(connection, 1_024 * KiB);
  });

  it('returns them when a reader stops, although data and the first notices are lost', async () => {
    const { connection, far, proxy } = await pair();
    for (let round = 0; round < 3; round += 1) {
      const writer = await open(connection);
      write(writer, 'P');
      await until('the reader to pause', () => far.streams[round + 1]?.size === 1);
      const { toClient, toTarget } = structuredClone(proxy.counters);
      proxy.cut();
      write(writer, Buffer.alloc(512 * KiB));
      far.streams[round + 1]?.stream?.stop(CLOSE_CODES.MESSAGE_TOO_LARGE);
      far.streams[round + 1]?.stream?.reset(CLOSE_CODES.CANCELLED);
      const { counters } = proxy;
      await until('losses', () => counters.toClient.cut > toClient.cut && counters.toTarget.cut > toTarget.cut);
      proxy.heal();
      await until('both aborts', () => writer.stoppedCode !== undefined && writer.resetCode !== undefined);
      expect([writer.stoppedCode, writer.fin]).to.deep.equal([CLOSE_CODES.MESSAGE_TOO_LARGE, false]);
    }
    await upload(connection, 1_024 * KiB);
  });

  it('returns the window when the peer resets a stream on which this side has sent nothing', async () => {
    const { connection, far } = await pair();
    const server = far.connection as Connection;
    for (let round = 1; round <= 3; round += 1) {
      const reader = await open(connection);
      reader.stream?.pause();
      reader.stream?.reset(CLOSE_CODES.CANCELLED);
      await until('the stream', () => far.streams[round]?.resetCode !== undefined);
      write(far.streams[round] as WatchedStream, Buffer.alloc(512 * KiB));
      await until('unread bytes', () => server.unsentBytes < 500 * KiB);
      far.streams[round]?.stream?.reset(CLOSE_CODES.CANCELLED);
      await until('the reset', () => reader.resetCode !== undefined);
    }
    const download = await open(connection);
    write(download, 'x');
    await until('the request', () => far.streams[4] !== undefined);
    write(far.streams[4] as WatchedStream, Buffer.alloc(1_024 * KiB));
    await until('the download', () => download.size === 1_024 * KiB || connection.state === 'closed');
    expect(download.size).to.equal(1_024 * KiB);
  });

  it('returns the streams that were reset before their first byte', async () => {
    const { connection, far } = await pair();
    for (let round = 1; round <= TRANSPORT.streamsMax + 1; round += 1) {
      const near = await open(connection);
      near.stream?.reset(CLOSE_CODES.CANCELLED);
      await until('the stream', () => far.streams[round]?.resetCode !== undefined);
      far.streams[round]?.stream?.reset(CLOSE_CODES.CANCELLED);
      await until('the reset', () => near.resetCode !== undefined);
    }
    await upload(connection, KiB);
  });

  it('answers the reset of a stream whose STOP_SENDING was lost', async () => {
    const { connection, far } = await pair();
    const native = nativeOf(connection);
    const shutdown = native.streamShutdown.bind(native);
    const onlyReset: typeof shutdown = (id, direction, code) => {
      if (direction === SHUTDOWN_WRITE) shutdown(id, direction, code);
    };
    Object.defineProperty(native, 'streamShutdown', { value: onlyReset });
    const { stream } = await open(connection);
    stream?.stop(CLOSE_CODES.CANCELLED);
    stream?.reset(CLOSE_CODES.CANCELLED);
    await until('the stream', () => far.streams[1]?.resetCode !== undefined);
    const fallbacks: number[] = [];
    Object.defineProperty(nativeOf(far.connection), 'streamShutdown', { value: (id: number) => fallbacks.push(id) });
    far.streams[1]?.stream?.reset(CLOSE_CODES.CANCELLED);
    await until('the end of the stream', () => native.streamFinished(stream?.id ?? 0) || fallbacks.length > 0);
    expect(fallbacks).to.deep.equal([]);
  });

  it('continues when the update for an exhausted window is lost', async () => {
    const { connection, far, proxy } = await pair();
    const [writer, reader] = await fillUnread(connection, far);
    await until('a full window', () => connection.unsentBytes < 258 * KiB);
    // Any unacknowledged byte would be read later, and so trigger another update.
    await until('all acknowledgements', () => (nativeOf(connection).timeout() ?? 0) > 10_000);
    const sentBytes = 512 * KiB + 1 - connection.unsentBytes;
    proxy.cut('toClient');
    reader.stream?.resume();
    await until('the lost update', () => reader.size >= sentBytes && proxy.counters.toClient.cut > 1);
    proxy.heal();
    writer.stream?.end();
    await until('the end', () => writer.fin || connection.state === 'closed');
    expect(reader.size).to.equal(512 * KiB + 1);
  });

  it('closes, logs and counts a stalled connection, and leaves one with a slow reader open', async () => {
    const [slow, stalled] = [await pair(), await pair(MATRIXAI)];
    const [slowWriter, slowReader] = await fillUnread(slow.connection, slow.far);
    const [writer, reader] = await fillUnread(stalled.connection, stalled.far);
    await until('a full window', () => stalled.connection.unsentBytes < 258 * KiB);
    // RESET_STREAM makes quiche 0.18 lose the window of the unread bytes.
    nativeOf(stalled.connection).streamShutdown(writer.stream?.id ?? 0, SHUTDOWN_WRITE, 0);
    writer.stream?.reset(0);
    await until('the reset', () => reader.resetCode !== undefined);
    // Each writer gives up long before the connection counts as stalled.
    for (let attempt = 0; attempt < 200 && stalled.near.closed === undefined; attempt += 1) {
      const stream = stalled.connection.openStream('data', SILENT_STREAM_HANDLER, { unidirectional: true });
      stream?.out.append(Buffer.alloc(512 * KiB));
      stream?.flush();
      await pause(500);
      stream?.reset(CLOSE_CODES.DEADLINE_EXCEEDED);
      await pause(10);
    }
    expect(await stalled.near.end()).to.include({ by: 'local', reason: 'CONNECTION_LOST' });
    expect((await stalled.far.end()).message).to.match(/^the connection has stalled: \d+ bytes could not be sent/);
    expect(stalled.warnings.join()).to.include('a connection has stalled');
    expect(stalled.client.counters.connectionsStalled).to.equal(1);

    await pause(1_000);
    slowReader.stream?.resume();
    slowWriter.stream?.end();
    await until('the end', () => slowWriter.fin || slow.connection.state === 'closed');
    expect([slowReader.size, slow.client.counters.connectionsStalled]).to.deep.equal([512 * KiB + 1, 0]);
  });

  it('sends the rest of its initial congestion window as padding after an early loss, with @matrixai/quic', async () => {
    const { connection, proxy, far, client } = await pair(MATRIXAI);
    const path = () => nativeOf(connection).pathStats() ?? expect.fail('no path');
    const initialBytes = 10 * path().pmtu;
    const near = openStream(connection);
    proxy.setPath({ lossRate: 0.5 }, 'toTarget');
    await until('a smaller window', () => {
      write(near, 'x', true);
      housekeepAfter(connection, 0);
      return path().cwnd < initialBytes;
    });
    proxy.setPath({ lossRate: 0 });
    await until('the padding', () => {
      write(near, 'x', true);
      housekeepAfter(connection, 0);
      return client.counters.bytesSent > 0.9 * initialBytes && far.streams[1] !== undefined;
    });
    expect(far.streams[1]?.text()).to.match(/^x+$/);
  });

  for (const side of ['near', 'far'] as const) {
    it(`has the client replace it, and closes it, before the keys of the ${side} side reach their limit`, async () => {
      const both = await pair();
      const reports: Connection[] = [];
      Object.assign(both.near, { onWornOut: (worn: Connection) => reports.push(worn) });
      const { connection } = both[side];
      const native = nativeOf(connection);
      const limit = packetsPerKeyMax(native.maxSendUdpPayloadSize());
      const stats = { ...native.stats() };
      Object.defineProperty(native, 'stats', { value: () => stats });
      stats.sent = limit / 4;
      housekeepAfter(connection, 100_000);
      await until('the report', () => reports.length > 0);
      await upload(both.connection, KiB);
      stats.sent = limit * 0.9;
      housekeepAfter(connection, 200_000);
      expect((await both.near.end()).message).to.include('the packet limit of its encryption keys');
    });
  }

  it('limits the packets per key as RFC 9001 specifies', () => {
    expect([1_200, 2_048, 65_507].map(packetsPerKeyMax)).to.deep.equal([2 ** 28, 2 ** 28, 2 ** 23]);
  });

  it('has the client replace it when ended streams are not returned, but not when they are in use', async () => {
    const [idle, busy] = [await pair(), await pair()];
    const reported = new Set<Watched>();
    for (const { near } of [idle, busy]) Object.assign(near, { onWornOut: () => reported.add(near) });
    Object.defineProperty(nativeOf(idle.connection), 'peerStreamsLeftBidi', { value: () => 0 });
    for (let count = 1; count < TRANSPORT.streamsMax; count += 1) openStream(busy.connection);
    for (const afterMs of [0, 200_000]) for (const { connection } of [idle, busy]) housekeepAfter(connection, afterMs);
    expect([reported.has(idle.near), reported.has(busy.near)]).to.deep.equal([true, false]);
  });
});
