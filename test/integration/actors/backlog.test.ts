import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { Cluster, silentLogger, unary } from '../../../src/index.js';

describe('the backlog of an actor', () => {
  it('yields to the event loop', async () => {
    const Busy = defineActor('busy', { work: unary<void, number>(), open: unary<void, void>() });
    const queued = Promise.withResolvers<void>();
    let iterations = 0;
    const busy = implementActor(Busy, {
      state: () => 0,
      leaseMs: 60_000,
      handlers: {
        open: () => queued.resolve(),
        async work() {
          await queued.promise;
          setImmediate(() => iterations++);
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
          return iterations;
        },
      },
    });
    await using cluster = await Cluster.local({ workers: 1, services: [busy], logger: silentLogger });
    const client = await cluster.client();
    const calls = Promise.all([1, 2, 3].map(() => Busy.at(client, 'a').work()));
    await Busy.at(client, 'b').open();
    expect(await calls).to.have.members([0, 1, 2]);
  });
});
