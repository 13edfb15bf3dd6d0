import { once } from 'node:events';
import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { pause } from '../../../src/base/index.js';
import { createGateway } from '../../../src/http/index.js';
import {
  type Compatibility,
  clientStream,
  defineService,
  type Implementation,
  implement,
  type RpcError,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { jobCluster } from '../jobs/job-cluster.js';

type Setup = Awaited<ReturnType<typeof setUp>>;

async function setUp(compatibility: Compatibility | undefined) {
  const setup = await jobCluster('compatibility', 1, { compatibility });
  const { cluster, client, operator } = setup;
  await cluster.run(grantToWorkers(operator.admin, ['*']));
  const sleep = (ms: number) => pause(cluster.clock, ms);
  const serve = async (...services: Implementation[]) => {
    const worker = setup.start(1, services);
    while (!client.workers().some(({ id }) => id === worker.id)) await sleep(100);
    return worker;
  };
  return { ...setup, sleep, serve };
}

/** Runs a program with each setting, and compares what it sees. */
function sees(
  what: string,
  expected: Record<'0.3' | '0.4' | 'default', unknown>,
  program: (setup: Setup) => Promise<unknown>,
) {
  it(what, async () => {
    const seen: Record<string, unknown> = {};
    for (const compatibility of ['0.3', '0.4', undefined] as const) {
      const setup = await setUp(compatibility);
      seen[compatibility ?? 'default'] = await setup.run(program(setup));
    }
    expect(seen).to.deep.equal(expected);
  });
}

const reasonOf = (call: Promise<unknown>) =>
  call.then(
    () => 'ok',
    (error: RpcError) => error.reason,
  );

/** Sends ten messages to a handler that takes a second for each, ends the call during the first, and counts those stored. */
async function storedAfter({ client, serve, sleep }: Setup, end: (stop: AbortController) => unknown) {
  const Sensor = defineService('sensor', { record: clientStream<number, void>() });
  let stored = 0;
  await serve(
    implement(Sensor, {
      async record(readings) {
        for await (const _ of readings) await sleep(1_000).then(() => stored++);
      },
    }),
  );
  const stop = new AbortController();
  const call = reasonOf(client.service(Sensor).record(new Array(10).fill(0), { signal: stop.signal }));
  await sleep(100);
  await end(stop);
  await Promise.all([call, sleep(11_000)]);
  return stored;
}

describe('the option compatibility decides', () => {
  sees('how many messages a handler gets after an abort', { '0.3': 10, '0.4': 10, default: 1 }, (setup) =>
    storedAfter(setup, (stop) => stop.abort()),
  );

  sees(
    'nothing about the messages of a client that has lost its permission',
    { '0.3': 1, '0.4': 1, default: 1 },
    (setup) => storedAfter(setup, () => setup.operator.admin.setAccess('client:c1', [])),
  );

  sees('how many replies a caller gets after an abort', { '0.3': 3, '0.4': 3, default: 1 }, async (setup) => {
    const Feed = defineService('feed', { follow: serverStream<null, number>() });
    await setup.serve(
      implement(Feed, {
        async *follow(_input, { signal }) {
          yield* [1, 2, 3];
          await once(signal, 'abort');
        },
      }),
    );
    const stop = new AbortController();
    let last = 0;
    const read = async () => {
      for await (last of setup.client.service(Feed).follow(null, { signal: stop.signal })) {
        await setup.sleep(100);
        stop.abort();
      }
    };
    expect(await reasonOf(read())).to.equal('CANCELLED_BY_CALLER');
    return last;
  });

  sees('how many events an aborted watch delivers', { '0.3': 2, '0.4': 2, default: 1 }, async ({ client }) => {
    const stop = new AbortController();
    const watch = client.metadata.watch({ prefix: 'a' }, { signal: stop.signal });
    await watch.ready();
    await client.metadata.txn({ do: ['a1', 'a2'].map((put) => ({ put, value: '' })) });
    let count = 0;
    for await (const _ of watch) {
      count += 1;
      stop.abort();
    }
    return count;
  });

  sees(
    'whether a drain waits for the handler of a stream',
    { '0.3': true, '0.4': true, default: false },
    async (setup) => {
      const Video = defineService('video', { render: serverStream<null, null>() });
      let isSaved = false;
      const worker = await setup.serve(
        implement(Video, {
          async *render() {
            yield null;
            await setup.sleep(12_000);
            isSaved = true;
          },
        }),
      );
      for await (const _ of setup.client.service(Video).render(null)) break;
      await worker.drain({ timeoutMs: 20_000 });
      return isSaved;
    },
  );

  sees("whether a job's late handler keeps its slot", { '0.3': true, '0.4': true, default: false }, async (setup) => {
    await setup.serve();
    await setup.work.single({ ms: 20_000, ignoresSignal: true }, { timeoutMs: 1_000, attempts: 1 });
    await (await setup.work.single({})).result();
    return setup.runs[0]!.hasEnded;
  });

  sees('whether an idempotent call waits for a worker', { '0.3': false, '0.4': true, default: true }, async (setup) => {
    const worker = await setup.serve();
    const call = reasonOf(setup.client.callWorker('work.safe', { ms: 1_000 }));
    await setup.sleep(100);
    await worker.close();
    await setup.sleep(10_000);
    await setup.serve();
    return (await call) === 'ok';
  });

  sees('nothing about how many workers one call may take down', { '0.3': 2, '0.4': 2, default: 2 }, async (setup) => {
    for (let count = 0; count < 3; count++) await setup.serve();
    setup.hooks.onRun = ({ worker }) => void worker.close();
    const error = await setup.client.callWorker('work.safe', { ms: 5_000 }).catch((thrown: RpcError) => thrown);
    expect(error).to.include({ retryable: false });
    return setup.runs.length;
  });

  sees(
    "what remains of an actor's failed call",
    { '0.3': 'before after', '0.4': '', default: 'after' },
    async (setup) => {
      const Notes = defineActor('notes', { fail: unary<null, void>(), read: unary<null, string>() });
      await setup.serve(
        implementActor(Notes, {
          state: (): string[] => [],
          handlers: {
            async fail({ state }) {
              state.push('before');
              void setup.sleep(100).then(() => state.push('after'));
              throw new Error('no');
            },
            read: ({ state }) => state.join(' '),
          },
        }),
      );
      const notes = Notes.at(setup.client, 'a');
      await reasonOf(notes.fail(null));
      await setup.sleep(200);
      return await notes.read(null);
    },
  );

  sees('how many scheduled runs overlap', { '0.3': 1, '0.4': 2, default: 2 }, async ({ serve, sleep }) => {
    let running = 0;
    let most = 0;
    await serve(
      schedule('import', { every: '1s', timeoutMs: '1s' }, async () => {
        most = Math.max(most, ++running);
        await sleep(10_000);
        running -= 1;
      }),
    );
    await sleep(15_000);
    return most;
  });

  sees("the gateway's status for an imprecise integer", { '0.3': 200, '0.4': 400, default: 400 }, async (setup) => {
    await setup.serve();
    const gateway = createGateway(setup.client, { services: ['work.safe'], logger: silentLogger });
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"id":9007199254740993}' };
    return (await gateway(new Request('http://localhost/work/safe', init))).status;
  });
});
