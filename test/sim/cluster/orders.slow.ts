import { expect } from 'chai';
import { SingleDirector } from '../../../src/admin/director-client.js';
import { ClusterAdmin } from '../../../src/admin/index.js';
import type { RpcError } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import type { Director } from '../../../src/director/director.js';
import { testIdentity } from '../../../src/testing/index.js';
import { ListMachine } from '../../support/list-machine.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

function isLeading(director: Director): boolean {
  return metadataOf(director).group.leadership.isLeading;
}

function runtimeOf(director: Director): ClusterRuntime {
  return (director as unknown as { readonly cluster: ClusterRuntime }).cluster;
}

/** Three directors and an operator, who is connected to one of them. */
async function started(seed: string) {
  const cluster = new SimulatedCluster(seed);
  const directors = await cluster.directors(3);
  const operator = cluster.client('operator');
  await cluster.until(() => operator.registry.connected);
  await cluster.clock.advance(5_000);
  const { id } = await cluster.run(operator.status());
  const asked = directors.find((director) => director.id === id) as Director;
  return { cluster, directors, operator, asked };
}

const ORDERS: Readonly<Record<string, (admin: ClusterAdmin, other: string, lost: string) => Promise<unknown>>> = {
  add: (admin) => admin.addDirector('d4'),
  remove: (admin, _, lost) => admin.removeDirector(lost),
  demote: (admin, _, lost) => admin.demoteDirector(lost),
  transfer: (admin, other) => admin.transferLeadership(other),
  rotateTicketKeys: (admin) => admin.rotateTicketKeys(),
  access: (admin) => admin.setAccess('client:web', ['read:*']),
};

describe('admin requests, in virtual time', () => {
  for (const [name, order] of Object.entries(ORDERS)) {
    it(`are executed by another director when the receiving one is lost: ${name}`, async () => {
      for (const which of ['asked', 'leading'] as const) {
        const { cluster, directors, operator, asked } = await started(`${name} ${which}`);
        const lost = which === 'asked' ? asked : (directors.find(isLeading) as Director);
        const other = directors.find((director) => director !== lost && !isLeading(director)) as Director;
        cluster.kill(lost);
        await cluster.run(order(operator.admin, other.id, lost.id), 10_000);
      }
    });
  }

  it('to lead fail long before their timeout if the director is down, but wait for one that is briefly paused', async () => {
    const { cluster, directors, operator } = await started('dead heir');
    const [paused, dead] = directors.filter((director) => !isLeading(director)) as [Director, Director];
    cluster.pause(paused);
    await cluster.clock.advance(1_000);
    const transfer = operator.admin.transferLeadership(paused.id);
    await cluster.clock.advance(1_000);
    cluster.resume(paused);
    await cluster.run(transfer);
    cluster.kill(dead);
    const error = await cluster.run(operator.admin.transferLeadership(dead.id).catch(String), 6_000);
    expect(error).to.include(`director ${dead.id} does not answer`);
  });

  it('can be retried, and then report that nothing changed', async () => {
    const { cluster, operator } = await started('again');
    const { admin } = operator;
    const unchanged = async (change: ReturnType<ClusterAdmin['addDirector']>) =>
      (await cluster.run(change))[0]?.unchanged;
    expect(await unchanged(admin.addDirector('d4'))).to.equal(undefined);
    expect(await unchanged(admin.addDirector('d4'))).to.match(/d4 is already a member/);
    expect(await unchanged(admin.demoteDirector('d4'))).to.match(/d4 is already a learner/);
    expect(await unchanged(admin.removeDirector('d4'))).to.equal(undefined);
    expect(await unchanged(admin.removeDirector('d4'))).to.match(/d4 is not a member; the members are d1, d2, d3/);
    expect(await unchanged(admin.promoteDirector('d1'))).to.match(/d1 is already a voter/);
  });

  it('remove the leader that received them, although it exits before it can reply', async () => {
    const { cluster, directors, operator, asked } = await started('itself');
    await cluster.run(operator.admin.transferLeadership(asked.id));
    void asked.failed.then(() => cluster.kill(asked));
    await cluster.run(operator.admin.removeDirector(asked.id), 10_000);
    const left = directors.filter((director) => director !== asked);
    await cluster.until(() => left.every((director) => director.status().groups[0]?.members.length === 2));
  });

  it('cannot deny the certificate of a director that the majority needs', async () => {
    const { cluster, directors, operator, asked } = await started('deny');
    const [other, down] = directors.filter((director) => director !== asked) as [Director, Director];
    const deny = ({ id }: Director) => operator.admin.denyCertificate(testIdentity('director', id).fingerprint);
    cluster.kill(down);
    for (const needed of [asked, other]) {
      expect(await cluster.run(deny(needed).catch(String))).to.include(`flotilla member remove ${down.id}`);
    }
    expect(await cluster.run(operator.admin.deniedCertificates())).to.deep.equal([]);
    await cluster.run(deny(down));
    await cluster.run(operator.admin.removeDirector(down.id));
    expect(await cluster.run(deny(other).catch(String))).to.include(`${other.id} is needed`);
    await cluster.run(operator.admin.removeDirector(other.id));
    await cluster.run(deny(other));
    await cluster.run(operator.metadata.put('key', 'value'));
  });

  it('cannot deny the certificates of two directors concurrently', async () => {
    const { cluster, directors, operator, asked } = await started('deny two');
    const denials = directors
      .filter((director) => director !== asked)
      .map(({ id }) => operator.admin.denyCertificate(testIdentity('director', id).fingerprint));
    const outcomes = await cluster.run(Promise.allSettled(denials));
    expect(outcomes.map(({ status }) => status)).to.have.members(['fulfilled', 'rejected']);
    await cluster.run(operator.metadata.put('key', 'value'));
  });

  it('to leave only the metadata group do not stop the majority of another', async () => {
    const cluster = new SimulatedCluster('one group');
    const [d1] = (await cluster.directors(3, () => [{ id: 1, machine: new ListMachine() }])) as [Director];
    const { admin } = cluster.client('operator');
    await cluster.run(d1.group(1).propose(Buffer.from('a')));
    await cluster.run(admin.removeDirector('d3', { group: 0 }));
    expect(await cluster.run(admin.removeDirector('d2', { group: 0 }).catch(String))).to.include('member remove d3');
    await cluster.clock.advance(10_000);
    await cluster.run(d1.group(1).propose(Buffer.from('b')));
    await cluster.run(admin.removeDirector('d3'));
    await cluster.run(admin.removeDirector('d2'));
  });

  it('cannot deny a director that a user group needs, unless that group is down already', async () => {
    const cluster = new SimulatedCluster('user group');
    const directors = await cluster.directors(5, () => [{ id: 1, machine: new ListMachine() }]);
    const { admin } = cluster.client('operator');
    await cluster.run(directors[0]!.group(1).propose(Buffer.from('a')));
    await cluster.run(admin.transferLeadership('d1', { group: 0 }));
    await cluster.run(admin.transferLeadership('d5', { group: 1 }));
    for (const id of ['d1', 'd2', 'd3']) await cluster.run(admin.demoteDirector(id, { group: 1 }));
    await cluster.clock.advance(1_000);
    const deny = () => admin.denyCertificate(testIdentity('director', 'd4').fingerprint, '', { timeoutMs: 10_000 });
    expect(await cluster.run(deny().catch(String))).to.include('d4 is needed');
    cluster.kill(directors[4]!);
    await cluster.clock.advance(5_000);
    await cluster.run(deny());
    expect(await cluster.run(admin.deniedCertificates())).to.have.length(1);
  });

  it('cannot deny a director that is needed because another was restarted without its user groups', async () => {
    const cluster = new SimulatedCluster('without groups', {}, 65_536);
    const [d1, , d3] = await cluster.directors(3, () => [{ id: 1, machine: new ListMachine() }]);
    const { admin } = cluster.client('operator');
    await cluster.run(d1!.group(1).propose(Buffer.from('a')));
    await cluster.run(admin.transferLeadership('d1'));
    cluster.kill(d3!);
    await cluster.clock.advance(2_000);
    await cluster.run((await cluster.restarted(3, 3)).begin());
    await cluster.clock.advance(10_000);
    const denial = admin.denyCertificate(testIdentity('director', 'd2').fingerprint);
    expect(await cluster.run(denial.catch(String))).to.include('no answer from d3');
    await cluster.run(d1!.group(1).propose(Buffer.from('b')));
  });

  it('do not remove a director that is needed because the disk of another is full', async () => {
    const cluster = new SimulatedCluster('full disk', {}, 65_536);
    const [, , full] = (await cluster.directors(3)) as [Director, Director, Director];
    const { admin, metadata } = cluster.client('operator');
    await cluster.run(admin.transferLeadership('d1'));
    cluster.diskOf(full).capacityBytes = 0;
    for (let at = 0; at < 200; at += 1) await cluster.run(metadata.put(`key${at}`, 'x'.repeat(2_000)));
    expect(await cluster.run(admin.removeDirector('d2').catch(String))).to.include('no space on the disk of d3');
    await cluster.run(admin.removeDirector('d3'));
    await cluster.run(metadata.put('key', 'value'));
  });

  it('to add an existing member do not replace its address', async () => {
    const { cluster, directors, operator } = await started('address');
    const follower = directors.find((director) => !isLeading(director)) as Director;
    const addresses = () => directors.map((director) => runtimeOf(director).addresses.toRecord());
    const before = addresses();
    await cluster.run(operator.admin.addDirector(follower.id, '10.9.9.9:7401'));
    expect(addresses()).to.deep.equal(before);
  });

  it('to one director fail promptly when it dies, and report that they may have been executed', async () => {
    const { cluster, asked } = await started('one');
    const target = { address: asked.address, role: 'director', id: undefined } as const;
    const admin = new ClusterAdmin(new SingleDirector(cluster.channels(), target, cluster.clock));
    await cluster.run(admin.addDirector('d4'));
    // It waits for d4 to catch up, but d4 is not running.
    const order = admin.promoteDirector('d4').catch((error: RpcError) => error);
    await cluster.clock.advance(10_000);
    cluster.kill(asked);
    expect(await cluster.run(order, 10_000)).to.include({ reason: 'CONNECTION_LOST', maybeExecuted: true });
  });

  it('for status and members wait while the client switches to another director', async () => {
    const { cluster, operator, asked } = await started('questions');
    cluster.kill(asked);
    const questions = (client: ClusterClient) => Promise.all([client.status(), client.members()]);
    const early = questions(operator);
    await cluster.until(() => !operator.registry.connected);
    const between = questions(operator);
    for (const [status, members] of await cluster.run(Promise.all([early, between]), 10_000)) {
      expect(status.id).to.not.equal(asked.id);
      expect(members).to.have.length(3);
    }
  });
});
