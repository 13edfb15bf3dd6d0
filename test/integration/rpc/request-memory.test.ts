import { expect } from 'chai';
import { Quota, type RpcError } from '../../../src/base/index.js';
import { clientStream, defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { onBothTransports } from './world.js';

const Files = defineService('files', {
  store: unary<Uint8Array, number>(),
  storeAll: clientStream<Uint8Array, number>(),
});

onBothTransports('the memory for messages of in-flight calls', (world) => {
  let memory: Quota;
  let stored: PromiseWithResolvers<void>;

  beforeEach(() => {
    memory = new Quota(4_000_000);
    stored = Promise.withResolvers();
    const files = implement(Files, {
      store: async (file) => {
        await stored.promise;
        return file.length;
      },
      storeAll: async (files) => {
        let bytes = 0;
        for await (const file of files) {
          await stored.promise;
          bytes += file.length;
        }
        return bytes;
      },
    });
    world().serve(files, { requestMemory: memory });
  });

  const reason = (error: RpcError): string => error.reason;

  // Compressed requests travel on a lane, and large ones on dedicated streams.
  for (const compress of [false, true]) {
    it(`is limited for each client${compress ? ', also for compressed requests' : ''}`, async () => {
      const channel = world().channel({ compression: { algorithm: 'gzip' } });
      channel.connect();
      await world().until('the hello', () => channel.hello !== undefined);
      const client = serviceClient(Files, channel);
      const calls = [1, 2].map(() => client.store(Buffer.alloc(900_000), { compress }));
      await world().until('two long messages', () => memory.total > 1_700_000);
      expect(await world().run(client.store(Buffer.alloc(900_000), { compress }).catch(reason))).to.equal('OVERLOADED');
      const short = client.store(Buffer.alloc(1_000));
      await world().until('a short message', () => world().rpc.inFlight === 3);
      stored.resolve();
      expect(await world().run(Promise.all([...calls, short]))).to.deep.equal([900_000, 900_000, 1_000]);
      expect(memory.total).to.equal(0);
    });
  }

  it('is held for a stream message until the handler requests the next one', async () => {
    const client = serviceClient(Files, world().channel());
    const call = client.storeAll([1, 2, 3].map(() => Buffer.alloc(1_000_000)));
    await world().until('two messages', () => memory.total > 1_900_000);
    expect(await world().run(client.storeAll([Buffer.alloc(900_000)]).catch(reason))).to.equal('OVERLOADED');
    stored.resolve();
    expect(await world().run(call)).to.equal(3_000_000);
    expect(memory.total).to.equal(0);
  });

  it('is released when the handler ends, not when its caller leaves', async () => {
    const client = serviceClient(Files, world().channel());
    const cancelling = new AbortController();
    const call = client.store(Buffer.alloc(900_000), { signal: cancelling.signal }).catch(reason);
    await world().until('a long message', () => memory.total > 800_000);
    cancelling.abort();
    expect(await world().run(call)).to.equal('CANCELLED_BY_CALLER');
    expect(memory.total).to.be.above(800_000);
    stored.resolve();
    await world().until('the end of the handler', () => memory.total === 0);
  });
});
