import { expect } from 'chai';
import { JOBS_FORMAT } from '../../../src/jobs/broker/record.js';
import { RECORD_FORMAT } from '../../../src/jobs/broker/record-codec.js';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import { COUNT_FORMAT } from '../../../src/partitions/stored-count.js';
import { SCHEDULE_FORMAT } from '../../../src/schedule/state.js';
import { OWNERS_FORMAT } from '../../../src/shards/index.js';
import { SEGMENT_VERSION } from '../../../src/storage/wal/segment-header.js';
import { readProjectFile } from './project-root.js';

/** The value of a constant that its module does not export. */
function constant(file: string, name: string): string | undefined {
  return new RegExp(`^(?:export )?const ${name} = (\\d+);`, 'm').exec(readProjectFile(file))?.[1];
}

describe('the storage page', () => {
  it('lists the format versions of the code', () => {
    const page = readProjectFile('book/src/guide/storage.md');
    const [, section = ''] = /^## Format versions$(.*)/ms.exec(page) ?? [];
    const rows = [...section.matchAll(/^\| (.+?) \| (\d+(?: to \d+)?) \| \d+\.\d+\.\d+ \|/gm)];
    expect(rows.map(([, format, version]) => [format, version])).to.have.deep.members([
      ['log segment', String(SEGMENT_VERSION)],
      ['snapshot file', constant('src/storage/disk/snapshots/format.ts', 'VERSION')],
      ['metadata snapshot', constant('src/metadata/machine/snapshot-records.ts', 'VERSION')],
      ['membership entry', constant('src/raft/core/membership/config-codec.ts', 'VERSION')],
      ['backup', constant('src/director/backup/backup.ts', 'FORMAT')],
      ['backup', constant('src/director/backup/backup.ts', 'FORMAT_WITH_GROUPS')],
      ['`node.json`', constant('src/director/open-storage.ts', 'RECORD_VERSION')],
      ['`node.json`', constant('src/director/open-storage.ts', 'RECORD_VERSION_WITH_JOURNAL')],
      ['`resumption.json`', constant('src/director/keys/resumption-state.ts', 'VERSION')],
      ['actor state', constant('src/actors/store.ts', 'UNVERSIONED')],
      ['actor state', constant('src/actors/store.ts', 'VERSIONED')],
      ['actor state', constant('src/actors/store.ts', 'WITH_NUMBER_KEYS')],
      ['partition count', String(COUNT_FORMAT)],
      ['owner keys', String(OWNERS_FORMAT)],
      ['lease owner', '1'],
      ['jobs', String(JOBS_FORMAT)],
      ['job record', '1'],
      ['job record', '2'],
      ['job record', '3'],
      ['job record', '4'],
      ['job record', '5'],
      ['job record', String(RECORD_FORMAT)],
      ['schedule state', '1'],
      ['schedule state', String(SCHEDULE_FORMAT)],
      ['command level', '1'],
      ['command level', '2 to 4'],
      ['command level', String(COMMAND_LEVEL)],
    ]);
  });
});
