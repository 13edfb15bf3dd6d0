/** Entry point of each process of the `actors` suite. Its role depends on the first request. */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { defineActor, implementActor, type KeyedInput } from '../../../src/actors/index.js';
import { forEachConcurrently } from '../../../src/base/index.js';
import { ClusterClient, Director, defineService, formatAddress, implement, unary, Worker } from '../../../src/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { grantToWorkers, requiredPermissions } from '../../../src/worker/index.js';
import { cpuUs, serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions } from '../../harness/load.js';
import { benchTransport } from '../flotilla/transport.js';
import type { TlsMaterial } from '../types.js';

export interface Member {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly director: string;
}

const Plain = defineService('plain', { add: unary<KeyedInput<number>, number>(), bare: unary<number, number>() });
const Counter = defineActor('counter', {
  add: unary<number, number>(),
  save: unary<number, number>(),
  pid: unary<void, number>({ idempotent: true }),
});
const counters = implementActor(Counter, {
  state: () => 0,
  idleMs: '1h',
  handlers: {
    add: ({ state }, amount) => state + amount,
    async save(counter, amount) {
      await counter.save(counter.state + amount);
      return counter.state;
    },
    pid: () => process.pid,
  },
});
const List = defineActor('list', {
  count: unary<void, number>(),
  peek: unary<void, number>(),
  raise: unary<void, void>(),
});
/** The key is the number of items, each of which takes about 57 bytes in the store. */
const lists = implementActor(List, {
  state: (key) => ({
    revision: 0,
    items: Array.from({ length: Number(key) }, (_, id) => ({
      id,
      text: `item number ${id} of the list`,
      price: id * 3,
      done: false,
    })),
  }),
  readOnly: ['peek'],
  handlers: {
    count: ({ state }) => state.items.length,
    peek: ({ state }) => state.items.length,
    raise: (list) => list.save({ ...list.state, revision: list.state.revision + 1 }),
  },
});
const Index = defineActor('index', { raise: unary<number, void>() });
const indexes = implementActor(Index, {
  state: () => new Map(Array.from({ length: INDEXED }, (_, id) => [id, { score: 0 }])),
  handlers: {
    raise({ state }, id) {
      (state.get(id) as { score: number }).score += 1;
    },
  },
});
const ECHO = { echo: unary<Uint8Array, Uint8Array>() };
const PlainEcho = defineService('plainEcho', ECHO);
const PartitionedEcho = definePartitioned('partitionedEcho', ECHO, { count: 12 });
const echoPartitions = implementPartitioned(PartitionedEcho, {
  open: () => undefined,
  handlers: { echo: (_state, bytes) => bytes },
});
let client: ClusterClient;

serveRequests({
  startDirector: async ({ id, tls }: Member) => {
    const director = await Director.start({ id, listen: '127.0.0.1:0', tls, transport: benchTransport() });
    return formatAddress(director.address);
  },
  startWorker: async ({ id, tls, director }: Member) => {
    const services = [
      counters,
      lists,
      indexes,
      echoPartitions,
      implement(PlainEcho, { echo: (bytes) => bytes }),
      implement(Plain, { add: ({ input }) => input, bare: (amount) => amount }),
    ];
    await Worker.start({ id, listen: '127.0.0.1:0', join: [director], tls, transport: benchTransport(), services });
  },
  startClient: async ({ tls, director }: Member) => {
    client = await ClusterClient.connect({ directors: [director], tls, transport: benchTransport() });
    await grantToWorkers(client.admin, requiredPermissions([counters, lists, indexes, echoPartitions]));
  },
  load: ({ system, ...options }: LoadOptions & { system: string }, emit) => {
    const plain = client.service(Plain);
    const keys = Array.from({ length: ACTIVE }, (_, index) => `active-${index}`);
    const actors = keys.map((key) => Counter.at(client, key));
    const [small, large] = [List.at(client, '18'), List.at(client, '1750')];
    const index = Index.at(client, 'index');
    let next = 0;
    const actor = () => actors[next++ % ACTIVE] as (typeof actors)[number];
    const calls = {
      plain: () => plain.add({ key: keys[next++ % ACTIVE] as string, input: 1 }),
      bare: () => plain.bare(1),
      flotilla: () => actor().add(1),
      map: () => index.raise(next++ % INDEXED),
      read1k: () => small.count(),
      save1k: () => small.raise(),
      read100k: () => large.count(),
      save100k: () => large.raise(),
      readOnly: () => large.peek(),
      saving: () => actor().save(1),
    };
    return closedLoop(calls[system as keyof typeof calls], { ...options, onMeasuring: () => emit('measuring') });
  },
  echo: ({ system, sizeBytes, ...options }: LoadOptions & { system: string; sizeBytes: number }, emit) => {
    const plain = client.service(PlainEcho);
    const keys = Array.from({ length: ACTIVE }, (_, index) => `key-${index}`);
    const bytes = randomBytes(sizeBytes);
    let next = 0;
    const call =
      system === 'plain'
        ? () => plain.echo(bytes)
        : () => PartitionedEcho.at(client, { key: keys[next++ % ACTIVE] as string }).echo(bytes);
    return closedLoop(call, { ...options, onMeasuring: () => emit('measuring') });
  },
  activate: async ({ prefix, count }: { prefix: string; count: number }) => {
    const keys = Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
    await forEachConcurrently(keys, 256, async (key) => void (await Counter.at(client, key).add(1)));
  },
  owner: () => Counter.at(client, 'survivor').pid(),
  cpuUs,
  usedBytes: async () => {
    setFlagsFromString('--expose-gc');
    const collect = runInNewContext('gc') as () => void;
    collect();
    await sleep(100);
    collect();
    const { heapUsed, external } = process.memoryUsage();
    return heapUsed + external;
  },
});

const ACTIVE = 1_000;
const INDEXED = 20_000;
