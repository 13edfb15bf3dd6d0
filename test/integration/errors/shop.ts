/** Methods of every kind, which fail as their input says. Pools load this module too. */
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  type ClusterCallOptions,
  type ClusterClient,
  clientStream,
  declaredError,
  defineService,
  implement,
  inProcesses,
  inThreads,
  serverStream,
  unary,
  withErrors,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { all } from '../http/support.js';

export type How = 'exception' | 'declared';

export const DETAILS = { item: 'sail', soldAt: new Date(5) };
const ROW = { ...DETAILS, passwordHash: 'hunter2' };
const run = withErrors(unary<How, never>(), { NOT_FOUND: v.object({ item: v.string(), soldAt: v.date() }) });

export const Shop = defineService('shop', {
  run,
  later: { ...run, idempotent: true },
  batch: batched<How, never>({ sizeMax: 4 }),
  download: serverStream<How, number>(),
  upload: clientStream<How, void>(),
  both: bidiStream<How, never>(),
});
export const Front = defineService('front', { run, parent: run });
export const Cart = defineActor('cart', { run });
/** Its store cannot save, nor load the key `load`. */
export const Ledger = defineActor('ledger', { save: unary<void, void>() });
const Threaded = defineService('threaded', { run, nested: run });
const Forked = defineService('forked', { run, nested: run });

function fail(how: How): never {
  if (how === 'declared') throw declaredError(run, 'NOT_FOUND', 'there is no sail', { details: ROW });
  throw new Error('the password is hunter2');
}

function nested(how: How, { client }: CallContext): Promise<never> {
  return client.service(Shop).run(how);
}

export const threaded = implement(Threaded, { run: fail, nested });
export const forked = implement(Forked, { run: fail, nested });

export const front = implement(Front, {
  run: nested,
  async parent(how, context) {
    const child = await jobs(context.client).service(Shop).run(how, { parent: context, id: how, attempts: 1 });
    return await child.result();
  },
});

export function shopServices() {
  const module = new URL(import.meta.url);
  const shop = implement(Shop, {
    run: fail,
    later: async (how) => fail(await how),
    batch: (hows) => hows.map(fail),
    async *download(how) {
      yield 1;
      fail(how);
    },
    async upload(hows) {
      for await (const how of hows) fail(how);
    },
    async *both(hows) {
      for await (const how of hows) yield fail(how);
    },
  });
  const cart = implementActor(Cart, { state: () => 0, handlers: { run: (_, how) => fail(how) } });
  const ledger = implementActor(Ledger, {
    state: () => 0,
    store: {
      load: async (key) => (key === 'load' ? fail('exception') : undefined),
      save: async () => fail('exception'),
    },
    handlers: { save: (actor) => actor.save(1) },
  });
  return [
    shop,
    cart,
    ledger,
    inThreads(Threaded, module, { threads: 1 }),
    inProcesses(Forked, module, { processes: 1 }),
  ];
}

type Route = (client: ClusterClient, how: How, options?: Pick<ClusterCallOptions, 'headers'>) => Promise<unknown>;

export const ROUTES: Record<string, Route> = {
  'a synchronous handler': (client, how, options) => client.service(Shop).run(how, options),
  'an asynchronous handler': (client, how, options) => client.service(Shop).later(how, options),
  'a batch': (client, how, options) => client.service(Shop).batch(how, options),
  'a server stream': (client, how, options) => all(client.service(Shop).download(how, options)),
  'a client stream': (client, how, options) => client.service(Shop).upload([how], options),
  'a bidirectional stream': (client, how, options) => all(client.service(Shop).both([how], options)),
  'a thread': (client, how, options) => client.service(Threaded).run(how, options),
  'a process': (client, how, options) => client.service(Forked).run(how, options),
  'an actor': (client, how, options) => Cart.at(client, 'a').run(how, options),
  'a nested call': (client, how, options) => client.service(Front).run(how, options),
  'a nested call from a thread': (client, how, options) => client.service(Threaded).nested(how, options),
  'a nested call from a process': (client, how, options) => client.service(Forked).nested(how, options),
  'a job': async (client, how, options) =>
    (
      await jobs(client)
        .service(Shop)
        .run(how, { attempts: 1, ...options })
    ).result(),
  'a child job': async (client, how, options) =>
    (
      await jobs(client)
        .service(Front)
        .parent(how, { attempts: 1, ...options })
    ).result(),
};
