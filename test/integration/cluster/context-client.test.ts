import { expect } from 'chai';
import {
  Cluster,
  type ClusterClient,
  defineService,
  implement,
  RpcError,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';
import type { MetadataElection } from '../../../src/metadata/index.js';
import { errorOf, until } from './support.js';

const Prices = defineService('prices', {
  price: unary<string, number>({ idempotent: true }),
  all: serverStream<null, number>(),
  never: unary<null, never>(),
});
const Cart = defineService('cart', {
  total: unary<readonly string[], number>(),
  sum: unary<null, number>(),
  never: unary<null, never>(),
  remember: unary<string, string | undefined>(),
  who: unary<null, string>(),
  lead: unary<null, boolean>(),
});

describe('the client of a handler', () => {
  const ends: string[] = [];
  const prices = implement(Prices, {
    price: (item) => item.length,
    all: () => [1, 2, 3],
    never: (_, { signal }) =>
      new Promise((_resolve, reject) => {
        signal.addEventListener('abort', () => {
          ends.push(RpcError.from(signal.reason).reason);
          reject(signal.reason);
        });
      }),
  });
  const cart = implement(Cart, {
    total: async (items, { client }) => {
      const each = await Promise.all(items.map((item) => client.service(Prices).price(item)));
      return each.reduce((sum, price) => sum + price, 0);
    },
    sum: async (_, { client }) => {
      let sum = 0;
      for await (const price of client.service(Prices).all(null)) sum += price;
      return sum;
    },
    never: (_, { client }) => client.service(Prices).never(null),
    remember: async (text, { client }) => {
      await client.metadata.put('note', text);
      return (await client.metadata.get('note'))?.text();
    },
    lead: async (_, { client }) => {
      await (await client.metadata.election('cleanup').campaign('me')).resign();
      return true;
    },
    who: async (_, { client }) => String(await client.callWorker('cart.total', ['abc'])),
  });
  let cluster: Cluster;
  let client: ClusterClient;

  /** The messages that the worker has logged instead of sending them, by `failureId`. */
  const logged = new Map<unknown, string>();
  const loggedFor = async (call: Promise<unknown>): Promise<string> =>
    logged.get((await errorOf(call)).failureId) ?? '';
  const error = ({ failureId, err }: { failureId?: string; err?: Error }) => void logged.set(failureId, String(err));

  before(async () => {
    // The only worker calls itself, over its own socket.
    cluster = await Cluster.local({ workers: 1, services: [prices, cart], logger: { ...silentLogger, error } });
    client = await cluster.client();
  });

  after(() => cluster.close());

  it('has the permissions of its worker, which may call in a local cluster, and explains how to grant them', async () => {
    expect(await client.service(Cart).total(['rope', 'anchor'])).to.equal(10);
    await client.admin.setAccess('worker:*', []);
    await until(
      async () =>
        (await client
          .service(Cart)
          .total(['rope'])
          .catch(() => 0)) === 0,
    );
    expect(await errorOf(client.service(Cart).total(['rope']))).to.include({ reason: 'HANDLER_FAILED' });
    expect(await loggedFor(client.service(Cart).total(['rope']))).to.include(
      "`flotilla access grant worker:w1 'call:prices.price'`",
    );
    expect(await loggedFor(client.service(Cart).remember('a'))).to.include("worker:w1 'write:note'`");
  });

  it('suggests no write permission to clients that only observe an election', async () => {
    const election = (await cluster.workers[0]?.client())?.metadata.election('e') as MetadataElection;
    const keys = 'flotilla/elections/e/*';
    expect((await errorOf(election.leader())).message).to.include(`w1 'read:${keys}'\``);
    expect((await errorOf(election.observe().next())).message).to.include(`w1 'read:${keys}' 'watch:${keys}'\``);
  });

  it('lists exactly the permissions that an election needs in its first error', async () => {
    const message = await loggedFor(client.service(Cart).lead(null));
    const rights = [...(message.split('access grant worker:w1')[1] ?? '').matchAll(/'(.*?)'/g)].map(
      ([, right = '']) => right,
    );
    expect(rights).to.deep.equal(['read', 'write', 'watch'].map((kind) => `${kind}:flotilla/elections/cleanup/*`));
    await client.admin.setAccess('worker:*', rights);
    await until(() =>
      client
        .service(Cart)
        .lead(null)
        .catch(() => false),
    );
  });

  it('calls other services, and uses the metadata', async () => {
    await client.admin.setAccess('worker:*', ['call:*', 'read:*', 'write:*']);
    const service = client.service(Cart);
    await until(async () => (await service.total(['rope', 'anchor']).catch(() => 0)) === 10);
    expect(await service.sum(null)).to.equal(6);
    expect(await service.remember('buy rope')).to.equal('buy rope');
    expect(await service.who(null)).to.equal('3');
  });

  it('cancels its calls when the call of the handler ends', async () => {
    const { never } = client.service(Cart);
    const [worker] = cluster.workers;
    const late = new RpcError('DEADLINE_EXCEEDED', 'the time for all of it is over', { reason: 'DEADLINE' });
    ends.length = 0;
    for (const [reason, given] of [
      ['CANCELLED_BY_CALLER', undefined],
      ['DEADLINE', late],
    ] as const) {
      const abort = new AbortController();
      const call = errorOf(never(null, { signal: abort.signal }));
      await until(() => worker?.stats().inFlight === 2);
      abort.abort(given);
      expect((await call).reason).to.equal(reason);
      await until(() => ends.length === 1 && worker?.stats().inFlight === 0);
      expect(ends.splice(0)).to.deep.equal([reason]);
    }
    // Long enough for the call to reach both handlers on a busy machine.
    expect((await errorOf(never(null, { timeoutMs: 2_000 }))).reason).to.equal('DEADLINE');
    await until(() => ends.length === 1);
    expect(ends).to.deep.equal(['DEADLINE']);
  });

  it('is also available to the worker itself, and reopens after a close', async () => {
    const [worker] = cluster.workers;
    for (let round = 0; round < 2; round += 1) {
      await using own = await worker?.client();
      expect(await own?.service(Prices).price('rope')).to.equal(4);
    }
  });
});
