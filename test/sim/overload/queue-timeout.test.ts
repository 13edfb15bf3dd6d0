import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { pause, RpcError } from '../../../src/base/index.js';
import { createGateway } from '../../../src/http/index.js';
import { jobs } from '../../../src/jobs/index.js';
import {
  batched,
  bidiStream,
  type ClusterCallOptions,
  clientStream,
  defineService,
  implement,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { LoadedCluster } from './loaded-cluster.js';

const LIMIT_MS = 500;
const LONG_MS = 10_000;
const TIMED_OUT = { reason: 'OVERLOADED', maybeExecuted: false, details: { limit: 'queueTimeout' } };

/** Each input is the duration of its handler. */
function define(limit: { queueTimeoutMs?: number }) {
  const single = { concurrency: 1, ...limit };
  const Studio = defineService('studio', {
    render: unary<number, void>({ idempotent: true, ...single }),
    batch: batched<number, null>({ sizeMax: 2, waitMs: 2 * LIMIT_MS, ...limit }),
    download: serverStream<number, null>({ resume: (ms) => ms, ...single }),
    upload: clientStream<number, void>(single),
    chat: bidiStream<number, null>(single),
    free: unary<number, void>({ idempotent: true, ...limit }),
    outer: unary<ClusterCallOptions, void>(limit),
  });
  return { Studio, Desk: defineActor('desk', { use: unary<number, void>(limit) }) };
}

const LIMITED = define({ queueTimeoutMs: LIMIT_MS });
const PLAIN = define({});

async function studio(ofWorker = LIMITED, ofClient = ofWorker) {
  const loaded = await LoadedCluster.start('queue timeout', 0, {}, { windowBytes: 100_000 });
  const { cluster } = loaded;
  const started: number[] = [];
  function work(ms: number): Promise<void> {
    started.push(ms);
    return pause(cluster.clock, ms);
  }
  const service = implement(ofWorker.Studio, {
    render: work,
    free: work,
    batch: (inputs) => inputs.map((ms) => work(ms).then(() => null)),
    async *download(ms) {
      yield null;
      await work(ms);
    },
    async upload(inputs) {
      for await (const ms of inputs) await work(ms);
    },
    async *chat(inputs) {
      for await (const ms of inputs) await work(ms);
      yield null;
    },
    outer: (options, { client, headers }) => client.service(ofWorker.Studio).render(1, { headers, ...options }),
  });
  const desks = implementActor(ofWorker.Desk, { state: () => 0, handlers: { use: (_desk, ms) => work(ms) } });
  const addWorker = (id: string) => cluster.worker(id, [service, desks]);
  const worker = addWorker('w1');
  await cluster.clock.advance(1_000);
  const client = await loaded.client();
  const api = client.service(ofClient.Studio);
  const calls = {
    unary: api.render,
    batched: api.batch,
    actor: ofClient.Desk.at(client, 'a').use,
    serverStream: (ms, options) => readAll(api.download(ms, options)),
    clientStream: (ms, options) => api.upload([ms], options),
    bidiStream: (ms, options) => readAll(api.chat([ms], options)),
  } satisfies Record<string, (ms: number, options?: ClusterCallOptions) => Promise<unknown>>;

  async function occupy(call: (ms: number) => Promise<unknown>) {
    const ended = call(LONG_MS);
    await cluster.until(() => started.length > 0);
    return { ended };
  }

  async function expectTimeout(call: Promise<unknown>, awaited: string, limitMs = LIMIT_MS): Promise<void> {
    const sinceMs = loaded.nowMs;
    const failure = call.then(
      () => expect.fail('the call has succeeded'),
      (error: RpcError) => ({ error, tookMs: loaded.nowMs - sinceMs }),
    );
    const { error, tookMs } = await cluster.run(failure);
    expect(error).to.deep.include(TIMED_OUT);
    expect(error.message).to.include(`${limitMs} ms (queueTimeoutMs)`).and.include(awaited);
    expect(tookMs).to.be.closeTo(limitMs, 20);
  }

  function direct() {
    const { channel } = cluster
      .channels()
      .acquire({ address: cluster.endpoint(worker).address, role: 'worker', id: worker.id });
    return serviceClient(ofClient.Studio, channel);
  }
  return { cluster, worker, client, api, calls, started, addWorker, occupy, expectTimeout, direct };
}

async function readAll(messages: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of messages);
}

describe('the option queueTimeoutMs', () => {
  const SOURCES = {
    'the call': [PLAIN, PLAIN, { queueTimeoutMs: LIMIT_MS }],
    "the caller's definition": [PLAIN, LIMITED, {}],
    "the worker's definition": [LIMITED, PLAIN, { timeoutMs: 0 }],
  } as const;
  for (const [source, [ofWorker, ofClient, options]] of Object.entries(SOURCES)) {
    it(`of ${source} ends the wait of each kind of call behind a long handler, but not that handler`, async () => {
      const { cluster, calls, started, occupy, expectTimeout } = await studio(ofWorker, ofClient);
      for (const [kind, call] of Object.entries(calls)) {
        const { ended } = await occupy((ms) => call(ms, options));
        await expectTimeout(call(1, options), kind === 'actor' ? 'its actor' : 'a free slot');
        await cluster.run(ended);
        await cluster.clock.advance(100);
        expect(started.splice(0), kind).to.deep.equal([LONG_MS]);
      }
    });
  }

  it("of a call overrides the method's, also with 0", async () => {
    const { cluster, worker, calls, started, occupy, expectTimeout } = await studio();
    await occupy(calls.actor);
    await expectTimeout(calls.actor(1, { queueTimeoutMs: 2_000 }), 'its actor', 2_000);
    await cluster.run(calls.actor(2, { queueTimeoutMs: 0 }));
    expect(started).to.deep.equal([LONG_MS, 2]);
    expect(worker.stats().server).to.include({ callsShed: 1, callsCancelled: 0 });
  });

  it('holds for a call by name, and at the gateway', async () => {
    const { cluster, client, api, occupy, expectTimeout } = await studio();
    await occupy(api.render);
    await expectTimeout(client.callWorker('studio.render', 1), 'a free slot');
    const gateway = createGateway(client, { services: [PLAIN.Studio] });
    const request = { method: 'POST', body: '1', headers: { 'content-type': 'application/json' } };
    const { status, headers } = await cluster.run(gateway(new Request('http://localhost/studio/render', request)));
    expect([status, headers.get('retry-after')]).to.deep.equal([503, '1']);
  });

  it('ends the wait for a worker', async () => {
    const { api, expectTimeout } = await studio();
    await expectTimeout(api.free(1, { filter: 'name=none', waitForReady: true }), 'a worker that serves');
  });

  it('ends the waits of a plain channel for a connection and a batch, without a retry', async () => {
    const { cluster, worker, occupy, expectTimeout, direct } = await studio();
    const api = direct();
    cluster.pause(worker);
    await expectTimeout(api.free(1), 'no connection');
    await expectTimeout(api.upload([1]), 'no connection');
    cluster.resume(worker);
    await occupy(api.batch);
    await expectTimeout(api.batch(1), 'a batch');
  });

  it('starts no call that has waited in buffers for a blocked worker, and withdraws the unsent ones', async () => {
    const { cluster, worker, started, direct } = await studio();
    const api = direct();
    await cluster.run(api.free(0));
    cluster.pause(worker);
    const errors: RpcError[] = [];
    const headers = { padding: 'x'.repeat(4_000) };
    for (let count = 0; count < 200; count++) api.free(1, { headers }).catch((error) => errors.push(error));
    await cluster.clock.advance(LIMIT_MS + 100);
    expect(errors[0]?.message).to.include('waiting to be sent');
    cluster.resume(worker);
    await cluster.until(() => errors.length === 200);
    expect(errors.at(-1)?.message).to.include('the worker to read its request');
    for (const error of errors) expect(error).to.deep.include(TIMED_OUT);
    expect(started).to.deep.equal([0]);
  });

  for (const kind of ['unary', 'serverStream'] as const) {
    it(`lets a ${kind} call that has started wait for the replacement of its worker`, async () => {
      const { cluster, worker, calls, started, occupy, addWorker } = await studio();
      const { ended } = await occupy((ms) => calls[kind](ms, { timeoutMs: 0 }));
      await cluster.clock.advance(100);
      await cluster.run(worker.close());
      await cluster.clock.advance(4 * LIMIT_MS);
      addWorker('w2');
      await cluster.run(ended);
      expect(started).to.deep.equal([LONG_MS, LONG_MS]);
    });
  }

  it('allows a hedge after the limit', async () => {
    const { cluster, api, started, addWorker } = await studio();
    addWorker('w2');
    await cluster.run(api.free(LONG_MS, { hedgeAfterMs: 4 * LIMIT_MS }));
    expect(started).to.deep.equal([LONG_MS, LONG_MS]);
  });

  it('is not inherited by a nested call, which can have its own', async () => {
    const { cluster, api, started, occupy } = await studio(PLAIN);
    await cluster.run(cluster.client('operator').admin.setAccess('worker:*', ['*']));
    await occupy(api.render);
    const error = await cluster.run(api.outer({ queueTimeoutMs: LIMIT_MS }).catch(RpcError.from));
    expect(error).to.deep.include({ ...TIMED_OUT, maybeExecuted: true });
    await cluster.run(api.outer({}, { queueTimeoutMs: LIMIT_MS }));
    expect(started).to.deep.equal([LONG_MS, 1]);
  });

  it('does not apply to a job', async () => {
    const { cluster, client, calls, started, occupy } = await studio();
    await occupy(calls.actor);
    const job = await cluster.run(jobs(client).service(LIMITED.Desk).use({ key: 'a', input: 1 }));
    await cluster.run(job.result());
    expect(started).to.deep.equal([LONG_MS, 1]);
    expect((await cluster.run(job.status()))?.attempts).to.have.length(1);
  });

  it('rejects invalid values', async () => {
    const { cluster, api } = await studio(PLAIN);
    const errorOf = (options: ClusterCallOptions) => cluster.run(api.free(1, options).catch(String));
    for (const queueTimeoutMs of [-1, Number.NaN, 'soon' as never]) {
      expect(() => define({ queueTimeoutMs })).to.throw('queueTimeoutMs of studio.render must be a number');
      expect(await errorOf({ queueTimeoutMs })).to.include('queueTimeoutMs must be');
    }
    expect(await errorOf({ headers: { 'flotilla-queue-budget': 'x' } })).to.include('is reserved');
  });
});
