import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { LIMITS, Prng } from '../../../../src/base/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { parseLongHeader } from '../../../../src/transport/quic/socket/long-header.js';
import { RawClient, RawPeer } from './raw-peer.js';
import { ca, closeEndpoints, connect, echo, endpoint, heldClock, listenEcho, pause, pemFor, until } from './support.js';

/** For a client whose handshake must not time out on a busy machine. */
const PATIENT = { transport: { handshakeTimeoutMs: 60_000 } };

function mutate(datagram: Buffer, random: Prng): Buffer {
  const copy = Buffer.from(datagram);
  const kind = Math.floor(random.float() * 4);
  if (kind === 0) return copy.subarray(0, Math.floor(random.float() * copy.length));
  if (kind === 1) return Buffer.concat([copy, Buffer.alloc(Math.floor(random.float() * 200), random.float() * 256)]);
  const changes = 1 + Math.floor(random.float() * 8);
  for (let i = 0; i < changes; i += 1) {
    // Half of the changes hit the header, where the parsers are.
    const at = Math.floor(random.float() * (random.float() < 0.5 ? Math.min(60, copy.length) : copy.length));
    copy[at] = kind === 2 ? Math.floor(random.float() * 256) : (copy[at] ?? 0) ^ (1 << Math.floor(random.float() * 8));
  }
  return copy;
}

async function firstFlight(server: QuicEndpoint): Promise<Buffer> {
  const client = await RawClient.open(server.address, { ca: ca.certPem, tls: await pemFor('client', 'raw') });
  const [initial] = client.datagrams();
  client.close();
  if (initial === undefined) throw new Error('no first datagram');
  return initial;
}

describe('hostile datagrams', () => {
  let peer: RawPeer;

  beforeEach(async () => {
    peer = await RawPeer.open();
  });

  afterEach(async () => {
    peer.close();
    await closeEndpoints();
  });

  it('of random bytes are dropped and counted while others are served', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const connection = await connect(await endpoint('client', 'c1'), server).open();
    for (let i = 0; i < 500; i += 1) {
      const garbage = randomBytes(i % 100 === 0 ? 0 : 1 + ((i * 37) % 1_400));
      if (garbage.length > 0 && i % 2 === 0) garbage[0] = 0xc0 | (garbage[0] ?? 0);
      await peer.send(garbage, server.address);
      if (i % 100 === 0) expect(await echo(connection, `still serving ${i}`)).to.equal(`still serving ${i}`);
    }
    const { counters } = server;
    const dropped = () => counters.droppedMalformed + counters.droppedSmallInitial + counters.droppedUnknownConnection;
    await until('most to be dropped', () => dropped() > 300);
    expect(counters.connectionsAccepted).to.equal(1);
    expect(await echo(connection, 'to the end')).to.equal('to the end');
  });

  it('that look like Initial packets cost nothing once their source has sent too many', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const connection = await connect(await endpoint('client', 'c1'), server).open();
    for (let i = 0; i < 600; i += 1) {
      // A well-formed header of an Initial packet without a token, and a packet that fills the datagram.
      const datagram = randomBytes(1_200);
      datagram.writeUInt8(0xc0, 0);
      datagram.writeUInt32BE(1, 1);
      datagram.writeUInt8(8, 5);
      datagram.writeUInt8(8, 14);
      datagram.writeUInt8(0, 23);
      datagram.writeUInt16BE(0x4000 | (1_200 - 26), 24);
      await peer.send(datagram, server.address);
    }
    await until('the drops', () => server.counters.droppedOverBudget > 0);
    expect(server.counters.droppedMalformed).to.equal(0);
    expect(await echo(connection, 'still serving')).to.equal('still serving');
  });

  it('with the id of another peer’s connection are dropped', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const client = await RawClient.open(server.address, { ca: ca.certPem, tls: await pemFor('client', 'c1') });
    try {
      await client.run('the handshake', () => client.native.isEstablished());
      const id = Buffer.from(client.native.destinationId());
      await peer.send(Buffer.concat([Buffer.from([0x40]), id, randomBytes(40)]), server.address);
      await until('the drop', () => server.counters.droppedAddressMismatch === 1);
      expect([...server.connections()]).to.have.length(1);
    } finally {
      client.close();
    }
  });

  it('that open a connection in fewer than 1,200 bytes get no answer', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const initial = await firstFlight(server);
    await peer.send(initial.subarray(0, 1_199), server.address);
    await until('the drop', () => server.counters.droppedSmallInitial === 1);
    await pause(50);
    expect(peer.received).to.deep.equal([]);
    expect(server.counters.handshakesFailed).to.equal(0);
  });

  it('of an unknown version are answered with the supported versions', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const initial = await firstFlight(server);
    initial.writeUInt32BE(0x1a2a3a4a, 1);
    await peer.send(initial, server.address);
    await until('the answer', () => peer.received.length === 1);
    const answer = peer.received[0] ?? Buffer.alloc(0);
    expect((answer[0] ?? 0) & 0x80).to.equal(0x80);
    expect(answer.readUInt32BE(1)).to.equal(0);
    expect(answer[5]).to.equal(20);
    const dcidLength = initial[5] ?? 0;
    const clientScid = initial.subarray(7 + dcidLength, 7 + dcidLength + 20);
    expect(answer.subarray(6, 26).equals(clientScid)).to.equal(true);
    expect(answer.readUInt32BE(answer.length - 4)).to.equal(1);
    expect(server.counters.versionNegotiationsSent).to.equal(1);
  });

  it('of an unknown version in fewer than 1,200 bytes get no answer', async () => {
    const server = await endpoint('worker', 'w1');
    listenEcho(server);
    const initial = await firstFlight(server);
    initial.writeUInt32BE(0x1a2a3a4a, 1);
    await peer.send(initial.subarray(0, 1_000), server.address);
    await until('the drop', () => server.counters.droppedSmallInitial === 1);
    await pause(30);
    expect(peer.received).to.deep.equal([]);
  });

  it('elicit at most three times their size for a client that goes silent', async () => {
    const server = await endpoint('worker', 'w1', { transport: { handshakeTimeoutMs: 3_500 } });
    listenEcho(server);
    const initial = await firstFlight(server);
    await peer.send(initial, server.address);
    await until('the refusal of the silent client', () => server.counters.handshakesFailed === 1);
    await pause(50);
    expect(peer.receivedBytes).to.be.above(0);
    expect(peer.receivedBytes).to.be.at.most(3 * initial.length);
    expect(server.counters.bytesSent).to.equal(peer.receivedBytes);
  });

  it('do not lift the anti-amplification limit with a Handshake packet that cannot be decrypted', async () => {
    const hosts = Array.from({ length: 240 }, (_, index) => `host-${1_000 + index}.cluster.example`);
    const { certPem: cert, keyPem: key } = await ca.issue({ role: 'worker', id: 'w1', hosts });
    const tls = { ca: ca.certPem, cert, key };
    const server = await endpoint('worker', 'w1', { tls, transport: { handshakeTimeoutMs: 500 } });
    listenEcho(server);
    const initial = await firstFlight(server);
    const { dcid, scid } = parseLongHeader(initial)!;
    const header = [0xe0, 0, 0, 0, 1, dcid.length, ...dcid, scid.length, ...scid, 40];
    const handshake = Buffer.concat([Buffer.from(header), randomBytes(40)]);
    for (const datagram of [initial, handshake]) await peer.send(datagram, server.address);
    await until('the refusal of the silent client', () => server.counters.handshakesFailed === 1);
    expect(server.counters.bytesSent).to.be.within(1, 3 * (initial.length + handshake.length));
  });

  it('made by mutating real ones never stop the server from serving others', async () => {
    const seed = Number(process.env.SEED ?? 20_251);
    const random = new Prng(seed);
    const server = await endpoint('worker', 'w1', { transport: { retryAboveHalfOpen: 65_536 } });
    listenEcho(server);
    const good = await connect(await endpoint('client', 'c1'), server).open();
    const tls = await pemFor('client', 'raw');
    try {
      for (let round = 0; round < 40; round += 1) {
        const client = await RawClient.open(server.address, { ca: ca.certPem, tls });
        try {
          // Handshake datagrams are first sent mutated and then unchanged, so that later ones reach deeper states.
          client.peer.socket.on('message', (datagram) => {
            try {
              client.native.recv(datagram, { from: server.address, to: client.peer.address });
            } catch {
              // This test breaks handshakes on purpose.
            }
          });
          for (let step = 0; step < 4; step += 1) {
            for (const datagram of client.datagrams()) {
              for (let copy = 0; copy < 5; copy += 1) await client.peer.send(mutate(datagram, random), server.address);
              await client.peer.send(datagram, server.address);
            }
            await pause(2);
          }
          if (client.native.isEstablished()) {
            client.native.streamSend(0, Buffer.from('real data'), false);
            for (const datagram of client.datagrams()) {
              for (let copy = 0; copy < 20; copy += 1) await client.peer.send(mutate(datagram, random), server.address);
            }
          }
        } finally {
          client.close();
        }
        if (round % 10 === 0) expect(await echo(good, `round ${round}`)).to.equal(`round ${round}`);
      }
      expect(await echo(good, 'to the end')).to.equal('to the end');
      const late = await connect(await endpoint('client', 'c2'), server).open();
      expect(await echo(late, 'and newcomers')).to.equal('and newcomers');
    } catch (error) {
      throw new Error(`seed ${seed} (repeat with SEED=${seed})`, { cause: error });
    }
  });

  it('that flood with Initial packets are bounded by the half-open limit', async () => {
    const transport = { halfOpenMax: 4, retryAboveHalfOpen: 4 };
    const server = await endpoint('worker', 'w1', { clock: heldClock(), transport });
    listenEcho(server);
    for (let i = 0; i < 10; i += 1) await peer.send(await firstFlight(server), server.address);
    await until('the excess to be dropped', () => server.counters.droppedOverLimit === 6);
    expect(server.counters.retriesSent).to.equal(0);
    expect([...server.connections()]).to.deep.equal([]);
  });
});

describe('address validation by Retry', () => {
  afterEach(closeEndpoints);

  it('costs a round trip and then connects', async () => {
    const server = await endpoint('worker', 'w1', { transport: { retryAboveHalfOpen: 0 } });
    const accepted = listenEcho(server);
    const connection = await connect(await endpoint('client', 'c1'), server).open();
    expect(await echo(connection, 'validated')).to.equal('validated');
    expect(server.counters.retriesSent).to.equal(1);
    expect(accepted).to.have.length(1);
  });

  it('starts when enough connections are half open', async () => {
    const server = await endpoint('worker', 'w1', { clock: heldClock(), transport: { retryAboveHalfOpen: 2 } });
    listenEcho(server);
    const peer = await RawPeer.open();
    try {
      for (let i = 0; i < 5; i += 1) await peer.send(await firstFlight(server), server.address);
      await until('retries', () => server.counters.retriesSent === 2);
      const connection = await connect(await endpoint('client', 'c1', PATIENT), server).open();
      expect(await echo(connection, 'let in')).to.equal('let in');
      expect(server.counters.retriesSent).to.equal(3);
    } finally {
      peer.close();
    }
  });

  it('locks no client out when unknown peers answer it and then go silent', async () => {
    const clock = heldClock();
    // One address gets two of the slots.
    const server = await endpoint('worker', 'w1', { clock, transport: { retryAboveHalfOpen: 0, halfOpenMax: 16 } });
    listenEcho(server);
    const tls = await pemFor('client', 'c1');
    const unauthenticated: RawClient[] = [];
    /** Sends an Initial packet and then one with the token, and nothing more. */
    const occupy = async (): Promise<void> => {
      const client = await RawClient.open(server.address, { ca: ca.certPem, tls });
      unauthenticated.push(client);
      await client.flush();
      await until('the retry', () => client.peer.received.length > 0);
      client.native.recv(client.peer.received[0] as Buffer, { from: server.address, to: client.peer.address });
      await client.flush();
    };
    try {
      for (let i = 0; i < 3; i += 1) {
        const honest = await endpoint('client', `honest${i}`, PATIENT);
        const refused = server.counters.droppedOverLimit + 12;
        for (let count = 0; count < 14; count += 1) await occupy();
        await until('all strangers but two to be refused', () => server.counters.droppedOverLimit === refused);
        const connecting = connect(honest, server);
        await until('the client to be refused', () => server.counters.droppedOverLimit > refused);
        clock.passedMs += LIMITS.handshakeGraceMs + 1;
        expect(await echo(await connecting.open(), 'let in')).to.equal('let in');
      }
      expect([...server.connections()]).to.have.length(3);
    } finally {
      for (const client of unauthenticated) client.close();
    }
  });

  it('rejects a token that was issued to another address', async () => {
    const server = await endpoint('worker', 'w1', { transport: { retryAboveHalfOpen: 0 } });
    listenEcho(server);
    const client = await RawClient.open(server.address, { ca: ca.certPem, tls: await pemFor('client', 'c1') });
    const thief = await RawPeer.open();
    try {
      client.peer.socket.on('message', (datagram) => {
        client.native.recv(datagram, { from: server.address, to: client.peer.address });
      });
      await client.flush();
      await until('the retry', () => client.peer.received.length === 1);
      const [withToken] = client.datagrams();
      await thief.send(withToken ?? Buffer.alloc(0), server.address);
      await until('another retry', () => server.counters.retriesSent === 2);
      expect(server.counters.handshakesFailed).to.equal(0);
    } finally {
      client.close();
      thief.close();
    }
  });
});
