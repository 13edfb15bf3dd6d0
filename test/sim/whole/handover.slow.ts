import { expect } from 'chai';
import type { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

type Cause = (world: World, leader: DirectorMachine) => unknown;

const CAUSES: readonly (readonly [string, Cause, RegExp])[] = [
  ['a full disk', (_world, leader) => leader.setDisk({ freeBytes: 0 }), /its disk is full/],
  [
    'a stalled disk',
    (_world, leader) => leader.setDisk({ isStalled: true }),
    /its disk has not finished a write for \d+ ms/,
  ],
  [
    'the request of an operator',
    ({ clients, directors }, leader) =>
      clients[0]?.client?.admin.transferLeadership(directors.find((other) => other !== leader)!.id),
    /c1 requested it/,
  ],
  [
    'the removal of the leader',
    ({ clients }, leader) => clients[0]?.client?.admin.removeDirector(leader.id),
    /it was removed from the group/,
  ],
];

describe('the old and the new leader both log as the reason for a leadership transfer', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  for (const [name, cause, reason] of CAUSES) {
    it(name, async () => {
      const lines: string[] = [];
      const world = new World(1, GOOD_WEATHER, ({ id }) => {
        const note = (_fields: object, message: string): void => void lines.push(`${id}: ${message}`);
        return { debug: note, info: note, warn: note, error: note };
      });
      for (const machine of world.machines) machine.start();
      await world.run(3_000);
      const old = world.leader as DirectorMachine;
      cause(world, old);
      expect(await world.run(30_000, () => (world.leader ?? old) !== old)).to.equal(true);
      const lineWith = (start: string) => lines.findLast((line) => line.startsWith(start));
      expect(lineWith(`${old.id}: this director stepped down as leader`)).to.match(reason);
      expect(lineWith(`${world.leader?.id}: this director leads the group: ${old.id} transferred leadership`)).to.match(
        reason,
      );
    });
  }
});
