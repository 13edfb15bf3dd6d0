import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { formatAddress } from '../../../src/base/index.js';
import { loadJobBroker } from '../../../src/director/jobs.js';
import {
  type CallContext,
  type ClusterClient,
  defineService,
  implement,
  RpcError,
  type ServerInterceptor,
  serverStream,
  unary,
  Worker,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { asRejection } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { checkOptions } from '../../../src/worker/options.js';
import { busyError, fail, type Order, readAll, Shop, Stock, shop } from '../../support/nested-failures.js';
import { NESTED_PERMISSIONS, NestedOutcomes, type OuterCall, SHOP_CALLS } from '../../support/nested-outcomes.js';
import { ActorCluster } from '../actors/actor-cluster.js';
import { directorAddress, NO_TLS } from './simulated-cluster.js';

const Cart = defineActor('cart', {
  order: unary<Order, null>(),
  follow: serverStream<Order, null>(),
  update: serverStream<Order, null>(),
  save: unary<Order, null>(),
});

const Extra = defineService('extra', {
  intercepted: unary<Order, null>(),
  relayed: unary<Order, null>(),
  twice: unary<Order | null, null>(),
  /** Runs the test's script after its effect. */
  scripted: unary<Order, null>(),
});

/** Fails `extra.intercepted` after its handler, and nested calls with the header `breaker` before they are sent. */
const interceptor: ServerInterceptor = (next, { name }) => {
  if (name === 'extra.twice') return async (order, context) => (await next(order, context)) ?? next(null, context);
  if (name !== 'extra.intercepted') return next;
  return async (order, context) => {
    await next(order, context);
    return await fail(order as Order, context);
  };
};

const breaker: ServerInterceptor = Object.assign<ServerInterceptor, Pick<ServerInterceptor, 'client'>>((next) => next, {
  client: (next) => (request) => {
    const mode = request.options.headers?.breaker;
    if (mode === 'throws') throw busyError();
    return mode === 'rejects' ? Promise.reject(busyError()) : next(request);
  },
});

class InterceptedCluster extends ActorCluster {
  override worker(id: string, services: Parameters<ActorCluster['worker']>[1] = []): Worker {
    const join = formatAddress(directorAddress(1));
    const options = checkOptions({ tls: NO_TLS, join, services, interceptors: [interceptor, breaker] });
    return Worker.assemble(options, this.runtime('worker', id), { gossips: false });
  }
}

describe('a method that is not idempotent', () => {
  const outcomes = new NestedOutcomes();
  const cluster = new InterceptedCluster('at most once');
  let client: ClusterClient;
  let script: (context: CallContext) => unknown;

  const cart = implementActor(Cart, {
    state: () => 0,
    store: { load: async () => undefined, save: () => Promise.reject(busyError()) },
    handlers: {
      order: (_, order, context) => fail(order, context),
      async *follow(_, order, context) {
        yield await fail(order, context);
      },
      async *update(actor, order, context) {
        await actor.update(() => fail(order, context).then(() => 1));
        yield null;
      },
      async save(actor, { id }, context) {
        await context.client.service(Stock).record(id);
        await actor.save(1);
        return null;
      },
    },
  });
  const extra = implement(Extra, {
    intercepted: () => null,
    twice(order, { client }) {
      // As a pool does that has no runner.
      if (order === null) throw asRejection(RpcError.of('DRAINING', 'not ready'));
      return client.service(Stock).record(order.id);
    },
    relayed: (order, context) => context.client.service(Shop).unary(order),
    async scripted({ id }, context) {
      await context.client.service(Stock).record(id);
      await script(context);
      return null;
    },
  });

  before(async () => {
    await Promise.all([loadJobBroker(), loadJobRunner()]);
    const services = [...outcomes.services, shop, cart, extra];
    await cluster.begin(1, services);
    await cluster.run(grantToWorkers(cluster.operator.admin, [...NESTED_PERMISSIONS, 'call:shop.*']));
    for (const id of ['w1', 'w2']) cluster.worker(id, services);
    client = cluster.client();
    await cluster.until(() => client.workers().length === 2);
  });

  const calling = (call: OuterCall) => (order: Order) => cluster.run(call(client, order));
  const job: OuterCall = async (client, order) => await (await jobs(client).service(Shop).unary(order)).result();
  const CALLS: Record<string, OuterCall> = {
    ...SHOP_CALLS,
    'an interceptor': (client, order) => client.service(Extra).intercepted(order),
    'a stream of an actor': (client, order) => readAll(Cart.at(client, 'a').follow(order)),
    'a job': job,
  };
  /** These report `maybeExecuted` for some rejections of the handler too. */
  const OTHER_CALLS: Record<string, OuterCall> = {
    'two handlers': (client, order) => client.service(Extra).relayed(order),
    'an actor': (client, order) => Cart.at(client, 'a').order(order),
    'the update of an actor': (client, order) => readAll(Cart.at(client, 'a').update(order)),
  };

  for (const [kind, call] of Object.entries({ ...CALLS, ...OTHER_CALLS })) {
    it(`runs once if the error of an operation passes through ${kind}`, () =>
      outcomes.expectOneRun(calling(call), undefined, kind === 'two handlers'));
  }

  for (const [kind, call] of Object.entries(CALLS)) {
    // An input that was read cannot be sent again, and a job is retried only if it is idempotent.
    const runs = /client stream|bidirectional|job/.test(kind) ? 1 : 3;
    it(`can be rejected by ${kind}`, () => outcomes.expectRejections(calling(call), runs));
  }

  it('can be rejected by an actor, with a retryable error', async () => {
    const outcome = await outcomes.of(calling(OTHER_CALLS['an actor']!), 'its own retryable error');
    expect(outcome).to.include({ runs: 3, maybeExecuted: false });
  });

  it('runs once if the store of its actor has rejected a save', async () => {
    const outcome = await outcomes.of((order) => cluster.run(Cart.at(client, 'a').save(order)), 'a rejected call');
    expect(outcome).to.deep.equal({ runs: 1, code: 'UNAVAILABLE', reason: 'APPLICATION', maybeExecuted: true });
  });

  const SCRIPTS: Record<string, [RpcError['reason'], (context: CallContext) => unknown]> = {
    'a call of another ClusterClient': ['APPLICATION', () => cluster.operator.service(Stock).busy(null)],
    'a stream of another ClusterClient': [
      'APPLICATION',
      () => readAll(cluster.operator.service(Stock).busyStream(null)),
    ],
    'a call of a closed ClusterClient': [
      'APPLICATION',
      async () => {
        const closed = cluster.client('closed');
        await closed.close();
        await closed.service(Stock).busy(null);
      },
    ],
    'a client interceptor that throws': [
      'APPLICATION',
      ({ client }) => client.service(Stock).busy(null, { headers: { breaker: 'throws' } }),
    ],
    'a client interceptor that rejects': [
      'APPLICATION',
      ({ client }) => client.service(Stock).busy(null, { headers: { breaker: 'rejects' } }),
    ],
    'a client interceptor that rejects a stream': [
      'APPLICATION',
      ({ client }) => readAll(client.service(Stock).busyStream(null, { headers: { breaker: 'rejects' } })),
    ],
    'the result of a rejected job': [
      'HANDLER_FAILED',
      async ({ client }) => await (await jobs(client).service(Stock).checked(-1)).result(),
    ],
  };

  for (const [name, [reason, run]] of Object.entries(SCRIPTS)) {
    it(`runs once after ${name}`, async () => {
      script = run;
      const outcome = await outcomes.of(
        (order) => cluster.run(client.service(Extra).scripted(order)),
        'a rejected call',
      );
      expect(outcome).to.include({ runs: 1, reason, maybeExecuted: true });
    });
  }

  it('runs once if an interceptor passes it on twice, and the second run is rejected', async () => {
    const outcome = await outcomes.of((order) => cluster.run(client.service(Extra).twice(order)), 'a rejected call');
    expect(outcome).to.include({ runs: 1, code: 'UNAVAILABLE', maybeExecuted: true });
  });
});
