import { PassThrough } from 'node:stream';
import { expect } from 'chai';
import {
  type CallContext,
  Cluster,
  type ClusterClient,
  inProcesses,
  inThreads,
  type ServerInterceptor,
  silentLogger,
} from '../../../src/index.js';
import { Live, live } from './session-handlers.js';
import { until } from './support.js';

const MODULE = new URL('./session-handlers.js', import.meta.url);
const LONG = { timeoutMs: 120_000 };

/** Waits for the first reply, and returns a function that reads the others. */
async function opened(replies: AsyncIterable<string>): Promise<() => Promise<string>> {
  const iterator = replies[Symbol.asyncIterator]();
  await iterator.next();
  return async () => {
    const rest: string[] = [];
    for await (const reply of { [Symbol.asyncIterator]: () => iterator }) rest.push(reply);
    return rest.join();
  };
}

function openSession(client: ClusterClient, headers = {}): ReturnType<typeof opened> {
  const input = new PassThrough({ objectMode: true });
  input.write('hello');
  return opened(client.service(Live).session(input, { headers }));
}

describe('context.drainSignal on real connections', () => {
  for (const [kind, protocol, pool] of [
    ['threads', 'quic', () => inThreads(Live, MODULE, { threads: 3 })],
    ['processes', 'tcp', () => inProcesses(Live, MODULE, { processes: 3 })],
  ] as const) {
    it(`ends a quiet session, a batch and a synchronous loop in ${kind}, over ${protocol}`, async () => {
      await using cluster = await Cluster.local({
        workers: 1,
        services: [pool()],
        logger: silentLogger,
        transport: { protocol },
      });
      const [client, worker] = [await cluster.client(), cluster.workers[0]!];
      const session = await openSession(client);
      const batch = client.service(Live).batch(undefined, LONG);
      const loop = await opened(client.service(Live).compute());
      await until(() => worker.stats().inFlight >= 3);
      const results = await Promise.all([session(), batch, loop(), worker.drain(LONG)]);
      expect(results).to.deep.equal(['DRAINING', true, 'stopped', true]);
    });
  }

  it('reaches a handler through the copies that interceptors make of its context', async () => {
    const copies: ((context: CallContext) => CallContext)[] = [
      (context) => ({ ...context }),
      (context) => Object.create(context),
      (context) => new Proxy(context, {}),
      (context) => Object.assign(context, { drainSignal: AbortSignal.any([context.drainSignal!]) }),
    ];
    const copying: ServerInterceptor = (next) => (input, context) =>
      next(input, copies[Number(context.headers.copy)]!(context));
    await using cluster = await Cluster.local({ workers: 0, services: [live], logger: silentLogger });
    const worker = await cluster.addWorker({ interceptors: [copying, copying] });
    const client = await cluster.client();
    const sessions = await Promise.all(copies.map((_, index) => openSession(client, { copy: String(index) })));
    const results = await Promise.all([worker.drain(LONG), ...sessions.map((rest) => rest())]);
    expect(results).to.deep.equal([true, ...copies.map(() => 'DRAINING')]);
  });
});
