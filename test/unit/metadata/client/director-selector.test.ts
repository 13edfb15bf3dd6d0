import { expect } from 'chai';
import { Prng, parseAddress } from '../../../../src/base/index.js';
import { DirectorSelector } from '../../../../src/metadata/client/requests/director-selector.js';
import type { ChannelPool } from '../../../../src/rpc/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('the directors that a client of the metadata knows', () => {
  const channels = { isConnected: () => false } as unknown as ChannelPool;

  function selectorOf(...ports: number[]): DirectorSelector {
    const seeds = ports.map((port) => parseAddress(`127.0.0.1:${port}`));
    return new DirectorSelector(seeds, channels, new SimulatedClock(), new Prng('links'));
  }

  it('are those that are named now, the given ones, and the one in use, however often all have moved', () => {
    const selector = selectorOf(1);
    for (let port = 100; port < 1_000; port += 3) {
      const directors = [port, port + 1, port + 2].map((each) => `127.0.0.1:${each}`);
      selector.learn('director', directors);
      expect(selector.follow(directors[1] as string, port)).to.equal(true);
      expect([...selector.all()].map(({ address }) => address)).to.include.members(['127.0.0.1:1', ...directors]);
      expect(selector.size).to.be.at.most(5);
    }
  });

  it('stay when another source still names them', () => {
    const selector = selectorOf(1, 2);
    selector.learn('director', ['127.0.0.1:3']);
    selector.learn('client', ['127.0.0.1:1', '127.0.0.1:2', '127.0.0.1:3']);
    selector.learn('director', []);
    expect(selector.size).to.equal(3);
  });
});
