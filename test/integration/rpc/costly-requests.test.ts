import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { FLAG, FRAME } from '../../../src/rpc/wire/frame.js';
import { frame, framesOf, head, message, RawClient } from './raw-peer.js';
import { MemoryWorld } from './world.js';

const Target = defineService('target', { count: unary<unknown[], number>() });

describe('a server that receives many small requests that decompress to a large size', () => {
  it('spreads them over many event-loop iterations, and serves other clients in between', async () => {
    // Each iteration ends after the first compressed frame, as if that frame had used up its time slice.
    const world = new MemoryWorld({ isTurnOver: () => true });
    const order: string[] = [];
    world.serve(
      implement(Target, {
        count: (input, { peer }) => {
          order.push(peer.id === 'c1' && input.length > 1 ? 'costly' : 'honest');
          return input.length;
        },
      }),
    );
    const honest = serviceClient(Target, world.channel());
    await world.run(honest.count([]));
    const attacker = await RawClient.greet(world);
    const lane = attacker.lane();
    const plain = message(Array.from({ length: 50_000 }, () => 0));
    const prefix = Buffer.alloc(5);
    prefix[0] = 1;
    prefix.writeUInt32BE(plain.length, 1);
    const body = Buffer.concat([head('target.count'), prefix, gzipSync(plain)]);
    const count = 100;
    const requests = Array.from({ length: count }, (_, i) =>
      frame(FRAME.REQUEST, FLAG.NAMED | FLAG.COMPRESSED, i + 1, body),
    );
    attacker.send(lane, ...requests);
    const answer = honest.count([1]);
    expect(await world.run(answer)).to.equal(1);
    expect(order.lastIndexOf('honest')).to.be.below(count / 2);
    await world.until('all replies', () => framesOf(lane.data).length === count);
    await world.close();
  });
});
