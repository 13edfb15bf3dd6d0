import { defineActor, implementActor } from '../../../src/actors/index.js';
import { pause } from '../../../src/base/index.js';
import { loadJobBroker } from '../../../src/director/jobs.js';
import {
  batched,
  bidiStream,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  readiness,
  serverStream,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { grantToWorkers, requiredPermissions } from '../../../src/worker/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

/**
 * Three directors with disks, and a worker at each, so that followers forward requests. Clients use every feature in a loop.
 * Calls are fast, while streams, jobs, scheduled runs, watches and locks last for seconds.
 */
export async function healthyCluster() {
  await Promise.all([loadJobBroker(), loadJobRunner()]);
  const cluster = new SimulatedCluster('healthy', {}, 1 << 20);
  const sleep: Sleep = (ms) => pause(cluster.clock, ms);
  const directors = await cluster.directors(3);
  const client = cluster.client('operator');
  await cluster.run(grantToWorkers(client.admin, requiredPermissions(services(sleep))));
  const workers = [1, 2, 3].map((number) => cluster.worker(`w${number}`, services(sleep), undefined, number));
  await cluster.until(() => client.workers().length === workers.length);

  const uses = {
    ...callUses(client, sleep),
    ...storeUses(client, sleep),
    async shortLivedClient() {
      const script = cluster.client('script');
      await script.metadata.watch('config').ready();
      await script.service(Shop).resize(1, { waitForReady: true });
      const job = await jobs(script).service(Shop).render(1);
      // It exits during its watch and its poll.
      await Promise.race([job.result(), sleep(3_000)]);
      await script.close();
    },
  };
  const failures: string[] = [];
  const endedMs = new Map<string, number>();
  async function repeat(name: string, use: () => Promise<unknown>): Promise<never> {
    for (;;) {
      await use().catch((error) => failures.push(`${name}: ${error}`));
      endedMs.set(name, cluster.clock.nowMs());
      await sleep(20_000);
    }
  }
  for (const [name, use] of Object.entries(uses)) void repeat(name, use);
  return {
    clock: cluster.clock,
    nodes: [...directors, ...workers, client],
    /** The uses that have failed, or have not ended in the last 2 minutes. */
    problems(): string[] {
      const stuck = Object.keys(uses).filter((name) => cluster.clock.nowMs() - (endedMs.get(name) ?? 0) > 120_000);
      return [...failures, ...stuck];
    },
  };
}

type Sleep = (ms: number) => Promise<unknown>;

const Shop = defineService('shop', {
  price: unary<number, number>({ idempotent: true }),
  resize: unary<number, number>({ concurrency: 1, concurrencyPerKey: 1 }),
  embed: batched<number, number>({ sizeMax: 8 }),
  follow: serverStream<number, number>(),
  upload: clientStream<number, number>(),
  chat: bidiStream<number, number>(),
  render: unary<number, number>({ idempotent: true }),
  transcode: serverStream<number, number>({ idempotent: true, concurrency: 1 }),
});

const Counter = defineActor('counter', { add: unary<number, void>(), follow: serverStream<null, number>() });
const Rooms = definePartitioned('rooms', { enter: unary<null, void>() }, { count: 4 });

function services(sleep: Sleep) {
  return [
    implement(Shop, {
      price: (input) => input,
      resize: (input) => sleep(200).then(() => input),
      embed: (inputs) => [...inputs],
      follow: (count) => slowly(count, sleep),
      upload: (inputs) => consume(inputs),
      async *chat(inputs) {
        yield* inputs;
      },
      render: (input) => sleep(20_000).then(() => input),
      transcode: (count) => slowly(count, sleep),
    }),
    implementActor(Counter, {
      state: () => 0,
      handlers: {
        add: (counter, amount) => counter.save(counter.state + amount),
        async *follow(counter) {
          yield* counter.changes();
        },
      },
    }),
    implementPartitioned(Rooms, { open: () => sleep(500), handlers: { enter: () => undefined } }),
    schedule('report', { every: '30s' }, () => sleep(5_000)),
    readiness('gpu'),
  ];
}

function callUses(client: ClusterClient, sleep: Sleep) {
  const shop = client.service(Shop);
  const durable = jobs(client).service(Shop);
  const counter = Counter.at(client, 'visits');
  const burst = Array.from({ length: 20 }, (_, at) => at);
  return {
    call: () => shop.price(1),
    broadcast: () => client.callAllWorkers('shop.price', 1),
    queuedCalls: () => Promise.all(burst.map((at) => shop.resize(at, { fairnessKey: `tenant-${at % 4}` }))),
    batchedCalls: () => Promise.all(burst.map((at) => shop.embed(at))),
    serverStream: () => consume(shop.follow(3)),
    abandonedStream: () => consume(shop.follow(100), 2),
    clientStream: () => shop.upload(slowly(3, sleep)),
    bidiStream: () => consume(shop.chat(slowly(3, sleep))),
    partitionCalls: () => Rooms.all(client).enter(null),
    actorCall: () => counter.add(1),
    actorStream: () => consume(counter.follow(null), 3),
    longJob: async () => (await durable.render(1)).result(),
    delayedJob: async () => (await durable.embed(1, { delayMs: 7_000 })).result(),
    jobProgress: async () => consume((await durable.transcode(3)).progress()),
    async cancelledJob() {
      const job = await durable.render(1);
      await sleep(3_000);
      await job.cancel();
    },
  };
}

function storeUses(client: ClusterClient, sleep: Sleep) {
  const { metadata, admin } = client;
  async function holdLock(): Promise<void> {
    await using _lock = await metadata.lock('import');
    await sleep(5_000);
  }
  async function lead(): Promise<void> {
    const leadership = await metadata.election('primary').campaign('candidate');
    await sleep(5_000);
    await leadership.resign();
  }
  return {
    write: () => metadata.put('config', 'value'),
    read: () => metadata.get('config'),
    watch: () => consume(metadata.watch('config'), 2),
    contendedLock: () => Promise.all([holdLock(), holdLock()]),
    election: () => Promise.all([lead(), lead()]),
    status: () => client.status(),
    backup: () => consume(admin.backup()),
  };
}

async function* slowly(count: number, sleep: Sleep): AsyncGenerator<number> {
  for (let at = 0; at < count; at += 1) {
    await sleep(2_000);
    yield at;
  }
}

/** Reads up to `countMax` messages, and returns their number. */
async function consume(messages: AsyncIterable<unknown>, countMax = Number.POSITIVE_INFINITY): Promise<number> {
  let count = 0;
  for await (const _message of messages) {
    count += 1;
    if (count === countMax) break;
  }
  return count;
}
