import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { unary } from '../../../src/rpc/index.js';
import { SimulatedCpu } from '../overload/simulated-cpu.js';
import { ActorCluster } from './actor-cluster.js';

const Index = defineActor('index', { size: unary<void, number>() });

describe('actors whose activation computes', () => {
  for (const where of ['state', 'handler']) {
    it(`in the ${where} function are all activated once, under one lease`, async () => {
      const sim = new ActorCluster('computing-loads');
      let builds = 0;
      const build = (): number => {
        builds += 1;
        cpu.compute(250);
        return 1;
      };
      const indexes = implementActor(Index, {
        state: () => (where === 'state' ? build() : 1),
        handlers: { size: ({ state }) => (where === 'handler' ? build() : state) },
      });
      await sim.begin(1, [indexes]);
      const cpu = new SimulatedCpu(sim.clock, sim.process(sim.worker('w1', [indexes])));
      const client = sim.client('caller');
      await sim.pass(5_000);
      const calls = Array.from({ length: 32 }, (_, key) => Index.at(client, `${key}`).size());
      expect(await sim.run(Promise.all(calls))).to.deep.equal(Array(32).fill(1));
      expect(builds).to.equal(32);
    });
  }
});
