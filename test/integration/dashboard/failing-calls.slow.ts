import { once } from 'node:events';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import * as v from 'valibot';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import type { ClusterSnapshot } from '../../../src/dashboard/snapshot.js';
import { connectDirectors } from '../../../src/entries/admin.js';
import {
  batched,
  ClusterClient,
  clientStream,
  Director,
  defineService,
  implement,
  inProcesses,
  inThreads,
  type RpcCode,
  RpcError,
  serverStream,
  silentLogger,
  unary,
  Worker,
  withErrors,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';
import { testTls } from '../../support/certs.js';
import { problemsOf } from '../../support/diagnose.js';
import { Forked, fail, Threaded } from './failing-handlers.js';

const Shop = defineService('shop', {
  pay: unary<void, void>(),
  refund: unary<void, void>(),
  ship: unary<void, void>(),
  resend: unary<void, void>({ idempotent: true }),
  list: serverStream<void, number>(),
  upload: clientStream<number, void>(),
  score: batched<number, number>({ sizeMax: 4 }),
  // On a busy machine, a call may wait for the event loop. Its timeout would then cause the next ones to be shed.
  hang: unary<void, void>({ loadShedding: false }),
  reject: unary<RpcCode, void>({ input: v.string() as v.GenericSchema<RpcCode> }),
  declared: withErrors(unary<void, void>(), { UNAVAILABLE: v.object({}) }),
  follow: serverStream<void, number>(),
  askWrongly: unary<void, void>(),
  askDenied: unary<void, void>(),
});
const Cart = defineActor('cart', { add: unary<void, void>() });
const Door = defineActor('door', { hold: unary<void, void>(), knock: unary<void, void>() });
const Index = definePartitioned('index', { find: unary<void, void>() }, { count: 1 });
const HANDLERS = new URL('./failing-handlers.js', import.meta.url);

const shop = implement(Shop, {
  pay: () => fail('shop.pay'),
  refund: () => fail('shop.refund'),
  ship: async () => fail('shop.ship'),
  resend: () => fail('shop.resend'),
  async *list() {
    yield 1;
    fail('shop.list');
  },
  upload: () => fail('shop.upload'),
  score: () => fail('shop.score'),
  hang: (_input, { signal }) => new Promise((resolve) => signal.addEventListener('abort', () => resolve())),
  reject: (code) => Promise.reject(new RpcError(code, 'your mistake')),
  declared: () => Promise.reject(new RpcError('UNAVAILABLE', 'closed today', { details: {} })),
  askWrongly: (_input, { client }) => client.service(Shop).reject(1 as never),
  askDenied: (_input, { client }) => client.service(Shop).reject('PERMISSION_DENIED'),
  async *follow() {
    for (;;) yield 1;
  },
});

describe('failing calls in a cluster', () => {
  let director: Director;
  let worker: Worker;
  let client: ClusterClient;
  let address: string;
  const released = Promise.withResolvers<void>();

  before(async () => {
    const tlsOf = async (role: 'director' | 'worker' | 'client', id: string) => (await testTls({ role, id })).files;
    const common = { listen: '127.0.0.1:0', logger: silentLogger };
    director = await Director.start({ ...common, id: 'd1', tls: await tlsOf('director', 'd1'), http: '0.0.0.0:0' });
    address = `127.0.0.1:${director.address.port}`;
    const operator = await connectDirectors({ directors: [address], tls: await tlsOf('client', 'operator') });
    await operator.admin(address).setAccess('worker:*', ['read:*', 'write:*', 'watch:*', 'call:shop.reject']);
    await operator.close();
    const services = [
      shop,
      inThreads(Threaded, HANDLERS, { threads: 1 }),
      inProcesses(Forked, HANDLERS, { processes: 1 }),
      implementActor(Cart, { state: () => 0, handlers: { add: () => fail('cart.add') } }),
      implementActor(Door, { state: () => 0, handlers: { hold: () => released.promise, knock: () => undefined } }),
      implementPartitioned(Index, { open: () => 0, handlers: { find: () => fail('index.find') } }),
    ];
    worker = await Worker.start({ ...common, join: address, tls: await tlsOf('worker', 'w1'), services });
    client = await ClusterClient.connect({ directors: address, tls: await tlsOf('client', 'a'), logger: silentLogger });
  });

  after(async () => {
    await client?.close();
    await worker?.close();
    await director?.close();
  });

  /** Returns the message of the last error. */
  async function failThrice(call: () => Promise<unknown>): Promise<string> {
    let message = '';
    for (let count = 0; count < 3; count++) {
      message = await call().then(
        () => expect.fail('the call has succeeded'),
        (error: Error) => error.message,
      );
    }
    return message;
  }

  /** What `flotilla status` finds with the certificate of a client. */
  async function diagnosisOf(method: string, id = 'operator') {
    const tls = (await testTls({ role: 'client', id })).files;
    const directors = await connectDirectors({ directors: [address], tls });
    try {
      const reports = await directors.reports(await directors.members({}), {});
      expect(reports).to.have.length(2);
      const problems = problemsOf({ answering: [], silent: [] }, [], Date.now(), reports);
      return { reports, calls: problems.find(({ calls }) => calls?.method === method)?.calls };
    } finally {
      await directors.close();
    }
  }

  const KINDS: Readonly<Record<string, () => Promise<unknown>>> = {
    'shop.pay': () => client.service(Shop).pay(),
    'shop.list': () => Array.fromAsync(client.service(Shop).list()),
    'shop.upload': () => client.service(Shop).upload([1]),
    'shop.score': () => client.service(Shop).score(1),
    'threaded.run': () => client.service(Threaded).run(),
    'forked.run': () => client.service(Forked).run(),
    'cart.add': () => Cart.at(client, 'ada').add(),
    'index.find': () => Index.at(client, { partition: 0 }).find(),
    'shop.ship': async () => await (await jobs(client).service(Shop).ship(undefined, { attempts: 1 })).result(),
  };

  for (const [method, call] of Object.entries(KINDS)) {
    it(`reports the exception of ${method} with its cause, but without credentials`, async () => {
      await failThrice(call);
      const { calls } = await diagnosisOf(method);
      expect(calls).to.deep.include({ workers: ['w1'], total: 3, codes: [{ code: 'INTERNAL', count: 3 }] });
      expect(calls?.latest.message).to.equal(`${method} has no database: postgres://***@db is down`);
      expect(calls?.latest.failureId).to.match(/^[0-9a-f]{16}$/);
    });
  }

  for (const [name, cause] of [
    ['askWrongly', 'does not match its schema'],
    ['askDenied', 'your mistake'],
  ] as const) {
    it(`reports shop.${name}, which passes on the rejection of its own request`, async () => {
      await failThrice(() => client.service(Shop)[name]());
      const { calls } = await diagnosisOf(`shop.${name}`);
      expect(calls).to.deep.include({ total: 3, codes: [{ code: 'INTERNAL', count: 3 }] });
      expect(calls?.latest.message).to.include(cause);
      expect((await diagnosisOf('shop.reject')).calls).to.equal(undefined);
    });
  }

  it('does not report one job whose attempts all fail', async () => {
    const job = await jobs(client).service(Shop).resend(undefined, { attempts: 3 });
    await job.result().catch(() => undefined);
    expect(await job.status()).to.include({ state: 'failed', failedAttempts: 3 });
    expect((await diagnosisOf('shop.resend')).calls).to.equal(undefined);
  });

  it('reports timeouts', async () => {
    while ((await diagnosisOf('shop.hang')).calls === undefined) {
      await failThrice(() => client.service(Shop).hang(undefined, { timeoutMs: 200 }));
    }
    expect((await diagnosisOf('shop.hang')).calls?.codes[0]?.code).to.equal('DEADLINE_EXCEEDED');
  });

  it('reports calls that the worker rejects because they have waited too long', async () => {
    const door = Door.at(client, 'front');
    await door.knock();
    const held = door.hold();
    while ((await diagnosisOf('door.knock')).calls === undefined) {
      await failThrice(() => door.knock(undefined, { queueTimeoutMs: 200 }));
    }
    released.resolve();
    await held;
    const { calls } = await diagnosisOf('door.knock');
    expect(calls?.latest.code).to.equal('RESOURCE_EXHAUSTED');
    expect(calls?.latest.message).to.include('could not start within 200 ms');
  });

  it('does not count mistakes of callers, declared errors, or streams whose reader leaves', async () => {
    const mistakes = ['INVALID_ARGUMENT', 'NOT_FOUND', 'PERMISSION_DENIED', 'CANCELLED', 'ABORTED', 7];
    for (const code of mistakes) await failThrice(() => client.service(Shop).reject(code as RpcCode));
    await failThrice(() => client.service(Shop).declared());
    for (let count = 0; count < 3; count++) for await (const _ of client.service(Shop).follow()) break;
    const { reports } = await diagnosisOf('');
    const recent = reports.flatMap(({ activity }) => activity.recentCalls ?? []);
    for (const method of ['shop.reject', 'shop.declared', 'shop.follow']) {
      expect(recent.find((each) => each.method === method)).to.have.keys('method', 'calls', 'servedAtMs');
    }
  });

  it('gives another tenant the method, the workers and the codes, but no text', async () => {
    expect(await failThrice(() => client.service(Shop).refund())).to.not.include('database');
    const { reports, calls } = await diagnosisOf('shop.refund', 'b');
    expect(calls).to.deep.include({ workers: ['w1'], codes: [{ code: 'INTERNAL', count: 3 }] });
    expect(JSON.stringify(reports)).to.not.include('database');
    const [ofTenant, ofOperator] = [await snapshotFor('b'), await snapshotFor('operator')];
    const callsIn = ({ verdict }: ClusterSnapshot) => verdict.problems.flatMap((problem) => problem.calls ?? []);
    expect(callsIn(ofTenant).map(({ codes }) => codes[0]?.code)).to.include('INTERNAL');
    expect(JSON.stringify(ofTenant)).to.not.include('database');
    expect(JSON.stringify(callsIn(ofOperator))).to.include('has no database');
  });

  it("omits the filter of a tenant's job from the director's /status", async () => {
    await jobs(client).service(Shop).ship(undefined, { filter: 'tenant=acme' });
    const json = await firstWith('"missing":"tags"', 'status', 'b');
    expect(director.status().jobObstacles?.unserved[0]?.filter).to.equal('tenant=acme');
    expect(JSON.parse(json).jobObstacles.unserved[0]).to.include({ method: 'shop.ship', filter: '' });
  });

  /** The first snapshot in which calls fail. */
  async function snapshotFor(id: string): Promise<ClusterSnapshot> {
    return JSON.parse(await firstWith('"latest":', 'dashboard/live', id));
  }

  /** Polls the director's HTTP endpoint with the certificate of a client, until the response contains a text. */
  async function firstWith(part: string, path: string, id: string): Promise<string> {
    const { ca, cert, key } = (await testTls({ role: 'client', id })).pem;
    for (;;) {
      const [response] = await once(
        request(director.dashboardUrl + path, { ca, cert, key } as object).end(),
        'response',
      );
      const json = await text(response);
      if (json.includes(part)) return json;
    }
  }
});
