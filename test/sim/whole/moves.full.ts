import { expect } from 'chai';
import type { ClientMachine } from './client-machine.js';
import type { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import type { WorkerMachine } from './worker-machine.js';
import { World } from './world.js';

/** The machine stops, and restarts at an address that no node knows. */
async function move(world: World, machine: DirectorMachine): Promise<void> {
  machine.kill();
  machine.host = world.newHost();
  await world.run(300);
  machine.start();
}

describe('a director that restarts at a new address, in virtual time', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  it('finds a leader that has moved too, through the one that has not', async () => {
    for (const seed of [1, 2]) {
      const world = new World(seed, GOOD_WEATHER);
      for (const machine of world.machines) machine.start();
      await world.run(2_000);
      const [first, second, third] = world.directors as [DirectorMachine, DirectorMachine, DirectorMachine];
      third.kill();
      await move(world, second);
      while (world.leader !== second) {
        first.kill();
        first.start();
        await world.run(1_500);
      }
      await move(world, third);
      const startedMs = world.nowMs;
      await world.run(20_000, () => third.metadata?.group.leadership.leader === second.id);
      expect(world.nowMs - startedMs, `seed ${seed}`).to.be.at.most(1_500);
    }
  }).timeout(0);

  it('is found by a client and a worker that were partitioned while all directors moved', async () => {
    const world = new World(1, GOOD_WEATHER);
    for (const machine of world.machines) machine.start();
    await world.run(3_000);
    const [worker, client] = [world.workers[0] as WorkerMachine, world.clients[0] as ClientMachine];
    const cutOff = (director: DirectorMachine): void => {
      for (const machine of [worker, client]) {
        world.cut(machine, director);
        world.cut(director, machine);
      }
    };
    for (const director of world.directors) cutOff(director);
    for (const director of world.directors) {
      const moved = move(world, director);
      cutOff(director);
      await moved;
      await world.run(5_000);
    }
    world.heal();
    const isBack = (): boolean =>
      client.client?.stats().directorConnected === true && worker.worker?.registered === true;
    expect(isBack()).to.equal(false);
    const startedMs = world.nowMs;
    await world.run(60_000, isBack);
    expect(world.nowMs - startedMs).to.be.at.most(5_000);
  }).timeout(0);

  it('is found by workers and clients without reconfiguration when all directors have moved together', async () => {
    const world = new World(1, GOOD_WEATHER);
    for (const machine of world.machines) machine.start();
    await world.run(3_000);
    world.knowsAddresses = true;
    for (const director of world.directors) {
      director.kill();
      director.host = world.newHost();
    }
    await world.run(300);
    for (const director of world.directors) director.start();
    const startedMs = world.nowMs;
    const isBack = (): boolean =>
      world.clients.every(({ client }) => client?.stats().directorConnected === true) &&
      world.workers.every(({ worker }) => worker?.registered === true);
    await world.run(6_000);
    await world.run(60_000, isBack);
    expect(world.nowMs - startedMs).to.be.at.most(10_000);
  }).timeout(0);
});
