import { expect } from 'chai';
import type { Logger, NodeId } from '../../../../src/base/index.js';
import { GroupCluster } from '../../../support/group-cluster.js';

/** A group of three with a leader, and what its members log from then on. */
async function started() {
  const lines: string[] = [];
  const logger = (node: NodeId): Logger => {
    const write = (_fields: object, message: string) => lines.push(`${node}: ${message}`);
    return { debug: () => undefined, info: write, warn: write, error: write };
  };
  const cluster = await GroupCluster.start({ logger });
  const old = await cluster.leader();
  const others = cluster.others(old);
  const told = () => others.every(({ node }) => lines.includes(`${node}: director ${old.node} leads the group`));
  await cluster.until(told, 'both followers say who leads');
  expect(lines).to.include(`${old.node}: this director leads the group`);
  lines.length = 0;
  return { cluster, old, others, lines };
}

describe('raft/group: the log of leadership', () => {
  it('records at every director who leads, who went silent, and why a leader stepped down', async () => {
    const { cluster, old, others, lines } = await started();
    cluster.network.isolate(old.node);
    await cluster.until(() => others.some(({ group }) => group.leadership.isLeading), 'another leader');
    await cluster.until(() => !old.group.leadership.isLeading, 'the old one gave up');
    const text = lines.join('\n');
    expect(text).to.match(new RegExp(`no leader is known; the last message from ${old.node} arrived \\d+ ms ago`));
    expect(text).to.match(
      new RegExp(`${old.node}: this director stepped down as leader: too few voters answered for \\d+ ms`),
    );
    expect(text).to.match(
      new RegExp(`: this director leads the group: no message was received from ${old.node} for \\d+ ms`),
    );
    const heir = others.find(({ group }) => group.leadership.isLeading);
    expect(heir?.group.leaderships.won).to.deep.equal({ start: 0, silence: 1, handover: 0 });
    expect(old.group.leaderships.lost).to.include({ quorumLost: 1, newerTerm: 0, handover: 0 });
  });

  it('records at every director who has handed over, and at the old leader who requested it', async () => {
    const { cluster, old, others, lines } = await started();
    const [heir, third] = others as [(typeof others)[0], (typeof others)[0]];
    await cluster.run(old.group.transferLeadership(heir.node, 5_000, 'operator'));
    await cluster.until(() => third.group.leadership.leader === heir.node, 'the third one follows');
    expect(old.group.leaderships.lost).to.include({ handover: 1, newerTerm: 0 });
    expect(heir.group.leaderships.won).to.include({ handover: 1, start: 0 });
    expect(lines).to.have.members([
      `${old.node}: this director stepped down as leader: ${heir.node} has taken over, because operator requested it`,
      `${old.node}: director ${heir.node} leads the group: ${old.node} transferred leadership`,
      `${heir.node}: this director leads the group: ${old.node} transferred leadership`,
      `${third.node}: director ${heir.node} leads the group: ${old.node} transferred leadership`,
    ]);
  });
});
