import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { type FlotillaError, type NodeId, nodeId } from '../../../../src/base/index.js';
import { encodeConfig } from '../../../../src/raft/core/membership/config-codec.js';
import { readMemberState, recoverGroup } from '../../../../src/raft/group/offline.js';
import type { LogEntry, LogIndex, MemberId, SnapshotMeta, Term } from '../../../../src/raft/index.js';
import { MemoryLogStore, MemorySnapshotStore } from '../../../../src/storage/index.js';

const [D1, D2, D3] = ['d1', 'd2', 'd3'].map(nodeId) as [NodeId, NodeId, NodeId];
const CONFIG = encodeConfig({
  members: [D1, D2, D3].map((node, at) => ({ id: (at + 1) as MemberId, node })),
  voters: [1, 2, 3] as MemberId[],
  outgoing: [],
  learners: [],
  learnersNext: [],
});
const SNAPSHOT: SnapshotMeta = { index: 3 as LogIndex, term: 1 as Term, config: CONFIG };

function entry(index: number, term: number): LogEntry {
  return { index: index as LogIndex, term: term as Term, type: 'noop', data: new Uint8Array() };
}

/** A member that has the entries 4 to 6, and knows of the first two that they are committed. */
async function survivor() {
  const [store, snapshots] = [new MemoryLogStore(), new MemorySnapshotStore()];
  await snapshots.save(SNAPSHOT, (async function* () {})());
  await store.open();
  const hardState = { term: 4 as Term, vote: 2 as MemberId, commit: 5 as LogIndex };
  await store.append({ snapshot: SNAPSHOT, entries: [entry(4, 2), entry(5, 2), entry(6, 3)], hardState });
  await store.close();
  return { store, snapshots };
}

describe('raft: a group after the loss of its majority', () => {
  it('keeps all entries of the survivor, which becomes its only member in a new term', async () => {
    const { store, snapshots } = await survivor();
    expect(await readMemberState(store, snapshots)).to.include({ lastIndex: 6, lastTerm: 3, commit: 5 });
    await recoverGroup(store, snapshots, D2);
    const { config, entries, lastTerm } = await readMemberState(store, snapshots);
    expect(config).to.deep.include({ members: [{ id: 2, node: D2 }], voters: [2], outgoing: [], learners: [] });
    expect(lastTerm).to.equal(5);
    expect(entries.map(({ index, type }) => `${index} ${type}`)).to.deep.equal([
      '4 noop',
      '5 noop',
      '6 noop',
      '7 config',
    ]);
  });

  for (const isInterrupted of [false, true]) {
    const when = isInterrupted ? ', also if it crashes before it has replaced the log' : '';
    it(`gets a new state and its new members together${when}`, async () => {
      const { store, snapshots } = await survivor();
      if (isInterrupted) store.append = async () => undefined;
      await recoverGroup(store, snapshots, D2, {
        async *snapshot() {
          yield Buffer.from('state');
        },
      });
      const state = await readMemberState(store, snapshots);
      expect(state).to.deep.include({ entries: [], lastIndex: 7, lastTerm: 5, commit: 7 });
      expect(state.config.voters).to.deep.equal([2]);
      expect(await text(snapshots.read(state.snapshot!))).to.equal('state');
    });
  }

  it('can be recovered again after an interruption, and only by a member', async () => {
    const { store, snapshots } = await survivor();
    await recoverGroup(store, snapshots, D2);
    await recoverGroup(store, snapshots, D2);
    expect((await readMemberState(store, snapshots)).config.voters).to.deep.equal([2]);
    const rejection = await recoverGroup(store, snapshots, D1).catch((error: FlotillaError) => error.code);
    expect(rejection).to.equal('MEMBER_UNKNOWN');
  });
});
