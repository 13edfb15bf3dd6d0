import { expect } from 'chai';
import type { Clock } from '../../../src/base/index.js';
import {
  bidiStream,
  type CallContext,
  type CallOptions,
  clientStream,
  defineService,
  implement,
  type ServiceClient,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { collect, MemoryWorld } from './world.js';

/** Each method replies with the time that its handler has left. */
const Budget = defineService('budget', {
  unary: unary<Uint8Array | null, unknown>(),
  download: serverStream<null, unknown>(),
  upload: clientStream<null, unknown>(),
  exchange: bidiStream<null, unknown>(),
});

async function* remaining(_input: unknown, context: CallContext): AsyncGenerator<unknown> {
  yield context.remainingMs();
}

const budget = implement(Budget, {
  unary: (_input, context) => context.remainingMs(),
  download: remaining,
  upload: async (_inputs, context) => context.remainingMs(),
  exchange: remaining,
});

describe('a call in the tick in which its machine resumes from a suspend', () => {
  const options = { timeoutMs: 3_000 };
  type Client = ServiceClient<typeof Budget.methods, CallOptions>;
  const kinds: Record<string, (client: Client) => Promise<unknown>> = {
    unary: (client) => client.unary(null, options),
    'large unary': (client) => client.unary(new Uint8Array(200_000), options),
    'server stream': async (client) => (await collect(client.download(null, options)))[0],
    'client stream': (client) => client.upload([null], options),
    'bidirectional stream': async (client) => (await collect(client.exchange([null], options)))[0],
  };

  for (const [kind, call] of Object.entries(kinds)) {
    it(`has its whole timeout, as do later ones (${kind})`, async () => {
      const world = new MemoryWorld();
      let stoppedMs = 0;
      const clock: Clock = Object.assign(Object.create(world.clock), {
        nowMs: () => world.clock.nowMs() - stoppedMs,
        setTimer: world.clock.setTimer.bind(world.clock),
      });
      world.serve(budget);
      const channel = world.channel({ clock });
      const client = serviceClient(Budget, channel);
      await world.run(call(client));
      for (const suspendMs of [4_000, 100, 2_000]) {
        await world.pass(suspendMs);
        stoppedMs += suspendMs;
        for (const pauseMs of [1_000, 10_000, 0]) {
          expect(await world.run(call(client)), `after ${suspendMs} ms`).to.be.closeTo(3_000, 20);
          await world.pass(pauseMs);
        }
      }
      expect(channel.counters.retries).to.equal(0);
      await world.close();
    });
  }
});
