import { inspect } from 'node:util';
import { expect } from 'chai';
import { type Logger, RpcError, silentLogger } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { ErrorJson } from '../../../src/http/browser/gateway-error.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { Cluster } from '../../../src/local-cluster.js';
import type { AuditEntry } from '../../../src/node/index.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { inProcesses, inThreads, requiredPermissions } from '../../../src/worker/index.js';
import { until } from '../cluster/support.js';
import {
  ACCIDENTS,
  DELIBERATE,
  Failing,
  Forked,
  type Form,
  INNER_SERVICES,
  Inner,
  PASSED_ON,
  run,
  SECRET,
  SHOWN,
  submit,
  Threaded,
} from './failing-handlers.js';
import { failure } from './support.js';

const Outer = defineService('outer', {
  run: unary<string, unknown>(),
  stream: serverStream<string, unknown>(),
  submit: serverStream<Form, unknown>(),
  deny: unary<void, void>(),
});

const REJECTING_INPUT = ['a rejection of the input', "a source's rejection"];
const NESTED = 'events, through three handlers';

describe('the errors of handlers at the gateway', () => {
  let cluster: Cluster;
  let client: ClusterClient;
  let logged: object[] = [];
  const record = (fields: object): void => void logged.push(fields);
  let audited: AuditEntry[] = [];
  const info = ({ audit }: { audit?: AuditEntry }): void => void (audit && audited.push(audit));
  const logger: Logger = { ...silentLogger, info, debug: record, warn: record, error: record };

  before(async () => {
    const module = new URL('./failing-handlers.js', import.meta.url);
    const outer = implement(Outer, {
      run: (name, context) => context.client.service(Failing).run(name),
      deny: () => Promise.reject(RpcError.of('FORBIDDEN', 'not yours')),
      async *stream(name, context) {
        yield await context.client.service(Outer).run(name);
      },
      async *submit(form, context) {
        yield await context.client.service(Threaded).submit(form);
      },
    });
    const pools = [inThreads(Threaded, module, { threads: 1 }), inProcesses(Forked, module, { processes: 1 })];
    const services = [...INNER_SERVICES, implement(Failing, { run, submit }), outer, ...pools];
    cluster = await Cluster.local({ workers: 0, services, logger });
    client = await cluster.client();
    await client.admin.setAccess('worker:w1', ['call:*', ...requiredPermissions(services)]);
    await cluster.addWorker();
    await until(() => client.workers().length === 1);
  });
  after(() => cluster.close());

  async function send(path: string, init: RequestInit, options: Partial<GatewayOptions> = {}): Promise<string> {
    const services = [Failing, Outer, Threaded, Forked];
    const gateway = createGateway(client, { services, jobs: ['failing.run'], logger, ...options });
    return await (await gateway(new Request(`http://localhost${path}`, init))).text();
  }

  function post(input: unknown, headers: object = {}): RequestInit {
    return { method: 'POST', body: JSON.stringify(input), headers: { 'content-type': 'application/json', ...headers } };
  }

  const call = (path: string) => async (name: string) => JSON.parse(await send(path, post(name)));
  const routes: Record<string, (name: string) => Promise<ErrorJson>> = {
    handler: call('/failing/run'),
    thread: call('/threaded/run'),
    process: call('/forked/run'),
    async [NESTED](name) {
      const events = await send('/outer/stream', post(name, { accept: 'text/event-stream' }));
      return JSON.parse(/^data: (.*)$/m.exec(events)?.[1] ?? events).error;
    },
    async job(name) {
      const { id, path } = JSON.parse(await send('/failing/run', post(name, { prefer: 'respond-async' })));
      await failure(jobs(client).service(Failing).run.get(id).result());
      return JSON.parse(await send(path, {})).error;
    },
  };

  for (const [name, [outcome]] of Object.entries(ACCIDENTS)) {
    it(`logs the error of ${name}, and shows only its code and reason`, async () => {
      for (const [route, errorOf] of Object.entries(routes)) {
        logged = [];
        const error = await errorOf(name);
        expect(JSON.stringify(error), route).not.to.include(SECRET);
        const expected = route === NESTED ? outcome.replace('HANDLER_FAILED', 'APPLICATION') : outcome;
        expect(`${error.code} ${error.flotilla?.reason}`, route).to.equal(expected);
        expect(inspect(logged), route).to.include(SECRET);
      }
    });
  }

  for (const name of Object.keys(DELIBERATE)) {
    it(`shows ${name} that a handler throws deliberately`, async () => {
      for (const [route, errorOf] of Object.entries(routes)) {
        const { code, message, flotilla } = await errorOf(name);
        // Only the innermost handler has got the input that it rejects.
        const isNestedInput = route === NESTED && REJECTING_INPUT.includes(name);
        if (isNestedInput) expect(code, route).to.equal('internal');
        else expect({ message, details: flotilla?.details }, route).to.deep.equal(SHOWN);
      }
    });
  }

  /** The errors of the main thread, both kinds of pool, and a stream with one more nested call. */
  async function errorsOfForm(use: string): Promise<ErrorJson[]> {
    const form = { use, email: 'ann' };
    const bodies = await Promise.all(
      ['failing', 'threaded', 'forked'].map((name) => send(`/${name}/submit`, post(form))),
    );
    const events = await send('/outer/submit', post(form, { accept: 'text/event-stream' }));
    return [...bodies.map((body) => JSON.parse(body)), JSON.parse(/^data: (.*)$/m.exec(events)![1]!).error];
  }

  for (const use of Object.keys(PASSED_ON)) {
    it(`reports the service's failure if a handler passes on the rejection of ${use}`, async () => {
      for (const error of await errorsOfForm(use)) {
        expect(error.code).to.equal('internal');
        expect(JSON.stringify(error)).to.include('failureId').and.not.include('Expected number');
      }
    });
  }

  it('shows why a nested input was rejected if the handler throws that as its own error', async () => {
    // The last route has one more handler, which does not.
    for (const { code, message, flotilla } of (await errorsOfForm('rethrown')).slice(0, -1)) {
      expect(`${code} ${message}`).to.match(/^invalid_argument .*Expected number/);
      expect(flotilla?.details).to.have.nested.property('issues[0].path', '');
    }
  });

  it('logs which nested method has rejected an input', async () => {
    logged = [];
    await errorsOfForm('a call');
    expect(logged.filter((fields) => Reflect.get(fields, 'nestedMethod') === 'inner.unary')).to.have.length(4);
  });

  it("gives a worker's denial the id of that worker's log entry, and audits no denial of the caller", async () => {
    logged = [];
    audited = [];
    const { flotilla } = await routes.handler!('a key of the store');
    expect(logged.map((fields) => Reflect.get(fields, 'failureId'))).to.deep.equal([
      flotilla?.failureId,
      flotilla?.failureId,
    ]);
    await failure(client.service(Outer).deny());
    expect(audited.map(({ what }) => what))
      .to.include('outer.deny')
      .and.not.include('failing.run');
  });

  it('hides the error of a call that authenticate makes', async () => {
    const authenticate = async (): Promise<string> => String(await client.service(Inner).unary(SECRET as never));
    expect(await send('/failing/run', post(''), { authenticate }))
      .to.include('HANDLER_FAILED')
      .and.not.include(SECRET);
  });

  it('gives a cluster client only a fixed sentence and the id of the log entry', async () => {
    for (const name of Object.keys(ACCIDENTS)) {
      for (const service of [Failing, Threaded]) {
        logged = [];
        const error = (await failure(client.service(service).run(name))) as RpcError;
        expect(error.message, name).to.match(/^the handler of \w+\.run failed/);
        expect(inspect(error), name).not.to.include(SECRET);
        expect(
          logged.map((fields) => Reflect.get(fields, 'failureId')),
          name,
        ).to.include(error.failureId ?? 'an id');
      }
    }
  });
});
