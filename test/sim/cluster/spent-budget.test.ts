import { expect } from 'chai';
import { pause, RpcError } from '../../../src/base/index.js';
import { loadJobBroker } from '../../../src/director/jobs.js';
import {
  batched,
  bidiStream,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { loadJobRunner } from '../../../src/worker/jobs.js';
import { readAll } from '../../support/nested-failures.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Work = defineService('work', {
  late: unary<number, void>(),
  lateBatch: batched<number, void>({ sizeMax: 1 }),
  unary: unary<void, null>(),
  queued: unary<void, null>({ concurrency: 1 }),
  download: serverStream<void, null>(),
  resumable: serverStream<void, null>({ resume: () => undefined }),
  upload: clientStream<null, null>(),
  buffered: clientStream<null, null>({ bufferBytesMax: 1_000 }),
  chat: bidiStream<null, null>(),
});

const OPERATIONS: Record<string, (client: ClusterClient, options: { timeoutMs: number }) => Promise<unknown>> = {
  'a unary call': (client, options) => client.service(Work).unary(undefined, options),
  'a queued call': (client, options) => client.service(Work).queued(undefined, options),
  'a write': (client, options) => client.metadata.put('key', 'value', options),
  'a call by name': (client, options) => client.callWorker('work.unary', null, undefined, options),
  async 'a call of all workers'(client, options) {
    const [result] = await client.callAllWorkers('work.unary', null, undefined, options);
    if (result?.ok === false) throw result.error;
  },
  'a server stream': (client, options) => readAll(client.service(Work).download(undefined, options)),
  'a resumable stream': (client, options) => readAll(client.service(Work).resumable(undefined, options)),
  'an upload': (client, options) => client.service(Work).upload([null], options),
  'a buffered upload': (client, options) => client.service(Work).buffered([null], options),
  'a bidirectional stream': (client, options) => readAll(client.service(Work).chat([null], options)),
  'a job': async (client, options) => await (await jobs(client).service(Work).unary(undefined, options)).result(),
  'a read': (client, options) => client.metadata.get('key', options),
  'a lock': (client, options) => client.metadata.lock('lock', options),
};

describe('context.remainingMs()', () => {
  const cluster = new ActorCluster('spent budget');
  let client: ClusterClient;
  let remainingMs: number | undefined;

  const slow = async (): Promise<null> => {
    await pause(cluster.clock, 1_000);
    return null;
  };
  async function* stream(): AsyncGenerator<null> {
    yield await slow();
  }

  before(async () => {
    await Promise.all([loadJobBroker(), loadJobRunner()]);
    const late = async (
      afterDeadlineMs: number,
      context: { remainingMs(): number | undefined; deadline?: unknown },
    ) => {
      await pause(cluster.clock, Number(context.deadline) - cluster.clock.nowMs() + afterDeadlineMs);
      remainingMs = context.remainingMs();
    };
    const work = implement(Work, {
      late,
      lateBatch: (inputs, context) => inputs.map((input) => late(input, context)),
      unary: slow,
      queued: slow,
      download: stream,
      resumable: stream,
      upload: slow,
      buffered: slow,
      chat: stream,
    });
    await cluster.begin(1, [work]);
    cluster.worker('w1', [work]);
    client = cluster.operator;
    await cluster.until(() => client.workers().length === 1);
  });

  async function budget(method: 'late' | 'lateBatch', afterDeadlineMs: number): Promise<number> {
    remainingMs = undefined;
    client.service(Work)[method](afterDeadlineMs, { timeoutMs: 500 }).catch(RpcError.from);
    await cluster.until(() => remainingMs !== undefined);
    return remainingMs!;
  }

  it('is a whole number that is 0 only when the time is spent', async () => {
    expect(await budget('late', -0.25)).to.equal(1);
    expect(await budget('late', 100)).to.equal(0);
  });

  for (const [name, operation] of Object.entries(OPERATIONS)) {
    it(`fails ${name} as its timeout when it is spent`, async () => {
      const spentMs = await budget('late', 100);
      for (const timeoutMs of [spentMs, Math.floor(spentMs / 2), await budget('lateBatch', 100)]) {
        const error = await cluster.run(operation(client, { timeoutMs }).catch(RpcError.from));
        expect(error).to.have.property('code', 'DEADLINE_EXCEEDED');
      }
    });
  }

  it('leaves 0 and Infinity as no limit', async () => {
    for (const timeoutMs of [0, Number.POSITIVE_INFINITY])
      expect(await cluster.run(client.service(Work).unary(undefined, { timeoutMs }))).to.equal(null);
  });
});
