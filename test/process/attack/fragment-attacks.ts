/** Attacks with long-packet fragments, which are unauthenticated until they are reassembled. */
import { randomBytes } from 'node:crypto';
import { Prng } from '../../../src/base/index.js';
import { newConnectionId, supportsFragments } from '../../../src/transport/quic/socket/connection-id.js';
import {
  FRAGMENT,
  HEADER_BYTES,
  INDEX_AT,
  PACKET_BYTES_AT,
  PACKET_BYTES_MAX,
  SERIAL_AT,
  STRIDE_AT,
} from '../../../src/transport/quic/socket/fragments.js';
import { RawClient } from '../../integration/transport/quic/raw-peer.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';

export const hostileFragments: Attack = {
  name: 'hostile fragments of long packets',
  expected: 'the connections go on',
  dependsOnEngine: true,
  async run(target) {
    const channel = target.channel(await target.endpoint('client', 'cutter'), 'w1');
    await channel.ready(PATIENT_MS);
    await holdsWithin(PATIENT_MS, () => channel.hello !== undefined);
    const address = { host: target.node('w1').address.host, port: channel.hello?.bulkPort ?? 0 };
    await channel.close();
    const tls = await target.certificate('client', 'cutter');
    const random = new Prng('fragments');
    const clients: RawClient[] = [];
    try {
      for (let i = 0; i < CONNECTIONS; i += 1) {
        const client = await RawClient.open(address, { ca: tls.ca, tls, id: newConnectionId(random, true) });
        clients.push(client);
        await client.run('the handshake', () => client.native.isEstablished());
      }
      const ids = clients.map(({ native }) => native.destinationId());
      // On other systems the worker accepts no fragments, and has to drop these.
      if (process.platform === 'linux' && !ids.every(supportsFragments)) return 'the worker takes no fragments';
      // The worker closes a connection that sends no hello after five seconds.
      for (let round = 0, endMs = performance.now() + 2_500; performance.now() < endMs; round += 1) {
        const at = round % CONNECTIONS;
        const { peer } = clients[at] as RawClient;
        for (const datagram of hostile(ids[at] as Uint8Array, random)) await peer.send(datagram, address);
        if (round % 8 === 7) await pause(2);
      }
      const answers = await Promise.all(clients.map(isAnswered));
      return answers.every(Boolean) ? this.expected : 'a connection has ended';
    } finally {
      for (const client of clients) client.close();
    }
  },
};

/**
 * Whether the worker still acknowledges packets of the connection. On a slow machine the hello times out first, which
 * also shows that the fragments have not ended the connection.
 */
async function isAnswered(client: RawClient): Promise<boolean> {
  const { native } = client;
  const before = native.stats().recv;
  const hasAnswer = await holdsWithin(PATIENT_MS, async () => {
    if (native.stats().recv > before || native.peerError() !== null) return true;
    // The worker's socket may still be full, and drop a ping.
    native.sendAckEliciting();
    await client.flush();
    return false;
  });
  const error = native.peerError();
  return error === null ? hasAnswer : Buffer.from(error.reason).includes('timed out waiting for the hello');
}

/** The datagrams of one attempt to confuse the receiver. */
function hostile(id: Uint8Array, random: Prng): Buffer[] {
  const serial = random.int(256);
  const one = (index: number, length: number, stride: number, bytes: number): Buffer => {
    const header = Buffer.alloc(HEADER_BYTES, FRAGMENT);
    header.set(id, 1);
    header[SERIAL_AT] = serial;
    header[INDEX_AT] = index;
    header.writeUInt16BE(length, PACKET_BYTES_AT);
    header.writeUInt16BE(stride, STRIDE_AT);
    const body = randomBytes(bytes);
    // The packet begins like one of this connection, so that quiche has to decrypt it.
    if (index === 0) Buffer.concat([Buffer.of(0x43), id]).copy(body);
    return Buffer.concat([header, body]);
  };
  const edge = (): number => EDGES[random.int(EDGES.length)] as number;
  const whole = (): Buffer[] =>
    Array.from({ length: 16 }, (_, i) => one(i, PACKET_BYTES_MAX, 1_024, i < 15 ? 1_024 : 1_023));
  const kinds = [
    // Complete garbage packets, in any order, and in one datagram.
    () => random.shuffle(whole()),
    () => [Buffer.concat(whole())],
    // A packet that is never completed, and one byte that occupies the memory of a packet.
    () => whole().slice(1),
    () => [one(15, 15 * 1_024 + 1, 1_024, 1)],
    // A duplicate fragment, and fragments that disagree about their packet.
    () => [0, 0, 0, 0].map((index) => one(index, 4_000, 2_000, 2_000)),
    () => [one(0, 4_000, 2_000, 2_000), one(1, 4_000, 3_000, 1_000), one(1, 2_001, 2_000, 1)],
    // Numbers at and beyond their limits, and a fragment that ends early.
    () => Array.from({ length: 8 }, () => one(random.int(2) * random.int(256), edge(), edge(), random.int(1_400))),
    () => [one(0, 4_000, 2_000, 2_000).subarray(0, 1 + random.int(2 * HEADER_BYTES))],
  ];
  return kinds[random.int(kinds.length)]?.() ?? [];
}

const CONNECTIONS = 8;
const EDGES = [0, 1, 1_023, 1_024, 1_025, PACKET_BYTES_MAX, PACKET_BYTES_MAX + 1, 0xffff];
