import { expect } from 'chai';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import { Cluster, formatAddress } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { Probe, probeService } from './support.js';

/** Waits for a condition; the test's own timeout bounds it. */
async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, 20));
}

describe('gossip in a cluster', () => {
  it('discovers all nodes, including a worker whose only seed is another worker', async () => {
    await using cluster = await Cluster.local({ directors: 3, workers: 2, services: [probeService('w')] });
    const [director] = cluster.directors;
    const [seed] = cluster.workers;
    const membership = await director?.membership();
    await until(() => membership?.liveCount === 5);
    const events: string[] = [];
    membership?.onEvent((event) => events.push('member' in event ? `${event.type} ${event.member.id}` : event.type));

    const newcomer = await cluster.addWorker({
      id: 'w9',
      join: formatAddress(seed!.address),
      listen: '0.0.0.0:0',
      tags: { zone: 'b' },
    });
    expect(newcomer.registered).to.equal(true);
    await until(() => events.includes('joined w9'));
    const client = await cluster.client();
    await until(() => client.workers().length === 3);
    expect(await client.service(Probe).whoami({}, { filter: 'zone=b' })).to.equal('w');
    const seen = membership?.members().find(({ id }) => id === newcomer.id);
    expect(seen).to.deep.include({ role: 'worker', state: 'alive', tags: { zone: 'b' } });

    await newcomer.drain({ timeoutMs: 60_000 });
    await until(() => events.includes('left w9'));
    expect(events).to.not.include('failed w9');
  });

  it('probes a worker on a wildcard address at a second address of its machine', async function () {
    if (process.platform !== 'linux') skip(this, 'only Linux has all of 127.0.0.0/8 without configuration');
    await using cluster = await Cluster.local({ directors: 1, workers: 0, services: [probeService('w')] });
    const [port] = await freePorts('0.0.0.0', 1);
    await cluster.addWorker({ id: 'w9', listen: `0.0.0.0:${port}`, advertise: `127.0.1.1:${port}` });
    const membership = await cluster.directors[0]?.membership();
    const seen = () => membership?.members().find(({ id }) => id === 'w9');
    await until(() => seen()?.roundTripMs !== undefined);
    expect(seen()).to.deep.include({ state: 'alive', address: { host: '127.0.1.1', port } });
    const client = await cluster.client();
    expect(await client.service(Probe).whoami({})).to.equal('w');
  });

  it('rotates its keys without interrupting any node', async () => {
    await using cluster = await Cluster.local({
      directors: 1,
      workers: 2,
      services: [probeService('w')],
      lease: { ttlMs: 600 },
      gossip: { profile: 'local' },
    });
    const membership = await cluster.directors[0]?.membership();
    const worker = await cluster.workers[0]?.membership();
    await until(() => membership?.liveCount === 3 && worker?.liveCount === 3);
    const [before] = membership?.keyring.keys() ?? [];
    const client = await cluster.client();
    await client.admin.rotateGossipKeys();
    const isRotated = (keys: readonly Uint8Array[] = []) => keys.length === 1 && !Buffer.from(keys[0]!).equals(before!);
    await until(() => isRotated(membership?.keyring.keys()) && isRotated(worker?.keyring.keys()));
    expect(cluster.directors[0]?.keyring?.keys()).to.deep.equal(worker?.keyring.keys());
    expect(membership?.members().map(({ state }) => state)).to.deep.equal(['alive', 'alive', 'alive']);
  });
});
