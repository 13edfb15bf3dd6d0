import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import type { RpcError } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { bidiStream, clientStream, defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import type { MemoryNetworkOptions } from '../../../src/transport/memory/options.js';
import { ActorCluster } from '../actors/actor-cluster.js';

const Work = defineService('work', {
  write: unary<unknown, string>(),
  read: unary<void, string>({ idempotent: true }),
  limited: unary<void, string>({ concurrency: 2 }),
  list: serverStream<void, string>(),
  upload: clientStream<number, string>(),
  chat: bidiStream<number, string>(),
  slow: unary<Uint8Array, string>(),
});
const Cell = defineActor('cell', { write: unary<unknown, string>() });

async function start(count: number, options: Options = {}, network: Partial<MemoryNetworkOptions> = {}) {
  const cluster = new ActorCluster(`quiet connections ${count}`, options, undefined, network);
  /** The inputs in the order in which their handlers have run. */
  const seen: unknown[] = [];
  const note = (input: unknown): string => {
    seen.push(input);
    return 'ok';
  };
  const cells = implementActor(Cell, { state: () => 0, handlers: { write: (_, input) => note(input) } });
  const service = implement(Work, {
    write: note,
    read: () => note('read'),
    limited: () => 'ok',
    async *list() {
      yield 'ok';
    },
    async upload(parts) {
      for await (const _ of parts);
      return 'ok';
    },
    async *chat(parts) {
      for await (const _ of parts) yield 'ok';
    },
    slow: () => cluster.sleep(3_000).then(() => 'ok'),
  });
  await cluster.begin(1, [cells]);
  const workers = Array.from({ length: count }, (_, index) => cluster.worker(`w${index + 1}`, [service, cells]));
  const client = cluster.client();
  await cluster.pass(1_000);
  const work = client.service(Work);
  const last = async (stream: AsyncIterable<string>) => {
    let message: string | undefined;
    for await (message of stream);
    return message;
  };
  const kinds: Record<string, () => Promise<unknown>> = {
    plain: () => work.write(1),
    idempotent: () => work.read(),
    waitForReady: () => work.write(1, { waitForReady: true }),
    limited: () => work.limited(),
    actor: () => Cell.at(client, 'a').write(1),
    serverStream: () => last(work.list()),
    clientStream: () => work.upload([1, 2]),
    bidiStream: () => last(work.chat([1])),
  };
  /** Makes four calls of each kind concurrently, and returns their errors. */
  const failures = async (): Promise<string[]> => {
    const errors: string[] = [];
    const calls = Object.entries(kinds).flatMap(([kind, call]) =>
      Array.from({ length: 4 }, () => call().catch((error: RpcError) => errors.push(`${kind}: ${error.message}`))),
    );
    await cluster.run(Promise.all(calls));
    return errors;
  };
  expect(await failures()).to.deep.equal([]);
  seen.length = 0;
  const pings = () => client.stats().latencyMs.control.count;
  return { cluster, client, work, workers, seen, failures, pings };
}

describe('a call for a connection on which nothing has arrived recently, in virtual time', () => {
  for (const dead of [0, 1]) {
    it(`goes to the other worker if worker ${dead + 1} was killed 600 ms ago`, async () => {
      const { cluster, workers, failures } = await start(2);
      cluster.crash(workers[dead]!);
      await cluster.pass(600);
      expect(await failures()).to.deep.equal([]);
    });
  }

  it('reports that it was not executed if its only worker is dead', async () => {
    const { cluster, workers, work } = await start(1);
    cluster.crash(workers[0]!);
    await cluster.pass(600);
    expect(await cluster.run(work.write(1).catch((error) => error))).to.include({ maybeExecuted: false });
  });

  for (const delayMs of [undefined, 0, 10, 200]) {
    it(`succeeds ${delayMs === undefined ? 'immediately' : `${delayMs} ms`} after a pause beyond the idle timeout`, async () => {
      const { cluster, client, failures } = await start(2);
      cluster.process(client).pause();
      await cluster.pass(45_000);
      cluster.process(client).resume();
      if (delayMs !== undefined) await cluster.pass(delayMs);
      const everywhere = client.callAllWorkers('work.write', 1);
      expect(await failures()).to.deep.equal([]);
      expect((await cluster.run(everywhere)).map(({ ok }) => ok)).to.deep.equal([true, true]);
    });
  }

  it('gets a slot after a pause beyond the idle timeout, even if no reset reveals the expiry', async () => {
    const { cluster, client, work } = await start(1, {}, { resets: false });
    cluster.pause(client);
    await cluster.pass(45_000);
    cluster.resume(client);
    expect(await cluster.run(work.limited(undefined, { timeoutMs: 3_000 }))).to.equal('ok');
  });

  it('waits for a worker that is only paused', async () => {
    const { cluster, workers, work } = await start(1);
    cluster.process(workers[0]!).pause();
    await cluster.pass(600);
    const result = work.write(1);
    await cluster.pass(1_500);
    cluster.process(workers[0]!).resume();
    expect(await cluster.run(result)).to.equal('ok');
  });

  it('shares one ping with the calls that are made with it', async () => {
    const { cluster, work, pings } = await start(1);
    await cluster.pass(600);
    const before = pings();
    await cluster.run(Promise.all([work.write(1), work.write(2), work.write(3)]));
    expect(pings() - before).to.equal(1);
  });

  it('needs no ping if it can be retried, or once the connection is in use', async () => {
    const { cluster, work, pings } = await start(1);
    await cluster.pass(600);
    const before = pings();
    await cluster.run(work.read());
    for (let count = 0; count < 10; count += 1) {
      await cluster.pass(400);
      await cluster.run(work.write(1));
    }
    expect(pings()).to.equal(before);
  });

  it('is not overtaken by an idempotent call', async () => {
    const { cluster, work, seen } = await start(1, { rpc: { lanes: 1 } });
    await cluster.pass(600);
    await cluster.run(Promise.all([work.write('write'), work.read()]));
    expect(seen).to.deep.equal(['write', 'read']);
  });

  it("keeps its order among an actor's calls, and the worker of its key, through a stall", async () => {
    const { cluster, client, work, workers, seen } = await start(2, { rpc: { lanes: 1 } });
    await cluster.pass(600);
    for (const worker of workers) cluster.process(worker).pause();
    const numbers = [1, 2, 3, 4, 5, 6, 7, 8];
    const calls = numbers.map((number) => Cell.at(client, 'a').write(number));
    const keyed = work.write('keyed', { hashKey: 'k' });
    const before = client.stats().workers.map(({ outstanding }) => outstanding);
    await cluster.pass(700);
    expect(client.stats().workers.map(({ outstanding }) => outstanding)).to.deep.equal(before);
    for (const worker of workers) cluster.process(worker).resume();
    await cluster.run(Promise.all([...calls, keyed]));
    expect(seen.filter((input) => input !== 'keyed')).to.deep.equal(numbers);
  });

  it('leaves the dead worker of its key if it is idempotent, also behind a call that stays', async () => {
    const { cluster, client, work, workers } = await start(2);
    await cluster.pass(600);
    const staying = work.write(1, { hashKey: 'k' });
    cluster.crash(workers[client.stats().workers.findIndex(({ outstanding }) => outstanding > 0)]!);
    expect(await cluster.run(work.read(undefined, { hashKey: 'k', timeoutMs: 2_000 }))).to.equal('ok');
    expect(await cluster.run(staying)).to.equal('ok');
  });

  it('is hedged if its worker stalls, also with waitForReady', async () => {
    const { cluster, work, workers } = await start(2);
    await cluster.pass(600);
    cluster.process(workers[0]!).pause();
    const options = { waitForReady: true, hedgeAfterMs: 20, timeoutMs: 600 };
    const startMs = cluster.clock.nowMs();
    await cluster.run(Promise.all([work.read(undefined, options), work.read(undefined, options)]));
    expect(cluster.clock.nowMs() - startMs).to.be.below(100);
  });

  it('needs no ping if a missed one would use up its timeout', async () => {
    const { cluster, work, pings } = await start(1);
    await cluster.pass(600);
    const before = pings();
    await cluster.run(work.write(1, { timeoutMs: 250 }));
    expect(pings()).to.equal(before);
  });

  it('keeps the timeout of the bulk class if its input is large', async () => {
    const { cluster, work } = await start(1, { network: { data: { timeoutMs: 2_000 }, bulk: { timeoutMs: 10_000 } } });
    await cluster.pass(600);
    expect(await cluster.run(work.slow(new Uint8Array(200_000)))).to.equal('ok');
  });
});
