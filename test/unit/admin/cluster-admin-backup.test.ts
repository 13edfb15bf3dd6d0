import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { ClusterAdmin, type DirectorCaller } from '../../../src/admin/cluster-admin.js';

/** Takes a backup at a director that runs the groups `ids` and sends format 1. */
function backupAt(ids: readonly number[]): Promise<string> {
  const director = {
    serverStream: () => Readable.from([Buffer.from('flotilla-backup 1 {}\n'), Buffer.from('state')]),
    repeatable: async () => ({ groups: ids.map((id) => ({ id })) }),
  };
  return text(new ClusterAdmin(director as unknown as DirectorCaller).backup());
}

describe('admin: a backup of format 1', () => {
  it('is passed on if the director runs no custom state machine', async () => {
    expect(await backupAt([0])).to.equal('flotilla-backup 1 {}\nstate');
  });

  it('is rejected if it omits custom state machines', async () => {
    expect(await backupAt([0, 1]).catch(String)).to.include('cannot back up custom state machines');
  });
});
