import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { Informants } from '../../../src/discovery/informants.js';
import type { ChannelPool, ChannelTarget } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

const WORKERS = Array.from({ length: 100 }, (_, at) => ({ address: { host: 'w', port: at + 1 } }) as ChannelTarget);

/** Returns the ports that a node asks in a search of 8 s. */
async function askedBy({ isAffordable = true, gossips = false }): Promise<number[]> {
  const clock = new SimulatedClock();
  const asked: number[] = [];
  const ask = async ({ address }: ChannelTarget) => asked.push(address.port);
  const channels = { ask, isAffordable: () => isAffordable } as unknown as ChannelPool;
  const gossipedDirectors = gossips ? () => [] : undefined;
  const informants = new Informants({ channels, clock, random: new Prng('informants'), gossipedDirectors });
  for (let step = 0; step < 16; step += 1) {
    await informants.ask(WORKERS);
    await clock.advance(500);
  }
  return asked;
}

describe('the queries for moved directors', () => {
  it('back off, and stay with the nodes that answer', async () => {
    const asked = await askedBy({});
    expect(asked.length).to.be.within(8, 12);
    expect(new Set(asked).size).to.equal(2);
  });

  it('pause while peers are slow', async () => {
    expect(await askedBy({ isAffordable: false })).to.deep.equal([]);
  });

  it('are left to a few members of a large gossip cluster', async () => {
    expect((await askedBy({ gossips: true })).length).to.be.at.most(2);
  });
});
