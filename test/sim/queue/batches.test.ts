import { expect } from 'chai';
import * as v from 'valibot';
import { pause, RpcError } from '../../../src/base/index.js';
import {
  type BatchContext,
  batched,
  type CallContext,
  type ClusterCallOptions,
  defineService,
  implement,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { Pool } from './pool.js';

interface Shape {
  readonly workers?: number;
  readonly waitMs?: number;
  readonly concurrency?: number;
  readonly results?: (inputs: number[], context: BatchContext) => unknown;
}

/** Workers whose batches of up to 8 calls take 100 ms, and share their slots with the method `single`. */
async function start({ workers: count = 1, waitMs = 0, concurrency = 1, results }: Shape = {}) {
  const pool = await Pool.start('batches');
  const { cluster } = pool;
  const slots = { concurrency, slotGroup: 'threads' };
  const service = defineService('model', {
    double: { ...batched<number, number>({ sizeMax: 8, waitMs, input: v.pipe(v.number(), v.minValue(0)) }), ...slots },
    single: { ...unary<null, number>(), ...slots },
  });
  const batches: { worker: number; inputs: number[]; atMs: number; context: BatchContext }[] = [];
  const workers = Array.from({ length: count }, (_, worker) =>
    cluster.worker(`m${worker}`, [
      implement(service, {
        async double(inputs, context) {
          batches.push({ worker, inputs, atMs: pool.nowMs - startMs, context });
          await pause(cluster.clock, 100);
          return results === undefined ? inputs.map((input) => 2 * input) : (results(inputs, context) as number[]);
        },
        single: () => batches.length,
      }),
    ]),
  );
  await cluster.until(() => workers.every(({ registered }) => registered));
  const client = await pool.client();
  const startMs = pool.nowMs;
  const call = (input: number, options?: ClusterCallOptions, from = client) =>
    from
      .service(service)
      .double(input, options)
      .catch(({ reason, message }: RpcError) => `${reason}: ${message}`);
  const many = (length: number, options?: ClusterCallOptions) =>
    Promise.all(Array.from({ length }, (_, at) => call(at, options)));
  const sizes = () => batches.map(({ inputs }) => inputs.length);
  return { pool, cluster, service, workers, client, batches, call, many, sizes };
}

describe('a batched method', () => {
  it('starts a lone call immediately, and batches the calls of all clients that arrive meanwhile', async () => {
    const { pool, cluster, batches, call, sizes, workers } = await start();
    const calls = [call(0)];
    const other = await pool.client();
    for (let input = 1; input <= 6; input++) {
      calls.push(call(input, {}, input % 2 === 0 ? other : undefined));
      await cluster.clock.advance(2);
    }
    expect(await cluster.run(Promise.all(calls))).to.deep.equal([0, 2, 4, 6, 8, 10, 12]);
    expect(sizes()).to.deep.equal([1, 6]);
    expect(batches[0]!.atMs).to.be.below(5);
    const { samples } = workers[0]!.metrics().find(({ name }) => name === 'server_batch_calls')!;
    const labels = { method: 'model.double' };
    expect(samples.slice(-2)).to.deep.equal([
      { labels, value: 7, part: 'sum' },
      { labels, value: 2, part: 'count' },
    ]);
  });

  it('fills batches instead of scattering a burst, and keeps all slots busy under a backlog', async () => {
    const { pool, cluster, many, sizes } = await start({ workers: 3, concurrency: 2 });
    await cluster.run(many(16));
    expect(sizes()).to.deep.equal([8, 8]);
    const startMs = pool.nowMs;
    await cluster.run(many(144));
    expect(sizes()).to.deep.equal(new Array(20).fill(8));
    expect(pool.nowMs - startMs).to.be.within(300, 360);
  });

  it('sends a call to an idle worker rather than behind a running batch', async () => {
    const { cluster, call, batches } = await start({ workers: 2 });
    void call(1);
    await cluster.clock.advance(10);
    await cluster.run(call(2));
    expect(batches[1]!.atMs).to.be.below(20);
  });

  it('waits at one worker for waitMs, but not when it is full or a deadline is near', async () => {
    const { cluster, call, many, sizes, batches } = await start({ workers: 3, waitMs: 1_500 });
    for (let input = 0; input < 4; input++) {
      void call(input);
      await cluster.clock.advance(450);
    }
    expect(batches[0]!.atMs).to.be.within(1_500, 1_510);
    await cluster.run(many(8), 150);
    expect(await cluster.run(call(1, { timeoutMs: 300 }))).to.equal(2);
    expect(sizes()).to.deep.equal([4, 8, 1]);
  });

  it('keeps the headers and the error of each call apart', async () => {
    const { cluster, call, batches } = await start({
      results: (inputs, { calls }) =>
        inputs.map((input, at) => {
          calls[at]!.setHeader('echo', `${calls[at]!.headers.id} ${calls[at]!.fairnessKey}`);
          return (
            [0, new RpcError('NOT_FOUND', 'no 1'), undefined, Promise.resolve(3)][input] ?? Promise.reject('secret')
          );
        }),
    });
    const echoes: unknown[] = [];
    const calls = [-1, 0, 1, 2, 3].map((id) =>
      call(id, { headers: { id: `${id}` }, fairnessKey: `k${id}`, onHeaders: ({ echo }) => echoes.push(echo) }),
    );
    const [invalid, ...others] = await cluster.run(Promise.all(calls));
    expect(invalid).to.match(/^INPUT_INVALID/);
    expect(others).to.deep.equal([0, 'APPLICATION: no 1', 'HANDLER_FAILED: the handler of model.double failed', 3]);
    const context = batches[0]!.context as unknown as CallContext;
    expect(() => context.setHeader('a', 'b')).to.throw('context.calls[i]');
    for (const { headers, peer, values } of [context, { ...context }]) {
      expect([headers, peer, values]).to.deep.equal([undefined, undefined, undefined]);
    }
    expect(echoes).to.deep.equal(['0 k0', '1 k1', '2 k2', '3 k3']);
    expect(batches.map(({ inputs }) => inputs)).to.deep.equal([[0, 1, 2, 3]]);
  });

  it('drops a call that is cancelled before its batch, and aborts the batch with its last call', async () => {
    const { cluster, call, batches } = await start({ waitMs: 20 });
    const [early, late] = [new AbortController(), new AbortController()];
    void [call(0, { signal: early.signal }), call(1, { timeoutMs: 50 }), call(2, { signal: late.signal })];
    await cluster.clock.advance(10);
    early.abort();
    await cluster.clock.advance(60);
    const { inputs, context } = batches[0]!;
    expect(inputs).to.deep.equal([1, 2]);
    expect([...context.calls, context].map(({ signal }) => signal.aborted)).to.deep.equal([true, false, false]);
    expect(context.deadline).to.equal(context.calls[1]!.deadline);
    late.abort();
    await cluster.clock.advance(10);
    expect(context.signal.aborted).to.equal(true);
    expect(await cluster.run(call(4))).to.equal(8);
  });

  it('fails all calls for a result of the wrong length, which counts as one failure of the worker', async () => {
    const { cluster, many, batches } = await start({ workers: 2, results: (inputs) => inputs.slice(1) });
    expect([...new Set(await cluster.run(many(8)))]).to.deep.equal([
      'OUTPUT_INVALID: the handler of model.double must return an array of length 8, with one result per input, not an array of length 7',
    ]);
    await cluster.run(many(16));
    expect(batches.slice(1).map(({ worker }) => worker)).to.have.members([0, 1]);
  });

  it('gives the next batch to another tenant, and the next slot to another method, during a backlog', async () => {
    const { cluster, client, service, call, many, batches } = await start();
    void many(200, { fairnessKey: 'a' });
    await cluster.clock.advance(50);
    await cluster.run(call(999, { fairnessKey: 'b' }));
    expect(batches[1]!.inputs).to.include(999).and.have.length(8);
    expect(await cluster.run(client.service(service).single(null, { fairnessKey: 'b' }))).to.be.within(2, 3);
  });

  it('does not wait long for a paused client that has a reservation', async () => {
    const { pool, cluster, call, batches } = await start();
    const paused = await pool.client();
    void call(0);
    await cluster.clock.advance(10);
    const late = call(1, {}, paused);
    await cluster.clock.advance(50);
    cluster.process(paused).pause();
    expect(await cluster.run(call(2), 200)).to.equal(4);
    cluster.process(paused).resume();
    expect(await cluster.run(late)).to.equal(2);
    expect(batches.map(({ inputs }) => inputs)).to.deep.equal([[0], [2], [1]]);
  });

  it('loses no call while its workers are drained', async () => {
    const { cluster, many, workers, batches } = await start({ workers: 3 });
    const results = many(100);
    for (const worker of workers.slice(1)) expect(await cluster.run(worker.drain())).to.equal(true);
    expect(await cluster.run(results)).to.deep.equal(Array.from({ length: 100 }, (_, at) => 2 * at));
    expect(batches.flatMap(({ inputs }) => inputs)).to.have.length(100);
  });

  it('buffers one batch for callers that do not queue', async () => {
    const { cluster, workers, service, sizes } = await start();
    const { channel } = cluster
      .channels('direct')
      .acquire({ address: workers[0]!.address, role: 'worker', id: undefined });
    const calls = Array.from({ length: 17 }, (_, at) => serviceClient(service, channel).double(at));
    await cluster.clock.advance(20);
    expect(workers[0]!.stats()).to.nested.include({ inFlight: 16, 'server.refusedOverload': 1 });
    await cluster.run(Promise.allSettled(calls));
    expect(sizes().slice(0, 2)).to.deep.equal([8, 8]);
  });

  it('rejects invalid limits when it is defined', () => {
    const cases = [
      [batched(undefined as never), 'sizeMax of a.b must be an integer from 1 to 1024, not undefined'],
      [batched({ sizeMax: 1_025 }), 'sizeMax of a.b'],
      [batched({ sizeMax: 2, waitMs: -1 }), 'waitMs of a.b'],
      [unary({ batch: 8 } as never), 'must be declared with batched({ sizeMax })'],
      [unary({ concurrencyPerKey: 0 }), 'concurrencyPerKey of a.b must be a positive integer'],
    ] as const;
    for (const [b, message] of cases) expect(() => defineService('a', { b })).to.throw(message);
  });
});
