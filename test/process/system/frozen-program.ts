/** A hardened program. It prints how calls fail when they are shed, and when its own frozen errors end them. */
import { Cluster, clientStream, defineService, implement, RpcError, serverStream, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';

for (const type of [Error, RangeError, TypeError, Object]) Object.freeze(Object.freeze(type).prototype);

const ERRORS = {
  plain: Object.freeze(new Error('no')),
  coded: Object.freeze(new RpcError('NOT_FOUND', 'no')),
};
type Kind = keyof typeof ERRORS;

const Work = defineService('work', {
  fail: unary<Kind, never>(),
  hang: unary<null, never>(),
  single: unary<null, never>({ concurrency: 1 }),
  download: serverStream<Kind, number>(),
  upload: clientStream<number, number>(),
});

async function* failing(error: Error): AsyncGenerator<number> {
  yield 1;
  throw error;
}

async function sum(numbers: AsyncIterable<number>): Promise<number> {
  let total = 0;
  for await (const number of numbers) total += number;
  return total;
}

const never = (): Promise<never> => new Promise(() => undefined);
const codeOf = (call: Promise<unknown>): Promise<string> => call.then(String, (error) => error.code ?? error.message);

const service = implement(Work, {
  fail: (kind) => Promise.reject(ERRORS[kind]),
  hang: never,
  single: never,
  download: (kind) => failing(ERRORS[kind]),
  upload: sum,
});
const cluster = await Cluster.local({ workers: 1, services: [service], rpc: { queuedCallsMax: 1 } });
const client = await cluster.client();
const work = client.service(Work);

// An error that a call has failed with can be frozen and thrown again too.
const caught = Object.freeze(await work.fail('coded').catch((error: RpcError) => error));
console.log('caught', await codeOf(work.upload(failing(caught))));

for (const kind of ['plain', 'coded'] as const) {
  const error = ERRORS[kind];
  const intercepted = await cluster.client({ interceptors: [() => () => Promise.reject(error)] });
  const job = await jobs(client).service(Work).fail(kind, { attempts: 1 });
  const controller = new AbortController();
  const calls = [
    work.fail(kind),
    sum(work.download(kind)),
    job.result(),
    work.upload(failing(error)),
    intercepted.service(Work).hang(null),
    work.hang(null, { signal: controller.signal }),
    sum(work.download(kind, { signal: AbortSignal.abort(error) })),
  ];
  controller.abort(error);
  console.log(kind, ...(await Promise.all(calls.map(codeOf))));
}

console.log('shed', await Promise.race(Array.from({ length: 20 }, () => codeOf(work.single(null)))));
await cluster.close();
