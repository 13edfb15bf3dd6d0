import { once } from 'node:events';
import { expect } from 'chai';
import { pause } from '../../../src/base/index.js';
import {
  clientStream,
  defineService,
  type Implementation,
  implement,
  type Options,
  type RpcError,
  serverStream,
} from '../../../src/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { jobCluster } from '../jobs/job-cluster.js';

type Setup = Awaited<ReturnType<typeof setUp>>;

async function setUp(options: Options) {
  const setup = await jobCluster('interrupted', 1, options);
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

function sees(what: string, expected: unknown, program: (setup: Setup) => Promise<unknown>, options: Options = {}) {
  it(what, async () => {
    const setup = await setUp(options);
    expect(await setup.run(program(setup))).to.equal(expected);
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

describe('interrupted work', () => {
  sees('gives a handler no further message after an abort', 1, (setup) => storedAfter(setup, (stop) => stop.abort()));

  sees('gives a handler no further message of a client that has lost its permission', 1, (setup) =>
    storedAfter(setup, () => setup.operator.admin.setAccess('client:c1', [])),
  );

  sees('gives a caller no further reply after an abort', 1, async (setup) => {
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

  sees('delivers no further event of an aborted watch', 1, async ({ client }) => {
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

  sees('does not make a drain wait for the handler of an ended stream', false, async (setup) => {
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
  });

  sees("frees the slot of a job's late handler", false, async (setup) => {
    await setup.serve();
    await setup.work.single({ ms: 20_000, ignoresSignal: true }, { timeoutMs: 1_000, attempts: 1 });
    await (await setup.work.single({})).result();
    return setup.runs[0]!.hasEnded;
  });

  async function survivesOutage(setup: Setup) {
    const worker = await setup.serve();
    const call = reasonOf(setup.client.callWorker('work.safe', { ms: 1_000 }));
    await setup.sleep(100);
    await worker.close();
    await setup.sleep(10_000);
    await setup.serve();
    return (await call) === 'ok';
  }
  sees('waits for a worker if it is idempotent', true, survivesOutage);
  sees('does not wait for a worker without waitForReconnect', false, survivesOutage, {
    retry: { waitForReconnect: false },
  });

  sees('is not retried after it has taken down two workers', 2, async (setup) => {
    for (let count = 0; count < 3; count++) await setup.serve();
    setup.hooks.onRun = ({ worker }) => void worker.close();
    const error = await setup.client.callWorker('work.safe', { ms: 5_000 }).catch((thrown: RpcError) => thrown);
    expect(error).to.include({ retryable: false });
    return setup.runs.length;
  });

  const overlappingRuns =
    (abandonRuns?: boolean) =>
    async ({ serve, sleep }: Setup) => {
      let running = 0;
      let most = 0;
      await serve(
        schedule('import', { every: '1s', timeoutMs: '1s', abandonRuns }, async () => {
          most = Math.max(most, ++running);
          await sleep(10_000);
          running -= 1;
        }),
      );
      await sleep(15_000);
      return most;
    };
  sees('lets the next scheduled run start after its timeout', 2, overlappingRuns());
  sees('delays the next scheduled run without abandonRuns', 1, overlappingRuns(false));
});
