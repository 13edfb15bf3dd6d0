/** What a program does with a client, written once for a `ClusterClient` and for `context.client`. Pools load this module. */
import { defineActor } from '../../../src/actors/index.js';
import {
  bidiStream,
  type ClusterClient,
  type ContextClient,
  clientStream,
  defineService,
  implement,
  RpcError,
  serverStream,
  unary,
  unchecked,
  withRequest,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { definePartitioned } from '../../../src/partitions/index.js';

export class Query {
  owner = 'ann';
  after = 0;
}

export interface FeedEvent {
  readonly owner: string;
  readonly position: number;
}

const resume = (query: Query, last: FeedEvent): Query => ({ ...query, after: last.position });
const read = unary<Query, string>({ idempotent: true });
const once = serverStream<Query, string>();
const follow = serverStream<Query, FeedEvent>({ idempotent: true, resume });

export const Feed = defineService('feed', {
  read,
  once,
  follow,
  untilDrained: follow,
  count: withRequest(clientStream<number, string>(), unchecked<Query>()),
  echo: bidiStream<Query, string>(),
});
export const FeedActor = defineActor('feed_actor', { read, once, follow });
export const FeedPartitions = definePartitioned('feed_partitions', { read, once, follow }, { count: 2 });
export const Control = defineService('control', { replaceFeedWorker: unary<void, void>() });

type Client = ClusterClient | ContextClient;

/** Changes the input as soon as the call is made, which the call must not see. */
function withReused<Result>(query: Query, call: (query: Query) => Result): Result {
  const result = call(query);
  query.owner = 'bob';
  return result;
}

const plain = (): Query => ({ ...new Query() });
const values = (results: readonly { ok: boolean; value?: unknown }[]) => results.map(({ value }) => value);
const ANNS_EVENTS = [1, 2, 3].map((position) => ({ owner: 'ann', position }));

/** Each scenario with its result. */
export const SCENARIOS: Record<string, readonly [run: (client: Client) => Promise<unknown>, expected: unknown]> = {
  'makes a unary call': [(client) => withReused(plain(), client.service(Feed).read), 'ann'],
  'calls a method by its name': [(client) => withReused(plain(), (q) => client.callWorker('feed.read', q)), 'ann'],
  'calls all workers': [async (client) => values(await withReused(plain(), client.all(Feed).read)), ['ann']],
  'routes by a hash key': [(client) => client.service(Feed).read(plain(), { hashKey: 'ann' }), 'ann'],
  'reads a stream': [(client) => Array.fromAsync(withReused(plain(), client.service(Feed).once)), ['ann']],
  'uploads with a request': [
    (client) => withReused(plain(), (request) => client.service(Feed).count({ request, messages: [1, 2] })),
    'ann: 2',
  ],
  'streams in both directions': [
    (client) => Array.fromAsync(withReused(plain(), (query) => client.service(Feed).echo([query]))),
    ['ann'],
  ],
  'resumes a stream after failures': [
    (client) => Array.fromAsync(withReused(plain(), client.service(Feed).follow)),
    ANNS_EVENTS,
  ],
  'resumes a stream after the message as it was delivered': [
    (client) =>
      Array.fromAsync(client.service(Feed).follow(plain()), (event) => {
        const delivered = { ...event };
        Object.assign(event, { position: 9 });
        return delivered;
      }),
    ANNS_EVENTS,
  ],
  'resumes a stream after a drain': [
    async (client) => {
      const events: FeedEvent[] = [];
      for await (const event of client.service(Feed).untilDrained(plain())) {
        if (events.push(event) === 1) await client.service(Control).replaceFeedWorker();
      }
      return events;
    },
    ANNS_EVENTS,
  ],
  'fails a stream whose resume function throws': [
    (client) => {
      const broken = serverStream<Query, FeedEvent>({
        resume: () => {
          throw new RpcError('ABORTED', 'no position');
        },
      });
      const events = client.service(defineService('feed', { follow: broken })).follow(plain());
      return Array.fromAsync(events).catch(({ message }) => message);
    },
    'no position',
  ],
  'calls an actor': [(client) => withReused(plain(), FeedActor.at(client, 'key').read), 'ann'],
  "reads an actor's stream": [
    (client) => Array.fromAsync(withReused(plain(), FeedActor.at(client, 'key').once)),
    ['ann'],
  ],
  "resumes an actor's stream": [
    (client) => Array.fromAsync(withReused(plain(), FeedActor.at(client, 'key').follow)),
    ANNS_EVENTS,
  ],
  'calls a partition': [(client) => withReused(plain(), FeedPartitions.at(client, { key: 'key' }).read), 'ann'],
  'calls all partitions': [
    async (client) => values(await withReused(plain(), FeedPartitions.all(client).read)),
    ['ann', 'ann'],
  ],
  "resumes a partition's stream": [
    (client) => Array.fromAsync(withReused(plain(), FeedPartitions.at(client, { key: 'key' }).follow)),
    ANNS_EVENTS,
  ],
  'runs a job': [async (client) => await (await withReused(plain(), jobs(client).service(Feed).read)).result(), 'ann'],
};

/** Interceptors get the caller's own class instances, so these scenarios hold only without them. */
export const INSTANCE_SCENARIOS: typeof SCENARIOS = {
  'sends a class instance as it was': [(client) => withReused(new Query(), client.service(Feed).read), 'ann'],
  'sends a class instance to an actor as it was': [
    (client) => withReused(new Query(), FeedActor.at(client, 'key').read),
    'ann',
  ],
};

export const ACTOR_KEYS = Array.from({ length: 20 }, (_, index) => `key ${index}`);

export async function readActors(client: Client): Promise<void> {
  for (const key of ACTOR_KEYS) await Array.fromAsync(FeedActor.at(client, key).once(plain()));
}

export const Runner = defineService('runner', { run: unary<string, unknown>(), readActors: unary<void, void>() });

export const runner = implement(Runner, {
  run: (name, { client }) => (SCENARIOS[name] ?? INSTANCE_SCENARIOS[name])![0](client),
  readActors: (_, { client }) => readActors(client),
});
