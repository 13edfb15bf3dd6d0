import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { serverNameOf } from '../../../../src/base/index.js';
import { loadEngine } from '../../../../src/transport/quic/engines.js';
import type { EngineName, NativeConnection, NativeSettings } from '../../../../src/transport/quic/native.js';
import { pemFor, until } from './support.js';

/** Stream ids, in the order of their priority. */
const [AHEAD, ACKNOWLEDGED, BEHIND] = [0, 4, 8];
const PACKET_BYTES = 1_350;

for (const engine of ['addon', 'matrixai'] as const) {
  for (const isIncremental of [false, true]) {
    const stream = isIncremental ? 'an incremental stream' : 'a stream';
    describe(`${stream} whose data is acknowledged while its retransmission is queued (${engine})`, () => {
      let client: NativeConnection;
      let server: NativeConnection;

      beforeEach(async () => {
        [client, server] = await connected(engine);
        for (const id of [AHEAD, ACKNOWLEDGED, BEHIND]) client.streamPriority(id, id, isIncremental);
        client.streamSend(ACKNOWLEDGED, Buffer.from('first'), false);
        pass(client, server);
        // The acknowledgement is late, so the probe timeout queues the data again.
        await until('the probe timeout', () => client.timeout() === 0);
        await sleep(2); // `timeout` rounds down.
        client.onTimeout();
        // Another stream takes the probe packet, and the acknowledgement arrives before the next packet is sent.
        client.streamSend(AHEAD, Buffer.from('ahead'), false);
        passOne(client, server);
        expect([read(server, ACKNOWLEDGED), read(server, AHEAD)]).to.deep.equal(['first', 'ahead']);
        pass(server, client);
      });

      afterEach(() => {
        client.free();
        server.free();
      });

      it('does not block streams of lower priority', () => {
        client.streamSend(BEHIND, Buffer.from('behind'), false);
        pass(client, server);
        expect(read(server, BEHIND)).to.equal('behind');
      });

      it('still sends later data', () => {
        pass(client, server);
        client.streamSend(ACKNOWLEDGED, Buffer.from('second'), false);
        pass(client, server);
        expect(read(server, ACKNOWLEDGED)).to.equal('second');
      });

      it('still sends a FIN without data', () => {
        client.streamEnd(ACKNOWLEDGED);
        pass(client, server);
        expect(server.streamFinished(ACKNOWLEDGED)).to.equal(true);
      });
    });
  }
}

describe('a stream with a frame header of more than 12 bytes (addon)', () => {
  it('stays queued, however little room a packet has', async () => {
    const [client, server] = await connected('addon', { streamsMax: 2 ** 29 });
    // An id of 8 bytes and an offset of 4 make the header as long as an id from 16,384 and an offset from 1 GiB do.
    const id = 2 ** 30;
    for (let half = 0; half < 2; half += 1) {
      client.streamSend(id, Buffer.alloc(2 ** 13), false);
      while (passOne(client, server) || passOne(server, client));
    }
    expect(server.streamRecv(id, Buffer.alloc(2 ** 15))).to.equal(2 ** 14);
    for (let packetBytes = 40; packetBytes < 70; packetBytes += 1) {
      client.streamSend(id, Buffer.from('more'), false);
      passOne(client, server, packetBytes);
      while (passOne(client, server) || passOne(server, client));
      expect(read(server, id), `after a packet of ${packetBytes} bytes`).to.equal('more');
    }
    client.free();
    server.free();
  });
});

describe('a sender with a large window (addon)', () => {
  it("may have more packets in flight than quiche's default limit of 22,000", async () => {
    // Large packets open the congestion window far enough, even if slow start ends early. Small ones then fill it.
    const [largeBytes, smallBytes, windowBytes] = [65_000, 60, 2 ** 25];
    const [client, server] = await connected('addon', {
      packetBytes: largeBytes,
      connectionWindowBytes: windowBytes,
      streamWindowBytes: windowBytes,
    });
    const data = Buffer.alloc(2 ** 22);
    for (let round = 0; round < 5; round += 1) {
      client.streamSend(0, data, false);
      while (passOne(client, server, largeBytes));
      pass(server, client);
    }
    client.streamSend(0, data, false);
    let inFlight = 0;
    while (inFlight < 23_000 && passOne(client, server, smallBytes)) inFlight += 1;
    expect(client.localError()?.reason).to.equal(undefined);
    expect(inFlight).to.equal(23_000);
    client.free();
    server.free();
  });
});

/** A client and a server without sockets, with a complete handshake and nothing in flight. */
async function connected(
  engine: EngineName,
  settings: Partial<NativeSettings> = {},
): Promise<[NativeConnection, NativeConnection]> {
  const config = (await loadEngine(engine)).configure({
    ...(await pemFor('worker', 'w1')),
    verifiesPeer: true,
    signatureAlgorithms: 'ecdsa_secp256r1_sha256',
    alpn: 'test',
    earlyData: false,
    congestionControl: 'cubic',
    idleTimeoutMs: 180_000,
    packetBytes: PACKET_BYTES,
    connectionWindowBytes: 100_000,
    streamWindowBytes: 100_000,
    streamsMax: 10,
    datagramQueueLength: 4,
    ...settings,
  });
  const [client, server] = [config.connect(serverNameOf('worker'), randomBytes(20)), config.accept(randomBytes(20))];
  while (passOne(client, server) || passOne(server, client));
  return [client, server];
}

/** Delivers one datagram, and returns whether there was one. */
function passOne(from: NativeConnection, to: NativeConnection, packetBytes = PACKET_BYTES): boolean {
  const datagram = Buffer.alloc(packetBytes);
  const size = from.send(datagram);
  if (size > 0) to.recv(datagram.subarray(0, size));
  return size > 0;
}

function pass(from: NativeConnection, to: NativeConnection): void {
  while (passOne(from, to));
}

function read(connection: NativeConnection, id: number): string {
  const out = Buffer.alloc(100);
  return connection.streamReadable(id) ? out.toString('utf8', 0, connection.streamRecv(id, out)) : '';
}
