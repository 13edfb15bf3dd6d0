import { inspect } from 'node:util';
import { expect } from 'chai';
import { type Logger, RpcError, rejectedInputOf, silentLogger } from '../../../src/base/index.js';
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
  EXTENDED,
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
  rarelyNested: unary<string, unknown>(),
  ownClient: unary<string, unknown>(),
  deny: unary<void, void>(),
});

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
      rarelyNested: (input, context) =>
        input === 'valid'
          ? context.client.service(Outer).ownClient('')
          : input && context.client.service(Inner).unary(input as never),
      ownClient: (input) => input && client.service(Inner).unary(input as never),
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
    async 'events, through three handlers'(name) {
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
        expect(`${error.code} ${error.flotilla?.reason}`, route).to.equal(outcome);
        expect(inspect(logged), route).to.include(SECRET);
      }
    });
  }

  for (const name of Object.keys(DELIBERATE)) {
    it(`shows ${name} that a handler throws deliberately`, async () => {
      for (const [route, errorOf] of Object.entries(routes)) {
        const { message, flotilla } = await errorOf(name);
        expect({ message, details: flotilla?.details }, route).to.deep.equal(SHOWN);
      }
    });
  }

  /** The errors of the main thread, both kinds of pool, and a stream with one more nested call. */
  async function errorsOfForm(use: string, fields: object = {}): Promise<ErrorJson[]> {
    const form = { use, email: 'ann', ...fields };
    const bodies = await Promise.all(
      ['failing', 'threaded', 'forked'].map((name) => send(`/${name}/submit`, post(form))),
    );
    const events = await send('/outer/submit', post(form, { accept: 'text/event-stream' }));
    return [...bodies.map((body) => JSON.parse(body)), JSON.parse(/^data: (.*)$/m.exec(events)![1]!).error];
  }

  for (const use of Object.keys(PASSED_ON)) {
    it(`shows why the HTTP client's own input was rejected by ${use}`, async () => {
      for (const { message, flotilla } of await errorsOfForm(use)) {
        expect(message).to.include('Expected number');
        expect(flotilla?.details).to.have.nested.property('issues[0].path', '');
      }
    });
  }

  function expectHidden(errors: ErrorJson[]): void {
    for (const { message, flotilla } of errors) {
      expect([message, flotilla?.reason, flotilla?.details]).to.deep.equal([
        'the service could not complete the call',
        'INPUT_INVALID',
        undefined,
      ]);
    }
  }

  for (const use of Object.keys(EXTENDED)) {
    it(`hides why a form was rejected if the handler has added to ${use}`, async () => {
      expectHidden(await errorsOfForm(use));
    });
  }

  it("shows the beginning of a schema's long message", async () => {
    for (const { message } of await errorsOfForm('a call, which gets one field', { email: 'a'.repeat(2_000) }))
      expect(message).to.include('Expected number');
  });

  it('tells a cluster client why its own input was rejected, and nothing about any other', async () => {
    const errorOf = async (use: string) =>
      (await failure(client.service(Threaded).submit({ use, email: 'ann' }))) as RpcError;
    for (const use of Object.keys(PASSED_ON)) expect((await errorOf(use)).message, use).to.include('Expected number');
    for (const use of Object.keys(EXTENDED)) {
      const error = await errorOf(use);
      expect(error.message, use).to.equal(
        'a request by the handler of threaded.submit has failed; the log has the cause',
      );
      expect([error.details, rejectedInputOf(error)], use).to.deep.equal([undefined, undefined]);
      expect(
        logged.some((fields) => Reflect.get(fields, 'failureId') === error.failureId),
        use,
      ).to.equal(true);
    }
  });

  it('logs which nested method has rejected an input', async () => {
    logged = [];
    await errorsOfForm('a copy of the form');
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

  it('stops copying the requests of a method until it makes a nested call', async () => {
    const { rarelyNested, ownClient } = client.service(Outer);
    const repeat = async (method: typeof ownClient, calls: number): Promise<void> => {
      for (let done = 0; done < calls; done += 100) await Promise.all(Array.from({ length: 100 }, () => method('')));
    };
    const isShown = async (method: typeof ownClient) =>
      ((await failure(method('ann'))) as RpcError).message.includes('Expected number');

    await repeat(rarelyNested, 1_000);
    await rarelyNested('valid');
    await repeat(rarelyNested, 1_000);
    expect(await isShown(rarelyNested)).to.equal(true);

    await repeat(ownClient, 1_000);
    expect([await isShown(ownClient), await isShown(ownClient)]).to.deep.equal([false, true]);
  });

  it('compares no form above 64 KiB', async () => {
    expectHidden(await errorsOfForm('a call', { email: 'a'.repeat(65_536) }));
  });

  it('lets an HTTP client guess neither a missing value nor many values', async () => {
    const use = 'a call, which gets one field';
    expectHidden(await errorsOfForm(use, { email: null }));
    expectHidden(await errorsOfForm(use, { ...[...'abcdefghijklmno'] }));
  });

  it('shows the new message of a copy, but not the details that it has inherited', async () => {
    for (const [route, errorOf] of Object.entries(routes)) {
      const { message, flotilla } = await errorOf('reworded');
      expect([message, flotilla?.details], route).to.deep.equal([SHOWN.message, undefined]);
    }
    expect(inspect(await failure(client.service(Outer).run('reworded')), { depth: 5 })).not.to.include(SECRET);
  });

  it('sends a cluster client no digest with a reworded error', async () => {
    expect(rejectedInputOf((await failure(client.service(Failing).run('reworded'))) as RpcError)).to.equal(undefined);
  });

  it('hides the error of a call that authenticate makes', async () => {
    const authenticate = async (): Promise<string> => String(await client.service(Inner).unary(SECRET as never));
    expect(await send('/failing/run', post(''), { authenticate }))
      .to.include('INPUT_INVALID')
      .and.not.include(SECRET);
  });

  it("shows a cluster client the text of the cluster's errors, but not that of an exception", async () => {
    const errorOf = async (name: string): Promise<string> => String(await failure(client.service(Outer).run(name)));
    expect(await errorOf('a call without a worker')).to.include(SECRET);
    expect(await errorOf('an upload of a missing file')).to.equal('RpcError: the handler of failing.run failed');
  });
});
