import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import { Cluster, silentLogger } from '../../../src/index.js';
import { defineService, implement, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { errorOfHandler } from '../../support/handler-error.js';
import { errorOf } from '../cluster/support.js';
import { collect, failureOf, MemoryWorld } from '../rpc/world.js';

const Feed = defineService('feed', { silent: serverStream<null, null>(), read: unary<null, unknown>() });

describe("an error that a handler's own client has created", () => {
  it('is withheld for a stream on a plain channel', async () => {
    const world = new MemoryWorld();
    const own = serviceClient(Feed, world.channel());
    world.serve(
      implement(Feed, {
        async *silent(_input, { signal }) {
          await new Promise((resolve) => signal.addEventListener('abort', resolve));
          yield null;
        },
        read: () => collect(own.silent(null, { timeoutMs: 100 })),
      }),
    );
    try {
      const error = RpcError.from(await world.run(failureOf(serviceClient(Feed, world.channel()).read(null))));
      expect(error).to.include({ reason: 'DEADLINE', message: 'the handler of feed.read failed with DEADLINE' });
      expect(error.failureId).to.match(/^[0-9a-f]{16}$/);
    } finally {
      await world.close();
    }
  });

  it('is withheld outside a call, if the client finds no worker or no director', async () => {
    await using silent = createSocket('udp4').bind(0, '127.0.0.1');
    await once(silent, 'listening');
    const directors = `127.0.0.1:${silent.address().port}`;
    const transport = { protocol: 'quic' } as const;
    await using cluster = await Cluster.local({ workers: 0, services: [], transport, logger: silentLogger });
    const client = await cluster.client();
    const errors = {
      NO_WORKER: await errorOf(Promise.try(() => client.registry.selectWorker('tenant=ann'))),
      CONNECT_FAILED: await errorOf(cluster.client({ directors, connectTimeoutMs: 100 })),
    };
    for (const [reason, error] of Object.entries(errors)) {
      expect(errorOfHandler(error).message).to.equal(`the handler of demo.run failed with ${reason}`);
    }
  });
});
