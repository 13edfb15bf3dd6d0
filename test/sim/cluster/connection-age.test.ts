import { expect } from 'chai';
import { CLOSE_CODES, RpcError } from '../../../src/base/index.js';
import { formatMetrics } from '../../../src/observability/index.js';
import { type CallContext, defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Work = defineService('work', {
  wait: unary<number, void>(),
  count: serverStream<number, number>({ resume: (_from, last) => last + 1 }),
  single: serverStream<number, number>({ resume: (_from, last) => last + 1, concurrency: 1 }),
  plain: serverStream<number, number>(),
  quiet: serverStream<number, number>({ resume: (from) => from }),
});
const AGE_MS = 10_000;
const NUMBERS = Array.from({ length: 35 }, (_, number) => number);

async function start(workerCount: number) {
  const options = { transport: { connectionAgeMsMax: AGE_MS }, retry: { attemptsMax: 1 } };
  const cluster = new ActorCluster('connection age', options);
  await cluster.begin(1, []);
  /** The method and the worker of each stream handler that has started. */
  const starts: string[] = [];
  const startWorker = (id: string) => {
    async function* count(from: number, { method }: CallContext) {
      starts.push(`${method} ${id}`);
      for (const number of NUMBERS.slice(from)) yield await cluster.sleep(1_000).then(() => number);
    }
    async function* quiet(untilMs: number) {
      yield await cluster.sleep(untilMs - cluster.clock.nowMs()).then(() => 0);
    }
    return cluster.worker(id, [
      implement(Work, { wait: (ms) => cluster.sleep(ms), count, single: count, plain: count, quiet }),
    ]);
  };
  const workers = Array.from({ length: workerCount }, (_, index) => startWorker(`w${index + 1}`));
  const client = cluster.client();
  await cluster.run(client.begin(10_000));
  await cluster.until(() => client.workers().length === workerCount);
  await cluster.pass(100);
  return { cluster, client, work: client.service(Work), workers, starts, startWorker };
}

async function read(messages: AsyncIterable<number>): Promise<number[]> {
  const all: number[] = [];
  for await (const message of messages) all.push(message);
  return all;
}

describe('at the maximum age of their connection', () => {
  it('streams with resume spread over a new worker, and other streams stay', async () => {
    const { cluster, client, work, starts, startWorker } = await start(1);
    const streams = [work.plain(0), ...Array.from({ length: 8 }, () => work.count(0))].map(read);
    await cluster.pass(1_000);
    startWorker('w2');
    expect(await cluster.run(Promise.all(streams))).to.deep.equal(Array(9).fill(NUMBERS));
    expect(starts.filter((each) => each.startsWith('work.plain'))).to.deep.equal(['work.plain w1']);
    expect(starts).to.include('work.count w2');
    expect(await formatMetrics(client)).not.to.match(/code="UNAVAILABLE"/i);
  });

  it('streams with resume move before their first message, without a retry', async () => {
    const { cluster, work } = await start(1);
    expect(await cluster.run(read(work.quiet(cluster.clock.nowMs() + 3.5 * AGE_MS)))).to.deep.equal([0]);
  });

  it('a stream with resume keeps a slot that another call waits for', async () => {
    const { cluster, work, starts } = await start(1);
    const first = read(work.single(0));
    await cluster.pass(1_000);
    const second = read(work.single(34));
    await cluster.pass(3 * AGE_MS);
    expect(starts).to.deep.equal(['work.single w1']);
    expect(await cluster.run(Promise.all([first, second]))).to.deep.equal([NUMBERS, [34]]);
  });

  it('watches move without a gap, so that the connections to a director close', async () => {
    const { cluster, client, workers } = await start(1);
    const keys: string[] = [];
    const watch = client.metadata.watch({ prefix: 'age/' });
    const reading = (async () => {
      for await (const { key } of watch) keys.push(key);
    })();
    await cluster.pass(100);
    const first = [client, ...workers].flatMap((node) => [...cluster.endpoint(node).connections()]);
    const written: string[] = [];
    for (const endMs = cluster.clock.nowMs() + 1.2 * AGE_MS; cluster.clock.nowMs() < endMs;) {
      written.push(`age/${written.length}`);
      await cluster.run(client.metadata.put(written.at(-1)!, 'value'));
      await cluster.pass(20);
      expect(client.stats().directorConnected).to.equal(true);
    }
    expect(new Set(first.map(({ state }) => state))).to.deep.equal(new Set(['closed']));
    expect(keys).to.deep.equal(written);
    await cluster.run(Promise.all([watch.close(), reading]));
  });
});

describe('a lost connection', () => {
  it('counts as one failure towards an ejection, however many calls it carried', async () => {
    const { cluster, client, work, workers } = await start(2);
    let losses = 0;
    for (; losses < 10 && client.stats().workers.every(({ ejected }) => !ejected); losses++) {
      const calls = Array.from({ length: 40 }, () =>
        work.wait(400).then(
          () => 'ok',
          (error) => RpcError.from(error).reason,
        ),
      );
      await cluster.pass(200);
      for (const connection of cluster.endpoint(workers[0]!).connections())
        if (connection.peer?.role === 'client') connection.close(CLOSE_CODES.INTERNAL, 'a fault');
      const reasons = await cluster.run(Promise.all(calls));
      expect(reasons.filter((reason) => reason === 'CONNECTION_LOST').length).to.be.above(10);
      await cluster.pass(300);
    }
    expect(losses).to.equal(5);
  });
});
