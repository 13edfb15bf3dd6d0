import { Readable } from 'node:stream';
import { expect } from 'chai';
import { LIMITS, RpcError } from '../../../src/base/index.js';
import { clientStream, withoutInputConsumed } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { chunks, photoCluster, stalled } from './photo-cluster.js';

const MiB = 2 ** 20;
const BUFFERED = { concurrency: 2, bufferBytesMax: MiB };
const storeWith = (bufferBytesMax: number) => ({ name: 'photos.store', definition: clientStream({ bufferBytesMax }) });

const reasonOfCause = (error: unknown): string => RpcError.from(withoutInputConsumed(error)).reason;

describe('an upload without bufferBytesMax', () => {
  it('waits while slow senders hold the slots', async () => {
    const { cluster, photos } = await photoCluster(1, { concurrency: 2 });
    const slow = [1, 2].map(() => errorOf(photos.store({ request: 'slow', messages: stalled() })));
    const quick = errorOf(photos.store({ request: 'quick', messages: chunks(1) }, { timeoutMs: 5_000 }));
    expect(await cluster.run(quick)).to.include({ reason: 'DEADLINE', maybeExecuted: false });
    await cluster.run(Promise.all(slow));
  });
});

describe('an upload with bufferBytesMax', () => {
  it('passes many slow senders, whose time does not count as queue time', async () => {
    const { cluster, photos, starts } = await photoCluster(1, { ...BUFFERED, queueTimeoutMs: 5_000 });
    const senders = Array.from({ length: 40 }, stalled);
    const slow = senders.map((messages) => photos.store({ request: 'slow', messages }, { timeoutMs: 0 }));
    await cluster.pass(35_000);
    expect(await cluster.run(photos.store({ request: 'quick', messages: chunks(3) }), 500)).to.equal('quick: 3');
    expect(starts).to.have.length(1);
    for (const sender of senders) sender.push(null);
    expect(await cluster.run(Promise.all(slow))).to.deep.equal(senders.map(() => 'slow: 1'));
  });

  it('accepts an input at the limit, and rejects and closes a larger one', async () => {
    const { cluster, photos, starts } = await photoCluster(1, BUFFERED);
    expect(await cluster.run(photos.store({ request: 'a', messages: chunks(1_024, 1_024) }))).to.equal(`a: ${MiB}`);
    const messages = stalled();
    messages.push(Buffer.alloc(MiB));
    const error = await cluster.run(errorOf(photos.store({ request: 'a', messages })));
    expect(error).to.include({ reason: 'MESSAGE_TOO_LARGE', maybeExecuted: false });
    expect(messages.destroyed).to.equal(true);
    expect(starts).to.have.length(1);
  });

  it('counts the chunks of an array without their encoding', async () => {
    const { cluster, client } = await photoCluster(1, BUFFERED);
    for (const limit of [8, 256, 65_536]) {
      const store = (chunk: Uint8Array) => client.clientStream(storeWith(limit + 1), ['a', chunk]);
      for (const chunk of [Buffer.alloc(limit), new Uint8Array(limit)]) {
        expect(await cluster.run(store(chunk))).to.equal(`a: ${limit}`);
      }
      expect((await cluster.run(errorOf(store(Buffer.alloc(limit + 1))))).reason).to.equal('MESSAGE_TOO_LARGE');
    }
  });

  it('ends at its deadline, on cancellation and with its client, and closes its input', async () => {
    const { cluster, client, photos } = await photoCluster(1, BUFFERED);
    const controller = new AbortController();
    const outcomes = [{ timeoutMs: 500 }, { signal: controller.signal }, {}].map(async (options) => {
      const messages = stalled();
      const error = await errorOf(photos.store({ request: 'a', messages }, options));
      expect([error.maybeExecuted, messages.destroyed]).to.deep.equal([false, true]);
      return error.reason;
    });
    await cluster.pass(1_000);
    controller.abort();
    await cluster.run(client.close());
    expect(await Promise.all(outcomes)).to.deep.equal(['DEADLINE', 'CANCELLED_BY_CALLER', 'CLOSED']);
  });

  it('has one deadline for its input and its handler', async () => {
    const { cluster, photos } = await photoCluster(1, BUFFERED);
    const messages = stalled();
    const failed = errorOf(photos.store({ request: 'a', messages }, { timeoutMs: 1_000 }));
    await cluster.pass(950);
    messages.push(null);
    expect((await cluster.run(failed)).reason).to.equal('DEADLINE');
  });

  it('starts no handler if its input fails', async () => {
    const { cluster, photos, starts } = await photoCluster(1, BUFFERED);
    const cause = new Error('the sender has left');
    function* failing(): Generator<Uint8Array> {
      yield* chunks(1);
      throw cause;
    }
    for (const messages of [failing(), Readable.from(failing())]) {
      expect((await cluster.run(errorOf(photos.store({ request: 'a', messages })))).cause).to.equal(cause);
    }
    expect(starts).to.deep.equal([]);
  });

  it('delays the drain of its client, but not that of a worker', async () => {
    const { cluster, client, workers, photos } = await photoCluster(2, BUFFERED);
    const senders = [stalled(), stalled()];
    const replies = Promise.all(senders.map((messages) => photos.store({ request: 'a', messages })));
    expect(await cluster.run(workers[0]!.drain())).to.equal(true);
    const drained = client.drain();
    expect((await errorOf(photos.store({ request: 'late', messages: [] }))).reason).to.equal('CLOSED');
    await cluster.pass(1_000);
    for (const sender of senders) sender.push(null);
    expect(await cluster.run(Promise.all([replies, drained]))).to.deep.equal([['a: 1', 'a: 1'], true]);
  });

  it('survives the death of its worker only if it is idempotent', async () => {
    for (const idempotent of [true, false]) {
      const { cluster, photos, starts, crashRunningWorker } = await photoCluster(2, { ...BUFFERED, idempotent });
      const outcome = photos.store({ request: 'a', messages: chunks(3) }).catch(reasonOfCause);
      await crashRunningWorker();
      expect([await cluster.run(outcome), starts.length]).to.deep.equal(
        idempotent ? ['a: 3', 2] : ['CONNECTION_LOST', 1],
      );
    }
  });

  it('rejects the input of a failed call, which would seem empty', async () => {
    const { cluster, photos } = await photoCluster(1, BUFFERED);
    for (const messages of [chunks(3), Readable.from(chunks(3)), new Blob(['abc']).stream()]) {
      await cluster.run(errorOf(photos.store({ request: 'a', messages }, { filter: 'zone=none', timeoutMs: 500 })));
      expect((await cluster.run(errorOf(photos.store({ request: 'a', messages })))).reason).to.equal('INPUT_INVALID');
    }
  });

  it('limits the memory of a tenant, leaves some for other tenants, and frees it', async () => {
    const { cluster, photos } = await photoCluster(1, BUFFERED);
    const store = (fairnessKey: string, messages: Readable | Iterable<Uint8Array>): Promise<string> =>
      photos.store({ request: 'a', messages }, { fairnessKey, timeoutMs: 5_000 }).catch(reasonOfCause);
    const chunk = Buffer.alloc(MiB - 4_096);
    const fitting = LIMITS.allBufferedUploadBytesMax / 2 / MiB;
    const flood = Array.from({ length: fitting + 10 }, () => {
      const sender = stalled();
      sender.push(chunk);
      return store('red', sender);
    });
    await cluster.pass(100);
    expect(await cluster.run(store('red', chunks(1, MiB)))).to.equal('OVERLOADED');
    expect(await cluster.run(store('blue', chunks(1, MiB)))).to.equal(`a: ${MiB}`);
    expect((await cluster.run(Promise.all(flood))).filter((reason) => reason === 'OVERLOADED')).to.have.length(10);
    expect(await cluster.run(store('red', chunks(1, MiB)))).to.equal(`a: ${MiB}`);
  });

  it('yields to the event loop between large messages', async () => {
    const { cluster, photos } = await photoCluster(1, BUFFERED);
    let hasTimerFired = false;
    function* messages(): Generator<Uint8Array> {
      void cluster.sleep(0).then(() => {
        hasTimerFired = true;
      });
      yield* chunks(4, MiB / 4);
      expect(hasTimerFired).to.equal(true);
    }
    expect(await cluster.run(photos.store({ request: 'a', messages: messages() }))).to.equal(`a: ${MiB}`);
  });

  it('counts numbers, and invites no retry of more messages than can ever fit', async () => {
    const { cluster, client } = await photoCluster(1, BUFFERED);
    for (const [limit, count] of [
      [8, 9],
      [MiB, 300_000],
    ] as const) {
      const error = await cluster.run(errorOf(client.clientStream(storeWith(limit), Array(count).fill(1))));
      expect(error).to.include({ reason: 'MESSAGE_TOO_LARGE', retryable: false });
    }
  });

  it('rejects an invalid limit that only the caller has', async () => {
    const { cluster, client } = await photoCluster(1, BUFFERED);
    for (const limit of [0, Number.NaN, 65 * MiB]) {
      const error = await cluster.run(errorOf(client.clientStream(storeWith(limit), ['a'])));
      expect(error.message).to.include('bufferBytesMax of photos.store needs');
    }
  });

  it('needs a limit that the client can hold', async () => {
    for (const bufferBytesMax of [0, 1.5, LIMITS.bufferedUploadBytesMax + 1]) {
      const message = await photoCluster(1, { bufferBytesMax }).catch((error: Error) => error.message);
      expect(message).to.include('bufferBytesMax of photos.store needs');
    }
  });
});
