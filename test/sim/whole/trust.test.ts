import { expect } from 'chai';
import { nodeId, RpcError } from '../../../src/base/index.js';
import { GossipService } from '../../../src/gossip/index.js';
import { isOwnedLease } from '../../../src/metadata/protocol/lease-id.js';
import { methodRef } from '../../../src/rpc/index.js';
import { registrationOf } from '../cluster/simulated-cluster.js';
import type { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

describe('certificate security, in virtual time', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  it('assigns owners even to the first sessions of a new cluster, before its feature level is raised', async () => {
    const world = new World(1, { ...GOOD_WEATHER, diskMsMax: 100 });
    for (const machine of world.machines) machine.start();
    const serving = () => world.directors.find(({ isServing }) => isServing);
    await world.run(10_000, () => serving() !== undefined);
    expect(serving()?.metadata?.machine.level).to.equal(1);
    let id = 0;
    void serving()
      ?.director?.metadata.lease(5_000)
      .then((lease) => {
        id = lease.id;
      });
    await world.run(10_000, () => id > 0);
    expect(isOwnedLease(id), `lease ${id}`).to.equal(true);
  }).timeout(0);

  it('rotates the session ticket keys when a certificate is denied', async () => {
    const world = await started();
    const keyOf = () => world.leader?.cluster?.ticketKeys.forWorker(nodeId('w1'), nodeId('w1'))?.key;
    const before = keyOf();
    expect(before).to.have.lengthOf(48);
    void world.clients[0]?.client?.admin.denyCertificate('ab'.repeat(32));
    await world.run(1_000);
    expect(keyOf()).to.have.lengthOf(48).and.not.deep.equal(before);
  }).timeout(0);

  it('withholds the gossip keys at a director that is starting and has no deny list yet', async () => {
    const world = await started();
    const [first] = world.directors as [DirectorMachine];
    const { channels } = registrationOf(world.workers[0]!.worker!).directors;
    const ask = async (): Promise<string> => {
      let outcome = '';
      const target = { address: first.address, role: 'director', id: undefined } as const;
      void channels
        .ask(target, methodRef(GossipService, 'secrets'), {}, { timeoutMs: 5_000, waitForReady: true })
        .then(
          () => 'the keys',
          (error: unknown) => RpcError.from(error).message,
        )
        .then((text) => {
          outcome = text;
        });
      await world.run(6_000, () => outcome !== '');
      return outcome;
    };
    expect(await ask()).to.equal('the keys');
    for (const director of world.directors) director.kill();
    first.start();
    await world.run(6_000);
    expect(await ask()).to.equal('the node does not know the deny list yet');
  }).timeout(0);
});

async function started(): Promise<World> {
  const world = new World(1, GOOD_WEATHER);
  for (const machine of world.machines) machine.start();
  await world.run(3_000);
  return world;
}
