import { expect } from 'chai';
import { ClientMachine } from './client-machine.js';
import type { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { WorkerMachine } from './worker-machine.js';
import { World } from './world.js';

describe('a director that was removed from the cluster, in virtual time', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  it('transfers leadership before it exits, and replies to the request for its removal', async () => {
    for (const seed of [1, 2]) {
      const world = new World(seed, GOOD_WEATHER);
      for (const machine of world.machines) machine.start();
      await world.run(4_000);
      const leader = world.leader as DirectorMachine;
      const lead = () => world.leader !== undefined && world.leader !== leader;
      let answer: string | undefined;
      void world.clients[0]?.client?.admin.removeDirector(leader.id).then(([change]) => {
        answer = change?.unchanged ?? 'removed';
      });
      expect(await world.run(300, lead), `${leader.id} leads in seed ${seed}`).to.equal(true);
      await world.run(1_000);
      expect(answer, `seed ${seed}`).to.equal('removed');
      const named = world.leader?.cluster?.directory.addresses;
      expect(named, 'the directors of which clients are told').to.have.lengthOf(2);
    }
  }).timeout(0);

  it('while it was partitioned redirects a new client and a new worker that know no other director', async () => {
    const world = new World(1, GOOD_WEATHER);
    for (const machine of world.machines) machine.start();
    await world.run(3_000);
    const removed = world.directors.find((director) => director !== world.leader) as DirectorMachine;
    for (const other of world.machines) {
      world.cut(removed, other);
      world.cut(other, removed);
    }
    void world.clients[0]?.client?.admin.removeDirector(removed.id);
    await world.run(5_000);
    world.someDirectors = () => [removed.advertised];
    const newcomers = [new ClientMachine(world, 'client', 'c9'), new WorkerMachine(world, 'worker', 'w9')];
    for (const machine of newcomers) machine.start();
    expect(await world.run(5_000, () => newcomers.every(({ hasJoined }) => hasJoined))).to.equal(true);
  }).timeout(0);

  it('while it was down reports that when it restarts, and serves nobody', async () => {
    const world = new World(1, GOOD_WEATHER);
    for (const machine of world.machines) machine.start();
    await world.run(3_000);
    const removed = world.directors.find((director) => director !== world.leader) as DirectorMachine;
    removed.kill();
    const admin = world.clients[0]?.client?.admin;
    let isOut = false;
    void admin?.removeDirector(removed.id).then(() => {
      isOut = true;
    });
    expect(await world.run(10_000, () => isOut)).to.equal(true);
    removed.start();
    expect(await world.run(5_000, () => removed.failures.length > 0 || removed.isServing)).to.equal(true);
    expect(removed.isServing).to.equal(false);
    expect(removed.failures.at(-1)).to.match(/was removed from the cluster/);
  }).timeout(0);
});
