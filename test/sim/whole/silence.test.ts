import { expect } from 'chai';
import { nodeId } from '../../../src/base/index.js';
import { NodeService } from '../../../src/node/index.js';
import { methodRef } from '../../../src/rpc/index.js';
import { registrationOf } from '../cluster/simulated-cluster.js';
import type { DirectorMachine } from './director-machine.js';
import { GOOD_WEATHER, type WorldOptions } from './options.js';
import { usePlainSignals } from './plain-signals.js';
import { World } from './world.js';

describe('nodes detect and log, in virtual time', () => {
  let restoreSignals: () => void;
  before(() => {
    restoreSignals = usePlainSignals();
  });
  after(() => restoreSignals());

  async function started(options: Partial<WorldOptions> = {}) {
    const lines: string[] = [];
    const world = new World(1, { ...GOOD_WEATHER, ...options }, ({ id }) => {
      const note = (_fields: object, message: string): void => void lines.push(`${id}: ${message}`);
      return { debug: () => undefined, info: note, warn: note, error: note };
    });
    for (const machine of world.machines) machine.start();
    await world.run(3_000);
    const says = (pattern: RegExp) => () => lines.some((line) => pattern.test(line));
    return { world, says };
  }

  it('a silent worker after the time of the option that the warning names', async () => {
    // Clients do not warn of a worker whose lease has expired first.
    const { world, says } = await started({ settings: { rpc: { silenceMs: 2_000 }, lease: { ttlMs: 10_000 } } });
    world.workers[0]?.pause();
    const warns = says(/^c\d: nothing received from the worker for 2000 ms \(rpc\.silenceMs\)/);
    expect(await world.run(1_500, warns)).to.equal(false);
    expect(await world.run(3_000, warns)).to.equal(true);
  });

  it('a restarted director promptly, even if the first new handshake came too early', async () => {
    const { world } = await started({ directors: 1, hasResets: false });
    const [director] = world.directors as [DirectorMachine];
    const { channels } = registrationOf(world.workers[0]!.worker!).directors;
    const target = { address: director.address, role: 'director', id: nodeId('d1') } as const;
    const ping = () => channels.ask(target, methodRef(NodeService, 'ping'), {}, { timeoutMs: 10_000 });
    void ping();
    await world.run(1_500);
    director.kill();
    let hasEnded = false;
    const end = (): void => {
      hasEnded = true;
    };
    ping().then(end, end);
    await world.run(600);
    director.start();
    expect(await world.run(1_500, () => hasEnded)).to.equal(true);
  });

  it('a silent leader, and how long the director itself was paused', async () => {
    const { world, says } = await started();
    const leader = world.leader as DirectorMachine;
    const followers = world.directors.filter((director) => director !== leader);
    leader.kill();
    // A message that arrived during the pause would restart the election timeout.
    await world.run(50);
    for (const follower of followers) follower.pause();
    // The log counts the pause from the end of the election timeout, which is random.
    await world.run(3_000);
    for (const follower of followers) follower.resume();
    const tells = says(
      /no leader is known; the last message from d\d arrived \d+ ms ago \(this process was paused for \d{4} ms\)/,
    );
    expect(await world.run(3_000, tells)).to.equal(true);
  });
});
