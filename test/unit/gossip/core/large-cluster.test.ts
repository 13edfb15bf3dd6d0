import { expect } from 'chai';
import type { GossipEffects } from '../../../../src/gossip/core/effects.js';
import type { GossipCore } from '../../../../src/gossip/core/gossip-core.js';
import { mergeEntries } from '../../../../src/gossip/merge-entries.js';
import { SimulatedClock } from '../../../../src/testing/index.js';
import { testGossipOptions } from '../../../support/options.js';
import { coreOfPod, podsOf } from './many-members.js';

function effectsUntil(core: GossipCore, endMs: number): GossipEffects[] {
  const effects: GossipEffects[] = [];
  while (core.nextDeadlineMs() <= endMs) {
    core.tick(core.nextDeadlineMs());
    effects.push(core.drain());
  }
  return effects;
}

describe('the gossip core in a large cluster', () => {
  it('does not gossip the member list that it has received, unlike in a small one', async () => {
    const relays = async (members: number): Promise<boolean> => {
      const core = coreOfPod(members);
      const reply = coreOfPod(0, podsOf(members)).answerExchange(core.beginExchange(), 0);
      await mergeEntries(reply, { core, clock: new SimulatedClock(), pump: () => undefined });
      expect(core.liveCount).to.equal(members + 1);
      const sent = effectsUntil(core, 400).flatMap(({ datagrams }) => datagrams.flatMap(({ messages }) => messages));
      return sent.some(({ type }) => type === 'alive');
    };
    expect([await relays(20), await relays(300)]).to.deep.equal([true, false]);
  });

  it('sends departures to a member that has missed them, but hardly any to a new node', () => {
    const pods = podsOf(400);
    const seed = coreOfPod(0, pods);
    const entries = pods.slice(200).map((lastAlive) => ({ state: 'left' as const, lastAlive }));
    seed.acceptPush({ sender: seed.self.id, entries }, 0);
    const departuresFor = (core: GossipCore) =>
      seed.answerExchange(core.beginExchange(), 0).entries.filter(({ state }) => state === 'left');
    expect(departuresFor(coreOfPod(1, pods))).to.have.length(200);
    expect(departuresFor(coreOfPod(400))).to.have.length.below(5);
  });

  it('rarely contacts a seed that is given by name', () => {
    const contacts = (members: number): number => {
      const options = { ...testGossipOptions(), reconnectIntervalMs: 10 };
      const core = coreOfPod(0, podsOf(members), options);
      core.join([{ host: 'directors', port: 7_401 }], 0);
      const exchanges = effectsUntil(core, 1_000).flatMap((effects) => effects.exchanges);
      return exchanges.filter(({ cause }) => cause === 'join').length;
    };
    expect(contacts(20)).to.equal(100);
    expect(contacts(1_280)).to.be.within(2, 20);
  });

  it('does not ask the other seeds if it has left while it waited for the first', () => {
    const core = coreOfPod(0);
    core.leave(0);
    core.drain();
    core.join([{ host: 'directors', port: 7_401 }], 0);
    expect(effectsUntil(core, 1_000).flatMap(({ exchanges }) => exchanges)).to.deep.equal([]);
  });
});
