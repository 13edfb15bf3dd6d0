import { expect } from 'chai';
import type { Director } from '../../../src/director/director.js';
import { bytes } from '../../support/group-cluster.js';
import { ListMachine } from '../../support/list-machine.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const SEGMENT_BYTES = 2 ** 20;
const groups = () => [{ id: 1, name: 'list', machine: new ListMachine() }];

describe('the readiness of a director, in virtual time', () => {
  it('begins when it has applied what was committed when it joined, and lasts under write load', async () => {
    // One entry for each round trip makes the replay slow.
    const raft = { inFlightEntriesMax: 1, appendBytesMax: 1_024 };
    const cluster = new SimulatedCluster('joiner', { raft }, SEGMENT_BYTES);
    const directors = await cluster.directors(3, groups);
    const group = directors[0]!.group(1);
    for (let at = 0; at < 100; at += 1) await cluster.run(group.propose(new Uint8Array(1_000)));
    await cluster.run(cluster.client('operator').admin.addDirector('d4'));
    const committed = group.appliedIndex;
    const joiner = await cluster.joiner(4, groups());
    const begun = joiner.begin();
    const reasons = await reasonsUntil(cluster, joiner, () => joiner.notReady() === undefined);
    expect(joiner.group(1).appliedIndex).to.be.at.least(committed);
    expect(reasons).to.match(/^still applying the log of list \(entry \d+ of \d+\)$/m);
    await cluster.run(begun);

    let written = 0;
    const write = async () => {
      for (; written < 100; written += 1) await group.propose(bytes('more'));
    };
    void Promise.all([write(), write(), write()]);
    expect(await reasonsUntil(cluster, joiner, () => written >= 100)).to.equal('');
  });

  it('ends while it receives and installs a snapshot', async () => {
    const raft = { snapshot: { logEntries: 100, keepEntries: 0 } };
    const cluster = new SimulatedCluster('snapshot', { raft }, SEGMENT_BYTES);
    const directors = await cluster.directors(3);
    const leader = directors.find((director) => metadataOf(director).group.leadership.isLeading)!;
    const behind = directors.find((director) => director !== leader)!;
    cluster.pause(behind);
    await cluster.clock.advance(5_000);
    for (let at = 0; at < 250; at += 1) await cluster.run(leader.metadata.put('key', String(at)));
    const committed = metadataOf(leader).group.appliedIndex;
    cluster.resume(behind);
    const reasons = await reasonsUntil(cluster, behind, () => metadataOf(behind).group.appliedIndex >= committed);
    expect(reasons).to.match(/metadata \(receiving a snapshot, \d+ bytes so far\)/);
    expect(reasons).to.match(/metadata \(installing a snapshot, entry \d+ of \d+\)/);
    await cluster.until(() => behind.notReady() === undefined);
  });
});

/** The distinct reasons for which the director was not ready until `isDone`, one per line. */
async function reasonsUntil(cluster: SimulatedCluster, director: Director, isDone: () => boolean): Promise<string> {
  const reasons = new Set<string>();
  await cluster.until(() => {
    const reason = director.notReady();
    if (reason !== undefined) reasons.add(reason);
    return isDone();
  });
  return [...reasons].join('\n');
}
