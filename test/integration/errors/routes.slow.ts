import { AsyncLocalStorage } from 'node:async_hooks';
import { expect } from 'chai';
import { createClient, type GatewayError } from '../../../src/entries/browser.js';
import type { ErrorJson } from '../../../src/http/browser/gateway-error.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import {
  Cluster,
  type ClusterClient,
  isDeclaredError,
  RpcError,
  type ServerInterceptor,
  silentLogger,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { requiredPermissions } from '../../../src/worker/index.js';
import { errorOf, until } from '../cluster/support.js';
import { all, failure } from '../http/support.js';
import { DETAILS, Front, front, Ledger, ROUTES, Shop, shopServices } from './shop.js';

const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const requestIds = new AsyncLocalStorage<string | undefined>();

const interceptors: ServerInterceptor[] = [
  (next) => (input, context) => requestIds.run('outer', next, input, Object.create(context)),
  (next) => async (input, context) => requestIds.run(await context.headers['request-id'], next, input, context),
  (next) => (input, context) => {
    if (context.headers.guard === 'throws') throw new Error('the guard failed');
    if (context.headers.guard !== 'handles') return next(input, context);
    try {
      return next(input, context);
    } catch {
      throw new RpcError('ABORTED', 'handled');
    }
  },
];

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`failures over ${protocol}`, () => {
    let cluster: Cluster;
    let client: ClusterClient;
    let entries: Record<string, unknown>[] = [];
    const record = (fields: object, message: string) =>
      void entries.push({ ...fields, message, requestId: requestIds.getStore() });
    const logger = { ...silentLogger, warn: record, error: record };
    const logged = (wanted = 'handler failed') => entries.filter(({ message }) => message === wanted);

    const gatewayOf = (options: Partial<GatewayOptions> = {}) =>
      createGateway(client, { services: [Shop, Front], jobs: ['shop.run'], logger, ...options });
    const browser = (options?: Partial<GatewayOptions>) =>
      createClient({ url: 'http://localhost', fetch: (url, init) => gatewayOf(options)(new Request(url, init)) });

    before(async () => {
      const rpc = { propagateHeaders: ['request-id', 'traceparent'] };
      cluster = await Cluster.local({ workers: 0, services: [], transport: { protocol }, rpc, logger });
      client = await cluster.client();
      await client.admin.setAccess('worker:*', ['call:*', ...requiredPermissions(shopServices())]);
      await cluster.addWorker({ services: shopServices(), interceptors });
      await cluster.addWorker({ services: [front] });
      await until(() => client.workers().length === 2);
    });
    beforeEach(() => {
      entries = [];
    });
    after(() => cluster.close());

    for (const [name, route] of Object.entries(ROUTES)) {
      it(`logs the exception of ${name} once, in the call's async context, under the id that the caller gets`, async () => {
        const headers = { 'request-id': name, traceparent: `00-${TRACE_ID}-00f067aa0ba902b7-01` };
        const error = await errorOf(route(client, 'exception', { headers }));
        expect(error.failureId).to.match(/^[0-9a-f]{16}$/);
        expect(error.failedNode).to.equal('w1');
        expect(isDeclaredError(Shop.methods.run, error)).to.equal(false);
        expect(logged()).to.have.length(1);
        expect(logged()[0]).to.include({ failureId: error.failureId, requestId: name, traceId: TRACE_ID });
        expect(String(logged()[0]!.err)).to.include('hunter2');
      });

      it(`recognises the declared error of ${name}, which is not logged`, async () => {
        const error = await errorOf(route(client, 'declared'));
        expect(isDeclaredError(Shop.methods.run, error) && error.details).to.deep.equal(DETAILS);
        expect(error).to.not.have.property('failureId');
        expect(logged()).to.deep.equal([]);
      });
    }

    it('keeps concurrent calls apart that fail with the same exception', async () => {
      const ids = ['a', 'b', 'c', 'd', 'e', 'f'];
      const call = (id: string) => errorOf(client.service(Shop).batch('exception', { headers: { 'request-id': id } }));
      const errors = await Promise.all(ids.map(call));
      const found = errors.map((error) => logged().find(({ failureId }) => failureId === error.failureId)?.requestId);
      expect(found).to.deep.equal(ids);
    });

    it("logs an interceptor's exception in the context of those around it, without an invalid trace id", async () => {
      const headers = { 'request-id': 'r', guard: 'throws', traceparent: '00-\u001b[2J-00-01' };
      const { failureId } = await errorOf(client.service(Shop).run('declared', { headers }));
      expect(logged()[0]).to.include({ failureId, requestId: 'r' }).and.to.not.have.property('traceId');
    });

    it('does not log an exception that an interceptor handles', async () => {
      const error = await errorOf(client.service(Shop).run('exception', { headers: { guard: 'handles' } }));
      expect([error.code, error.failureId, logged()]).to.deep.equal(['ABORTED', undefined, []]);
    });

    it("gives the exceptions of an actor's store an id", async () => {
      for (const key of ['load', 'save']) {
        const error = await errorOf(Ledger.at(client, key).save());
        expect(error.failedNode, key).to.equal('w1');
        expect(String(entries.find(({ failureId }) => failureId === error.failureId)?.err)).to.include('hunter2');
      }
    });

    it('records the id of each attempt of a job', async () => {
      const job = await jobs(client).service(Shop).later('exception', { attempts: 2, backoffMs: 1 });
      await errorOf(job.result());
      const { error, attempts } = (await job.status())!;
      const ids = logged().map(({ failureId }) => failureId);
      expect(new Set(ids).size).to.equal(2);
      expect(attempts?.map((attempt) => attempt.error?.failureId)).to.deep.equal(ids);
      expect(logged('an attempt of a job failed').at(-1)).to.include({ job: job.id, failureId: ids[1] });
      expect(error).to.include({ failureId: ids[1], failedNode: 'w1' });
    });

    it("recognises a declared error in a job's status, and in a browser", async () => {
      const job = await jobs(client).service(Shop).run('declared');
      await errorOf(job.result());
      for (const error of [(await job.status())?.error, await failure(browser().service(Front).run('declared'))]) {
        expect(isDeclaredError(Shop.methods.run, error) && error.details).to.deep.equal(DETAILS);
      }
    });

    it("gives a browser the id, and only the gateway's log the worker", async () => {
      const [shop, nested] = [browser().service(Shop), browser().service(Front)];
      for (const call of [
        () => shop.run('exception'),
        () => all(shop.download('exception')),
        () => nested.run('exception'),
      ]) {
        const error = (await failure(call())) as GatewayError;
        expect(logged().at(-1)).to.include({ failureId: error.failureId });
        expect(logged('a gateway call failed').at(-1)).to.include({ failureId: error.failureId, failedNode: 'w1' });
        expect(JSON.stringify([error, error.message])).to.not.match(/w1|hunter2/);
      }
    });

    it('gives an HTTP client the id of a failed job', async () => {
      const gateway = gatewayOf();
      const headers = { 'content-type': 'application/json', prefer: 'respond-async' };
      const url = 'http://localhost/shop/run';
      const accepted = await gateway(new Request(url, { method: 'POST', headers, body: '"exception"' }));
      let error: ErrorJson | undefined;
      await until(async () => {
        const status = await gateway(new Request(new URL(accepted.headers.get('location')!, url)));
        ({ error } = (await status.json()) as { error?: ErrorJson });
        return error !== undefined;
      });
      expect(logged().map(({ failureId }) => failureId)).to.include(error?.flotilla?.failureId);
      expect(JSON.stringify(error)).to.not.match(/w1|hunter2/);
    });

    it("does not show a browser the application's own field with the name of the id", async () => {
      const err = Object.assign(new RpcError('UNAUTHENTICATED', 'sign in'), { failureId: 'row 7 of logins' });
      const shop = browser({ authenticate: () => Promise.reject(err) }).service(Shop);
      expect(await failure(shop.run('declared')))
        .to.include({ message: 'sign in' })
        .and.to.not.have.property('failureId');
    });

    it('gives a failure of the gateway itself an id', async () => {
      const err = new Error('the session store is down');
      const shop = browser({ authenticate: () => Promise.reject(err) }).service(Shop);
      const { failureId } = (await failure(shop.run('declared'))) as GatewayError;
      expect(logged('a gateway call failed')[0]).to.nested.include({ failureId, 'err.message': err.message });
    });
  });
}
