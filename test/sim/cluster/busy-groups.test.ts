import { expect } from 'chai';
import type { Director } from '../../../src/director/director.js';
import { ListMachine } from '../../support/list-machine.js';
import { SimulatedCluster } from './simulated-cluster.js';

const IDS = Array.from({ length: 20 }, (_, at) => at + 1);
const COMMANDS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** Event-loop iterations take no virtual time, so other simulations never reach the end of a time slice. */
describe('groups whose state machines take a millisecond for each entry, in virtual time', () => {
  for (const seed of ['one', 'two', 'three']) {
    it(`run in slices, and apply every command once, also when a director is killed (seed ${seed})`, async () => {
      const cluster = new SimulatedCluster(seed);
      const machines: ListMachine[][] = [];
      const directors = await cluster.directors(3, () => {
        const groups = IDS.map((id) => ({ id, machine: new ListMachine() }));
        machines.push(groups.map(({ machine }) => machine));
        return groups;
      });
      /** The state machines that have run since the event loop last did something else. */
      const ran = new Set<ListMachine>();
      let ranMax = 0;
      for (const machine of machines.flat()) {
        machine.onApply = () => {
          ran.add(machine);
          cluster.clock.standStill(1);
        };
      }
      const write = async (commands: readonly string[], living: number): Promise<void> => {
        const first = directors[0] as Director;
        const written = IDS.map(async (id) => {
          for (const command of commands) await first.group(id).propose(Buffer.from(command));
        });
        const awaited = machines.slice(0, living).flat();
        await cluster.until(() => {
          ranMax = Math.max(ranMax, ran.size);
          ran.clear();
          return awaited.every(({ items }) => items.at(-1) === commands.at(-1));
        });
        await cluster.run(Promise.all(written));
        ran.clear();
      };

      await write(COMMANDS.slice(0, 3), 3);
      cluster.kill(directors[2] as Director);
      const others = directors.slice(0, 2);
      await cluster.until(() => IDS.every((id) => others.some((other) => other.group(id).leadership.isLeading)));
      await cluster.clock.advance(100);
      await write(COMMANDS.slice(3), 2);

      for (const { items } of machines.slice(0, 2).flat()) expect(items).to.deep.equal(COMMANDS);
      // A slice has 5 ms, and the sum of five milliseconds may be rounded down.
      expect(ranMax).to.be.within(5, 6);
    });
  }
});
