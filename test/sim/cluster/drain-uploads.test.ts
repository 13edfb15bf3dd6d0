import { Readable } from 'node:stream';
import { expect } from 'chai';
import { LIMITS, RpcError } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { bidiStream, clientStream, defineService, implement, type RpcServer } from '../../../src/rpc/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Files = defineService('files', {
  /** Returns the first byte of each chunk. */
  store: clientStream<Uint8Array, number[]>(),
  storeAgain: clientStream<Uint8Array, number[]>({ idempotent: true }),
  storeQueued: clientStream<Uint8Array, number[]>({ concurrency: 1 }),
  echo: bidiStream<number, number>(),
  /** Reads its input, and then claims that it has not run. */
  regret: clientStream<Uint8Array, void>(),
  /** Rejects the first call without reading. */
  hesitate: clientStream<Uint8Array, number[]>(),
});
const Front = defineService('front', { forward: clientStream<Uint8Array, number[]>() });
const CHUNK_BYTES = 256 * 1024;
const LARGE_COUNT = (1.5 * LIMITS.resendBytesMax) / CHUNK_BYTES;
const numbers = (count: number): number[] => Array.from({ length: count }, (_, index) => index);
const busy = (): RpcError => new RpcError('UNAVAILABLE', 'busy', { maybeExecuted: false, retryable: true });

function* reusing(count: number, sizeBytes = 16): Generator<Uint8Array> {
  const buffer = Buffer.alloc(sizeBytes);
  for (const number of numbers(count)) yield buffer.fill(number);
}

async function twoWorkers(options: Options = {}) {
  const cluster = new ActorCluster('uploads', options, undefined, { latencyMs: 5 });
  const starts: string[] = [];
  const read = async (chunks: AsyncIterable<Uint8Array>, { method }: { method: string }): Promise<number[]> => {
    starts.push(method);
    const firsts: number[] = [];
    for await (const chunk of chunks) firsts.push(chunk[0]!);
    return firsts;
  };
  let hasHesitated = false;
  const files = implement(Files, {
    store: read,
    storeAgain: read,
    storeQueued: read,
    async *echo(inputs) {
      yield* inputs;
    },
    async regret(chunks, context) {
      await read(chunks, context);
      throw busy();
    },
    async hesitate(chunks, context) {
      if (hasHesitated) return await read(chunks, context);
      hasHesitated = true;
      await cluster.sleep(1_000);
      throw busy();
    },
  });
  const front = implement(Front, { forward: (chunks, { client }) => client.service(Files).store(chunks) });
  await cluster.begin(1, []);
  await cluster.run(grantToWorkers(cluster.operator.admin, ['call:files.*']));
  const workers = [cluster.worker('w1', [files]), cluster.worker('w2', [files])];
  cluster.worker('front', [front]);
  const client = cluster.client();
  await cluster.pass(1_000);
  const service = client.service(Files);
  // Opens the connections.
  await cluster.run(Promise.all(numbers(8).map(() => service.store([]))));
  starts.length = 0;
  const first = workers[0]!;
  /** Makes two calls, so one for each worker, while the notice that `w1` drains is on its way. */
  async function duringDrain<Result>(call: () => Promise<Result>): Promise<Result[]> {
    (first as unknown as { readonly server: RpcServer }).server.startDraining();
    const results = await cluster.run(Promise.all([call(), call()]));
    expect(first.stats().server.refusedDraining).to.equal(1);
    return results;
  }
  return { cluster, workers, first, client, files: service, starts, duringDrain };
}

describe('an upload', () => {
  const inputs: Record<string, [count: number, open: () => Iterable<Uint8Array> | Readable]> = {
    'an array': [3, () => numbers(3).map((number) => Uint8Array.of(number))],
    'a Node.js stream': [50, () => Readable.from(numbers(50).map((number) => Uint8Array.of(number)))],
    'a generator that reuses its buffer': [50, () => reusing(50)],
    'more bytes than the client keeps': [LARGE_COUNT, () => reusing(LARGE_COUNT, CHUNK_BYTES)],
  };
  for (const [name, [count, open]] of Object.entries(inputs)) {
    it(`moves from a draining worker with ${name}`, async () => {
      const { files, starts, duringDrain } = await twoWorkers();
      expect(await duringDrain(() => files.store(open()))).to.deep.equal([numbers(count), numbers(count)]);
      expect(starts).to.have.length(2);
    });
  }

  it('stops reading an input that compression keeps within the flow-control window', async () => {
    const { cluster, files, duringDrain } = await twoWorkers({ compression: { streams: 0 } });
    const untilMs = cluster.clock.nowMs() + 5;
    async function upload(): Promise<number[]> {
      let earlyBytes = 0;
      function* counted(): Generator<Uint8Array> {
        for (const chunk of reusing(LARGE_COUNT, CHUNK_BYTES)) {
          if (cluster.clock.nowMs() < untilMs) earlyBytes += chunk.length;
          yield chunk;
        }
      }
      const firsts = await files.store(counted());
      expect(earlyBytes).to.equal(LIMITS.resendBytesMax);
      return firsts;
    }
    expect(await duringDrain(upload)).to.deep.equal([numbers(LARGE_COUNT), numbers(LARGE_COUNT)]);
  });

  it('moves while its producer waits for a reply', async () => {
    const { files, duringDrain } = await twoWorkers();
    async function converse(): Promise<number[]> {
      const questions = new Readable({ objectMode: true, read: () => undefined });
      const answers: number[] = [];
      questions.push(0);
      for await (const answer of files.echo(questions)) questions.push(answers.push(answer) < 5 ? answer + 1 : null);
      return answers;
    }
    expect(await duringDrain(converse)).to.deep.equal([numbers(5), numbers(5)]);
  });

  it('survives a whole drain, also when it is queued or nested', async () => {
    const { cluster, first, client, files, starts } = await twoWorkers();
    const uploads = [files.store, files.storeQueued, client.service(Front).forward];
    const calls = numbers(150).map(async (index) => {
      await cluster.sleep(index);
      return await uploads[index % 3]!(reusing(3));
    });
    const drained = cluster.sleep(80).then(() => first.drain());
    expect(await cluster.run(Promise.all(calls))).to.deep.equal(calls.map(() => numbers(3)));
    expect(await cluster.run(drained)).to.equal(true);
    expect(first.stats().server.refusedDraining).to.be.above(0);
    expect(starts).to.have.length(150);
  });

  it('takes one round trip if it is small', async () => {
    const { cluster, files } = await twoWorkers();
    const startMs = cluster.clock.nowMs();
    const endMs = await cluster.run(files.store(reusing(3)).then(() => cluster.clock.nowMs()));
    expect(endMs - startMs).to.be.below(15);
  });

  it('is not sent again after a handler has read it, whatever the error claims', async () => {
    const { cluster, files, starts } = await twoWorkers();
    expect((await cluster.run(errorOf(files.regret(reusing(3))))).cause).to.include({ message: 'busy' });
    expect(starts).to.have.length(1);
  });

  it('is not sent again after its connection was lost, even if it is idempotent', async () => {
    const { cluster, workers, files, starts } = await twoWorkers();
    cluster.crash(workers[0]!);
    const outcomes = await cluster.run(Promise.allSettled([0, 1].map(() => files.storeAgain(reusing(3)))));
    const reasons = outcomes.flatMap((outcome) => (outcome.status === 'rejected' ? outcome.reason.cause.reason : []));
    expect(reasons).to.deep.equal(['CONNECTION_LOST']);
    expect(starts).to.have.length(1);
  });

  it('closes its input when the last attempt is rejected', async () => {
    const { cluster, workers, files } = await twoWorkers();
    const input = new Readable({ objectMode: true, read: () => undefined });
    input.push(Uint8Array.of(1));
    for (const worker of workers) (worker as unknown as { readonly server: RpcServer }).server.startDraining();
    expect((await cluster.run(errorOf(files.store(input)))).maybeExecuted).to.equal(false);
    expect(input.destroyed).to.equal(true);
  });
});

describe('an upload that a handler rejects before reading it', () => {
  it('is sent to another worker', async () => {
    const { cluster, files } = await twoWorkers();
    const reply = files.hesitate(reusing(LARGE_COUNT, CHUNK_BYTES));
    expect(await cluster.run(reply)).to.deep.equal(numbers(LARGE_COUNT));
  });
});
