import { Readable } from 'node:stream';
import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { type GroupSnapshotsDependencies, groupSnapshots } from '../../../../src/director/backup/group-snapshots.js';
import { systemClock } from '../../../../src/system/index.js';

const readBarrier = (): Promise<void> => Promise.resolve();

/** One of three directors, in a cluster with the group 1. No other director answers. */
function directorWith(group: object | undefined, whyAbsent?: RpcError): GroupSnapshotsDependencies {
  const metadata = { readBarrier, status: () => ({ config: { voters: [1, 2, 3] } }) };
  return {
    groups: { metadata, all: new Map(group === undefined ? [] : [[1, { group }]]), whyAbsent: () => whyAbsent },
    records: { bootstrapped: () => [1] },
    viewsOf: async () => ({ answers: 0, views: [] }),
    clock: systemClock,
  } as unknown as GroupSnapshotsDependencies;
}

/** The chunks of a group that has applied entry 5, and whose attempts at a snapshot end with these indexes or errors. */
async function chunksAfter(attempts: (number | RpcError)[], stateAt: (index: number) => Buffer): Promise<Buffer[]> {
  const snapshotNow = async () => {
    const index = attempts.shift();
    if (index instanceof RpcError) throw index;
    return { index };
  };
  const snapshots = { read: ({ index }: { index: number }) => Readable.from([stateAt(index)]) };
  const [snapshot] = await groupSnapshots(directorWith({ readBarrier, appliedIndex: 5, snapshotNow, snapshots }));
  return await Readable.from(snapshot!.chunks).toArray();
}

describe('director: the snapshots of groups for a backup', () => {
  it('are newer than one that was in progress, and wait for an entry that is applied in steps', async () => {
    const attempts = [4, RpcError.of('NO_LEADER', 'a large entry is being applied'), 6];
    expect(await chunksAfter(attempts, (index) => Buffer.of(index))).to.deep.equal([Buffer.of(6)]);
  });

  it('split a chunk that exceeds the size of a message', async () => {
    const chunks = await chunksAfter([5], () => Buffer.alloc(5 * 2 ** 20));
    expect(chunks.map(({ length }) => length)).to.deep.equal(Array(5).fill(2 ** 20));
  });

  it('fail while the director has not joined a group', async () => {
    const director = directorWith(undefined, RpcError.of('GROUP_WAITING', 'not joined yet'));
    expect(await groupSnapshots(director).catch(String)).to.include('would lack group 1: not joined yet');
  });

  it('fail if too few directors answer to know that a group was removed', async () => {
    expect(await groupSnapshots(directorWith(undefined)).catch(String)).to.include('too few directors answer');
  });
});
