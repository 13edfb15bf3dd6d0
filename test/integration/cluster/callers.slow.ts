import { once } from 'node:events';
import { expect } from 'chai';
import { implementActor } from '../../../src/actors/index.js';
import {
  type ClientInterceptor,
  Cluster,
  type ClusterClient,
  implement,
  inProcesses,
  inThreads,
  RpcError,
  type ServerInterceptor,
  silentLogger,
  type Worker,
} from '../../../src/index.js';
import { implementPartitioned } from '../../../src/partitions/index.js';
import {
  ACTOR_KEYS,
  Control,
  Feed,
  FeedActor,
  type FeedEvent,
  FeedPartitions,
  INSTANCE_SCENARIOS,
  type Query,
  Runner,
  readActors,
  runner,
  SCENARIOS,
} from './caller-scenarios.js';

const MODULE = new URL('./caller-scenarios.js', import.meta.url);
const PLACES = {
  'the main thread': () => runner,
  'a thread': () => inThreads(Runner, MODULE, { threads: 1 }),
  'a process': () => inProcesses(Runner, MODULE, { processes: 1 }),
};

/** Fails after each event but the last, so that only a caller that resumes gets all three. */
async function* follow({ owner, after }: Query): AsyncGenerator<FeedEvent> {
  yield { owner, position: after + 1 };
  if (after < 2) throw new RpcError('UNAVAILABLE', 'the source has restarted', { retryable: true });
}

const feed = implement(Feed, {
  read: ({ owner }) => owner,
  once: ({ owner }) => [owner],
  follow,
  async *untilDrained({ owner, after }, { signal }) {
    if (after > 0) return yield* [1, 2].map((step) => ({ owner, position: after + step }));
    yield { owner, position: 1 };
    await once(signal, 'abort');
  },
  count: async ({ request, messages }) => `${request.owner}: ${(await Array.fromAsync(messages)).length}`,
  async *echo(queries) {
    for await (const { owner } of queries) yield owner;
  },
});

const handlers = {
  read: (_: unknown, { owner }: Query) => owner,
  once: (_: unknown, { owner }: Query) => [owner],
  follow: (_: unknown, query: Query) => follow(query),
};
const sharded = [
  implementActor(FeedActor, { state: () => 0, leaseMs: '60s', handlers }),
  implementPartitioned(FeedPartitions, { open: () => 0, leaseMs: '60s', handlers }),
];

describe('every caller', () => {
  let cluster: Cluster;
  let actorAttempts = 0;
  const countAttempts: ServerInterceptor = (next) => (input, context) => {
    if (context.method === 'feed_actor.once') actorAttempts += 1;
    return next(input, context);
  };
  /** Fails the call unless it gets the input as a value. */
  const readInput: ClientInterceptor = (next) => (request) => {
    const isOwn = request.method.name.startsWith('feed');
    if (isOwn) expect(JSON.stringify(request.input)).to.include('"owner":"ann"');
    return next(request);
  };

  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    await (await cluster.client()).admin.setAccess('worker:*', ['*']);
    let feedWorker = await cluster.addWorker({ services: [feed] });
    const control = implement(Control, {
      async replaceFeedWorker() {
        const old = feedWorker;
        feedWorker = await cluster.addWorker({ services: [feed] });
        await old.drain();
      },
    });
    await cluster.addWorker({ services: [control, ...sharded], interceptors: [countAttempts] });
    await cluster.addWorker({ services: sharded, interceptors: [countAttempts] });
  });
  after(() => cluster.close());

  function runScenarios(isIntercepted: boolean, run: (name: string) => Promise<unknown>): void {
    for (const [name, [, expected]] of Object.entries({ ...SCENARIOS, ...(!isIntercepted && INSTANCE_SCENARIOS) })) {
      it(name, async () => expect(await run(name)).to.deep.equal(expected));
    }
  }

  /** The first rounds find the owners, and shards may still move. */
  function remembersOwners(readAll: () => Promise<void>): void {
    it("sends an actor's stream directly to its known owner", async () => {
      actorAttempts = 0;
      for (let round = 0; round < 20 && actorAttempts !== ACTOR_KEYS.length; round += 1) {
        actorAttempts = 0;
        await readAll();
      }
      expect(actorAttempts).to.equal(ACTOR_KEYS.length);
    });
  }

  for (const isIntercepted of [false, true]) {
    const suffix = isIntercepted ? ' with an interceptor' : '';

    describe(`a ClusterClient${suffix}`, () => {
      let client: ClusterClient;
      before(async () => {
        client = await cluster.client({ interceptors: isIntercepted ? [readInput] : [] });
      });
      after(() => client.close());
      runScenarios(isIntercepted, (name) => (SCENARIOS[name] ?? INSTANCE_SCENARIOS[name])![0](client));
      remembersOwners(() => readActors(client));
    });

    for (const [place, declare] of Object.entries(PLACES)) {
      // Interceptors always run in the main thread.
      if (isIntercepted && place === 'a process') continue;
      describe(`context.client in ${place}${suffix}`, () => {
        let worker: Worker;
        let client: ClusterClient;
        before(async () => {
          const interceptor = Object.assign<ServerInterceptor, object>((next) => next, { client: readInput });
          worker = await cluster.addWorker({ services: [declare()], interceptors: isIntercepted ? [interceptor] : [] });
          client = await cluster.client({ timeoutMs: 120_000 });
        });
        after(() => Promise.all([worker.drain(), client.close()]));

        describe('as its first call', () => {
          beforeEach(async () => await (await worker.client()).close());
          runScenarios(isIntercepted, (name) => client.service(Runner).run(name));
        });

        describe('once it knows the workers', () => {
          before(() => worker.client());
          runScenarios(isIntercepted, (name) => client.service(Runner).run(name));
          remembersOwners(() => client.service(Runner).readActors());
        });
      });
    }
  }
});
