import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { expect } from 'chai';
import { Cluster, type ClusterClient, type RpcError, silentLogger } from '../../../src/index.js';
import { withoutInputConsumed } from '../../../src/rpc/index.js';
import { until } from '../../integration/cluster/support.js';
import { Holder } from './small-heap-program.js';

/** It takes 2 MB on the heap, and half as much on the wire. */
const TEXT = `ą${'a'.repeat(1_000_000)}`;
const CALLS_MAX = 100;
/** It takes 1 MB on the heap, and 16 kB on the wire. */
const ROWS = Array.from({ length: 16_000 }, () => ({}));

let cluster: Cluster;
let client: ClusterClient;
let worker: ChildProcess;

async function start(heapMiB: number): Promise<void> {
  cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
  client = await cluster.client({ retry: { attemptsMax: 1 }, rpc: { timeoutMs: 180_000, silenceMs: 60_000 } });
  const execArgv = [`--max-old-space-size=${heapMiB}`];
  worker = fork(new URL('small-heap-program.js', import.meta.url), ['serve'], { execArgv });
  worker.send({ join: cluster.addresses, listen: '127.0.0.1:0', tls: await cluster.tls('worker', 'small') });
  await client.service(Holder).kept(undefined, { waitForReady: true });
}

async function stop(): Promise<void> {
  const hasSurvived = worker.kill('SIGKILL');
  if (hasSurvived) await once(worker, 'exit');
  await cluster.close();
  expect(hasSurvived).to.equal(true);
}

const reason = (error: RpcError): string => (withoutInputConsumed(error) as RpcError).reason;

describe('a worker with a heap of 256 MiB', () => {
  beforeEach(() => start(256));
  afterEach(stop);

  it('rejects some uploads whose handlers collect their messages, and then reads one of four times its heap', async () => {
    const holder = client.service(Holder);
    const uploads = Array.from({ length: 50 }, () => holder.collect(Array(10).fill(ROWS)).catch(reason));
    // No handler returns before this, so the uploads cannot all fit.
    expect(await Promise.race(uploads)).to.equal('OVERLOADED');
    await holder.proceed();
    expect(new Set(await Promise.all(uploads))).to.deep.equal(new Set([10, 'OVERLOADED']));
    expect(await holder.drop(Array(1_024).fill(ROWS))).to.equal(1_024);
  });

  it('reads a long stream while a large cache and its garbage fill the heap', async () => {
    let answered = 0;
    async function* messages(): AsyncGenerator<object[]> {
      for (let sent = 0; sent < 1_200; sent += 1) {
        // A backlog would count against the heap.
        if (sent % 8 === 0) await until(() => answered === sent);
        yield ROWS.slice(0, 4_000);
      }
    }
    for await (const count of client.service(Holder).refresh(messages())) answered = count;
    expect(answered).to.equal(1_200);
  });
});

describe('a worker with a heap of 64 MiB', () => {
  beforeEach(() => start(64));
  afterEach(stop);

  it('rejects further streams while loops hold their last message, and lets those continue', async () => {
    const proceeding = Promise.withResolvers<void>();
    async function* messages(): AsyncGenerator<string> {
      yield TEXT;
      await proceeding.promise;
      yield TEXT;
    }
    const open: AsyncIterator<number>[] = [];
    let failure: string | undefined;
    while (failure === undefined && open.length < CALLS_MAX) {
      const replies = client.service(Holder).measure(messages())[Symbol.asyncIterator]();
      failure = await replies.next().then(() => void open.push(replies), reason);
    }
    expect(failure).to.equal('OVERLOADED');
    expect(open.length).to.be.above(3);
    proceeding.resolve();
    for (const replies of open) expect((await replies.next()).value).to.equal(TEXT.length);
  });

  it('rejects small requests that are large when decoded, until their handlers end', async () => {
    const holder = client.service(Holder);
    const rows = Array.from({ length: 40_000 }, () => ({}));
    const calls: Promise<unknown>[] = [];
    let hasFailed = false;
    while (!hasFailed && calls.length < CALLS_MAX) {
      calls.push(
        holder.keep(rows).catch((error: RpcError) => {
          hasFailed = true;
          return error.reason;
        }),
      );
      await until(async () => hasFailed || (await holder.kept()) === calls.length);
    }
    await holder.proceed();
    expect(new Set(await Promise.all(calls))).to.deep.equal(new Set([rows.length, 'OVERLOADED']));
    expect(await holder.keep(rows)).to.equal(rows.length);
  });
});
