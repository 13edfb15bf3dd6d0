/** Attacks on the etcd client port, by a client that follows the protocol only where it suits it. */
import { connect, type Socket } from 'node:net';
import { formatAddress, type SocketAddress } from '../../../src/base/index.js';
import { RangeRequest, TxnRequest, WatchRequest } from '../../../src/etcd/messages.js';
import { encodeMessage } from '../../../src/etcd/protobuf/encode.js';
import type { Draft, Schema } from '../../../src/etcd/protobuf/schema.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';
import { type Attack, holdsWithin, PATIENT_MS, pause } from './attack.js';
import { withKeys } from './metadata-attacks.js';
import { RawEtcd } from './raw-etcd.js';
import type { Target } from './target.js';

const ALL = { key: 'attack/', range_end: 'attack0' };
const GOES_ON = 'calls go on';

/** Makes the same calls on several connections, and disconnects after a while. */
export async function flood<S extends Schema>(
  target: Target,
  path: string,
  schema: S,
  drafts: readonly Draft<S>[],
  { connections = 1, isStream = false, forMs = 4_000, beforeClose = async (): Promise<void> => undefined } = {},
): Promise<RawEtcd[]> {
  const clients = await Promise.all(Array.from({ length: connections }, () => RawEtcd.connect(target.etcd)));
  const requests = drafts.map((draft) => encodeMessage(schema, draft));
  for (const client of clients) {
    if (isStream) client.call(path, requests, false);
    else for (const request of requests) client.call(path, [request]);
  }
  await pause(forMs);
  await beforeClose();
  for (const client of clients) client.close();
  return clients;
}

export function times<T>(count: number, item: T): T[] {
  return Array.from({ length: count }, () => item);
}

export const etcdReads: Attack = {
  name: 'etcd: reads, sorted reads and counts of all keys',
  expected: GOES_ON,
  async run(target) {
    await withKeys(target, 'reader', async () => {
      const drafts = [
        ALL,
        { ...ALL, sort_order: 2, sort_target: 3 },
        { ...ALL, limit: 1 },
        { ...ALL, count_only: true },
      ];
      await flood(target, 'KV/Range', RangeRequest, times(100, drafts).flat(), { connections: 3 });
    });
    return this.expected;
  },
};

export const oldEtcdEvents: Attack = {
  name: 'etcd: watches of the whole history',
  expected: GOES_ON,
  async run(target) {
    await withKeys(target, 'historian', async () => {
      const drafts = times(300, { create_request: { ...ALL, start_revision: 1 } });
      await flood(target, 'Watch/Watch', WatchRequest, drafts, { isStream: true });
    });
    return this.expected;
  },
};

export const etcdWatches: Attack = {
  name: 'etcd: 300,000 watches',
  expected: 'there are some left for others',
  async run(target) {
    const drafts = Array.from({ length: 100_000 }, (_, at) => ({ create_request: { key: `w${at}`, range_end: 'x' } }));
    let isServed = false;
    await flood(target, 'Watch/Watch', WatchRequest, drafts, {
      isStream: true,
      connections: 3,
      forMs: 6_000,
      async beforeClose() {
        isServed = await canWatch(target);
      },
    });
    return isServed ? this.expected : 'an honest client gets no watch';
  },
};

/** Whether a new client gets a watch. */
async function canWatch(target: Target): Promise<boolean> {
  const client = new EtcdClient(formatAddress(target.etcd));
  const watch = client.stream<object, { readonly created: boolean; readonly canceled: boolean }>('Watch.Watch');
  let isCreated: boolean | undefined;
  watch.on('error', () => undefined);
  watch.once('data', ({ created, canceled }) => {
    isCreated = created && !canceled;
  });
  watch.write({ create_request: { key: Buffer.from('honest') } });
  await holdsWithin(PATIENT_MS, () => isCreated !== undefined);
  watch.cancel();
  client.close();
  return isCreated === true;
}

export const etcdTransactions: Attack = {
  name: 'etcd: transactions that read 2 MiB each',
  expected: GOES_ON,
  async run(target) {
    const client = new EtcdClient(formatAddress(target.etcd));
    const key = Buffer.from('large');
    await client.call('KV.Put', { key, value: Buffer.alloc(1_000_000) });
    const success = times(2, { request_range: { key: 'large' } });
    await flood(target, 'KV/Txn', TxnRequest, times(1_000, { success }), { connections: 2 });
    await client.call('KV.DeleteRange', { key });
    client.close();
    return this.expected;
  },
};

export const unreadEtcdReplies: Attack = {
  name: 'etcd: values that nobody reads',
  expected: 'others still get long replies',
  async run(target) {
    const client = new EtcdClient(formatAddress(target.etcd));
    const key = Buffer.from('large');
    await client.call('KV.Put', { key, value: Buffer.alloc(1_000_000) });
    const clients = await Promise.all(times(100, undefined).map(() => RawEtcd.connect(target.etcd)));
    const request = encodeMessage(RangeRequest, { key: 'large' });
    for (const sleeper of clients) {
      sleeper.socket.pause();
      for (let call = 0; call < 100; call += 1) sleeper.call('KV/Range', [request]);
    }
    await pause(4_000);
    const isServed = await holdsWithin(40_000, async () => {
      // They repeatedly fill the reply memory until the director closes their connections.
      for (const sleeper of clients) for (let call = 0; call < 10; call += 1) sleeper.call('KV/Range', [request]);
      await pause(500);
      const read = client.call('KV.Range', { key }, 5_000);
      return await read.then(() => true).catch(() => pause(100).then(() => false));
    });
    for (const sleeper of clients) sleeper.close();
    await client.call('KV.DeleteRange', { key });
    client.close();
    return isServed ? this.expected : 'long replies are refused';
  },
};

export const unreadEtcdEvents: Attack = {
  name: 'etcd: 200 watches of long values that nobody reads',
  expected: GOES_ON,
  async run(target) {
    const client = new EtcdClient(formatAddress(target.etcd));
    const key = Buffer.from('large');
    const sleepers = await Promise.all(times(200, undefined).map(() => RawEtcd.connect(target.etcd)));
    const request = encodeMessage(WatchRequest, { create_request: { key: 'large' } });
    for (const sleeper of sleepers) sleeper.call('Watch/Watch', [request], false);
    await pause(500);
    for (const { socket } of sleepers) socket.pause();
    for (let round = 0; round < 5; round += 1) await client.call('KV.Put', { key, value: Buffer.alloc(1_000_000) });
    await pause(4_000);
    for (const sleeper of sleepers) sleeper.close();
    await client.call('KV.DeleteRange', { key });
    client.close();
    return this.expected;
  },
};

export const emptyOperations: Attack = {
  name: 'etcd: transactions with a million empty operations',
  expected: 'they are refused',
  async run(target) {
    const client = await RawEtcd.connect(target.etcd);
    // The field `success` with an empty operation.
    const request = Buffer.alloc(2_000_000, Buffer.from([0x12, 0]));
    let refused = 0;
    while (refused < 20 && !client.isClosed) {
      client.recent = '';
      client.call('KV/Txn', [request]);
      if (!(await holdsWithin(PATIENT_MS, () => client.recent.includes('more than 50000 fields')))) break;
      refused += 1;
    }
    const isRefused = refused === 20;
    client.close();
    return isRefused ? this.expected : `the answer is ${JSON.stringify(client.recent.slice(-200))}`;
  },
};

export const etcdStrangers: Attack = {
  name: 'etcd: strangers that begin a TLS handshake and fall silent',
  expected: 'newcomers get in',
  async run(target) {
    const sockets: Socket[] = [];
    for (let opened = 0; opened < 3_000; opened += 1) {
      const socket = connect(target.etcd);
      socket.on('error', () => undefined);
      socket.on('connect', () => socket.write(Buffer.from([22, 3, 1, 2, 0])));
      sockets.push(socket);
      if (opened % 100 === 0) await pause(10);
    }
    const client = new EtcdClient(formatAddress(target.etcd));
    const isIn = await holdsWithin(20_000, async () => {
      const read = client.call('KV.Range', { key: Buffer.from('a') }, 5_000);
      return await read.then(() => true).catch(() => false);
    });
    client.close();
    for (const socket of sockets) socket.destroy();
    return isIn ? this.expected : 'newcomers are locked out';
  },
};

export const pipelinedRequests: Attack = {
  name: 'HTTP/1.1: thousands of requests at once',
  expected: GOES_ON,
  async run(target) {
    const requests = ['/version', '/status', '/metrics'].map((path) =>
      Buffer.from(`GET ${path} HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`.repeat(2_000)),
    );
    const endMs = performance.now() + 4_000;
    const attack = async (address: SocketAddress, request: Buffer): Promise<void> => {
      while (performance.now() < endMs) {
        const socket = connect(address);
        socket.on('error', () => undefined);
        socket.on('data', () => undefined);
        socket.write(request);
        await Promise.race([new Promise((resolve) => socket.once('close', resolve)), pause(500)]);
        socket.destroy();
      }
    };
    const victims = [target.etcd, target.http].flatMap((address) => requests.map((request) => ({ address, request })));
    await Promise.all(times(5, victims).flatMap((all) => all.map(({ address, request }) => attack(address, request))));
    return this.expected;
  },
};
