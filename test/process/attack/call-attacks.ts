/** RPC attacks by the holder of one client certificate. */
import { gzipSync } from 'node:zlib';
import { FLAG, FRAME } from '../../../src/rpc/wire/frame.js';
import {
  frame,
  framesOf,
  head,
  message,
  open,
  RawClient,
  type RawWorld,
  request,
} from '../../integration/rpc/raw-peer.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';
import type { Target } from './target.js';

const MiB = 2 ** 20;

/** Connects `count` times with the certificate of the client `id`. */
export async function connections(
  target: Target,
  id: string,
  victim: string,
  count: number,
  windowBytes = 4 * MiB,
): Promise<RawClient[]> {
  const transport = { connectionWindowBytes: windowBytes, streamWindowBytes: windowBytes };
  const world: RawWorld = {
    clientEndpoint: await target.endpoint('client', id, transport),
    target: target.node(victim),
    until: async (what, holds) => {
      if (!(await holdsWithin(PATIENT_MS, holds))) throw new Error(`waited for: ${what}`);
    },
  };
  // Without compression, replies have their maximum size.
  const hello = { id, features: [] };
  return await Promise.all(Array.from({ length: count }, () => RawClient.greet(world, hello)));
}

/** A request whose message is small until it is decompressed. */
export function compressed(method: string, callId: number, value: unknown): Buffer {
  const plain = message(value);
  const prefix = Buffer.alloc(5);
  prefix[0] = 1;
  prefix.writeUInt32BE(plain.length, 1);
  const body = Buffer.concat([head(method), prefix, gzipSync(plain)]);
  return frame(FRAME.REQUEST, FLAG.NAMED | FLAG.COMPRESSED, callId, body);
}

export const openedCalls: Attack = {
  name: 'opened calls without a message, at the director',
  expected: 'both workers stay registered',
  dependsOnEngine: true,
  async run(target) {
    const [bystander] = (await connections(target, 'bystander', 'd1', 1)) as [RawClient];
    const lane = bystander.lane();
    const clients = await connections(target, 'opener', 'd1', 10);
    for (const client of clients) {
      for (let id = 1; id <= 920; id += 1) client.send(client.open(), open('flotilla.metadata.leader', id));
    }
    // Longer than the default lease of a registration. Patient leases and retries would outlast a lack of slots, so
    // single attempts check for it too.
    for (let id = 1; id <= 10; id += 1) {
      await pause(500);
      bystander.send(lane, request('flotilla.metadata.leader', id, {}));
      if (!(await holdsWithin(PATIENT_MS, () => framesOf(lane.data).length >= id))) return 'others get no answer';
      if (framesOf(lane.data).some(({ type }) => type === FRAME.ERROR)) return 'others are rejected';
    }
    const workers = await target.aliveWorkers();
    return workers.includes('w1') && workers.includes('w2') ? this.expected : `registered: ${workers.join(', ')}`;
  },
};

export const compressedRequests: Attack = {
  name: 'compressed requests of 300 bytes',
  expected: 'all are answered',
  async run(target) {
    const clients = await connections(target, 'packer', 'w1', 4);
    const count = 200;
    const zeros = Array.from({ length: 50_000 }, () => 0);
    const requests = Array.from({ length: count }, (_, i) => compressed('text.count', i + 1, { text: '', zeros }));
    const lanes = clients.map((client) => {
      const lane = client.lane();
      client.send(lane, ...requests);
      return lane;
    });
    const areAnswered = await holdsWithin(120_000, () => lanes.every(({ data }) => framesOf(data).length === count));
    return areAnswered ? this.expected : `${lanes.map(({ data }) => framesOf(data).length)} of ${count} answers`;
  },
};

const LOSES = 'the peer loses connections, and keeps the node’s memory no longer';

/** Whether the node has closed connections for buffering too much. Memory use is measured for all attacks. */
async function hasLost(clients: readonly RawClient[]): Promise<string> {
  const isClosed = await holdsWithin(30_000, () => clients.some(({ closed }) => closed !== undefined));
  return isClosed ? LOSES : 'all its connections stay open';
}

export const unreadReplies: Attack = {
  name: 'long replies that nobody reads',
  expected: LOSES,
  dependsOnEngine: true,
  async run(target) {
    const clients = await connections(target, 'sleeper', 'w1', 30, 65_536);
    for (const client of clients) {
      client.handler.serve = ({ stream }) => stream?.pause();
      const lane = client.lane();
      for (let id = 1; id <= 5; id += 1) {
        client.send(lane, compressed('echo.echo', id, { reply: Buffer.alloc(3.5 * MiB) }));
      }
    }
    return await hasLost(clients);
  },
};

export const halfMessages: Attack = {
  name: 'messages without their last byte',
  expected: LOSES,
  dependsOnEngine: true,
  async run(target) {
    const clients = await connections(target, 'stutterer', 'w1', 10);
    const almost = frame(FRAME.MESSAGE, 0, 1, message(Buffer.alloc(3.9 * MiB))).subarray(0, -1);
    for (let id = 1; id <= 5; id += 1) {
      for (const client of clients) {
        if (client.closed === undefined) client.send(client.open(), open('echo.echo', id), almost);
      }
      await pause(200);
    }
    return await hasLost(clients);
  },
};
