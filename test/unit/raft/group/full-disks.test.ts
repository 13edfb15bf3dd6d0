import { expect } from 'chai';
import type { Logger, NodeId } from '../../../../src/base/index.js';
import { encodeRequest, type KvCommand, KvMachine } from '../../../../src/metadata/index.js';
import { SPACE_LEVEL } from '../../../../src/raft/index.js';
import { systemCrc32 } from '../../../../src/system/index.js';
import { DiskStores } from '../../../support/disk-stores.js';
import { GroupCluster, type GroupNode } from '../../../support/group-cluster.js';

describe('raft/group: full disks', () => {
  it('a leader whose disk is full hands over to a director with free space, and no command is rejected', async () => {
    const { cluster, fill, lines } = await onDisks();
    const full = await cluster.leader();
    fill(full);
    const proposer = cluster.others(full)[0] as GroupNode<KvMachine>;
    for (let at = 0; at < 100; at += 1) {
      const { group } = at % 2 === 0 ? full : proposer;
      expect(await cluster.run(rejectionOf(group.propose(put(`k${at}`, 2_000))))).to.equal('none');
    }
    const leader = await cluster.leader();
    expect(leader).to.not.equal(full);
    expect(lines.join('\n')).to.include(
      `${full.node}: the disk of this director is full, so it transfers leadership to ${leader.node}: free space here`,
    );
    expect(full.group.status().isDiskFull).to.equal(true);
    await cluster.clock.advance(60_000);
    expect((await cluster.leader()).node, 'nobody hands back').to.equal(leader.node);
  });

  it('when no other disk has space, the leader stays, reports which disks are full, and resumes when space is freed', async () => {
    const { cluster, stores, fill } = await onDisks();
    const leader = await cluster.leader();
    for (const one of cluster.nodes) fill(one);
    const { rejection } = await writeUntilRejected(cluster, leader);
    expect(rejection).to.match(
      /^the disks of .* are full: free space there, or delete keys and compact their history$/,
    );
    await cluster.until(() => cluster.nodes.every(({ group }) => group.status().isDiskFull), 'all are full');
    const { term } = (await cluster.leader()).group.leadership;
    await cluster.clock.advance(60_000);
    expect((await cluster.leader()).group.leadership.term).to.equal(term);
    await cluster.run(leader.group.readBarrier('linearizable'));
    for (const { node } of cluster.nodes) stores.diskOf(node).capacityBytes = Number.POSITIVE_INFINITY;
    const last = await cluster.leader();
    await cluster.until(() => knowsOfFreeSpace(last), 'there is room');
    expect(await cluster.run(rejectionOf(leader.group.propose(put('after', 2_000))))).to.equal('none');
  });

  it('a leader with free space rejects commands when most other disks are full, instead of using up their reserve', async () => {
    const { cluster, fill } = await onDisks();
    const leader = await cluster.leader();
    for (const one of cluster.others(leader)) fill(one);
    const { rejection } = await writeUntilRejected(cluster, leader);
    const [a, b] = cluster.others(leader).map(({ node }) => node);
    expect(rejection).to.match(new RegExp(`^the disks of ${a}, ${b} are full`));
  });

  it('clients can empty a disk that the cluster itself has filled', async () => {
    const { cluster, stores } = await onDisks();
    const leader = await cluster.leader();
    for (const { node } of cluster.nodes) stores.diskOf(node).capacityBytes = 1_000_000;
    const { count } = await writeUntilRejected(cluster, leader, 20_000);
    expect(count).to.be.above(20);
    for (let at = 0; at < count; at += 1) {
      const range = { from: `k${at}`, to: undefined };
      await cluster.run(leader.group.propose(request({ type: 'delete', range, returnPrevious: false })));
    }
    await cluster.run(leader.group.propose(request({ type: 'compact', revision: leader.machine.revision })));
    // There is space for the next segment a moment before all old ones are gone.
    const isEmptied = () => cluster.nodes.every(({ node }) => stores.diskOf(node).usedBytes < 700_000);
    await cluster.until(() => isEmptied() && knowsOfFreeSpace(leader), 'there is room');
    for (let at = 0; at < 10; at += 1) {
      expect(await cluster.run(rejectionOf(leader.group.propose(put(`k${at}`, 20_000))))).to.equal('none');
    }
  });
});

async function onDisks() {
  const stores = new DiskStores();
  const lines: string[] = [];
  const cluster = await GroupCluster.start<KvMachine>({
    stores: stores.stores,
    machine: () => new KvMachine(systemCrc32),
    options: { batch: { commandsMax: 1 } },
    logger: (node: NodeId): Logger => {
      const write = (_fields: object, message: string) => lines.push(`${node}: ${message}`);
      return { debug: () => undefined, info: write, warn: write, error: write };
    },
  });
  /** Something else consumes all remaining space, and any that is freed. */
  const fill = ({ node }: GroupNode<KvMachine>) => {
    stores.diskOf(node).capacityBytes = 0;
  };
  return { cluster, stores, lines, fill };
}

/** Writes until the disks are full. Returns how many keys were written, and the message of the rejection. */
async function writeUntilRejected(cluster: GroupCluster<KvMachine>, { group }: GroupNode<KvMachine>, size = 2_000) {
  for (let count = 0; count < 500; count += 1) {
    const rejection = await cluster.run(rejectionOf(group.propose(put(`k${count}`, size))));
    if (rejection !== 'none') return { count, rejection };
  }
  throw new Error('expected: a full disk');
}

/** Whether the leader knows that all directors have free space. */
function knowsOfFreeSpace({ group }: GroupNode<KvMachine>): boolean {
  const status = group.status();
  return [status, ...status.peers].every(({ spaceLevel }) => spaceLevel === SPACE_LEVEL.ENOUGH);
}

async function rejectionOf(promise: Promise<unknown>): Promise<string> {
  return promise.then(
    () => 'none',
    (error: Error) => error.message,
  );
}

function put(key: string, size: number): Uint8Array {
  return request({ type: 'put', key, value: Buffer.alloc(size, key), lease: 0, returnPrevious: false });
}

function request(command: KvCommand): Uint8Array {
  return encodeRequest({ command, origin: 'user', session: undefined });
}
