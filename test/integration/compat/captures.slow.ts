import { existsSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { restoreBackup } from '../../../src/entries/admin.js';
import * as api from '../../../src/index.js';
import { CapturedCluster, type Contents } from '../../compat/captured-cluster.js';
import { CAPTURES, restoredCapture, unpackedCapture } from '../../compat/captured-files.js';
import { RELEASES } from '../../compat/releases.js';
import { readWire, type WireCapture } from '../../compat/wire-formats.js';
import { temporaryDirectory } from '../../support/certs.js';

function storedIn(name: string): Contents & { readonly commit: string } {
  return JSON.parse(readFileSync(join(CAPTURES, name, 'contents.jsonl'), 'utf8'));
}

/** Starts a director, reads everything, and writes a key that `contents` does not show at the next start. */
async function contentsOf(dataDir: string, like: Contents): Promise<Contents> {
  const cluster = await CapturedCluster.start(api, dataDir, { groups: Object.keys(like.groups).map(Number) });
  try {
    const contents = await cluster.contents(like.settings !== undefined);
    await cluster.director.metadata.put('new', 'value');
    expect((await cluster.director.metadata.delete('new')).deleted).to.equal(1);
    return contents;
  } finally {
    await cluster.close();
  }
}

for (const name of readdirSync(CAPTURES)) {
  describe(`what ${name} wrote`, () => {
    const { commit: _commit, ...stored } = storedIn(name);

    it('to a data directory is fully readable, also after a restart', async () => {
      const dataDir = unpackedCapture(name);
      expect(await contentsOf(dataDir, stored)).to.deep.equal(stored);
      expect(await contentsOf(dataDir, stored)).to.deep.equal(stored);
    });

    it('to a backup is fully restored', async () => {
      // A backup of format 1 has the metadata, but not the user groups.
      const isFormat1 = readFileSync(join(CAPTURES, name, 'cluster.backup'), 'latin1').startsWith('flotilla-backup 1 ');
      const expected = isFormat1 ? { ...stored, groups: {} } : stored;
      expect(await contentsOf(await restoredCapture(name), expected)).to.deep.equal(expected);
    });
  });
}

for (const name of readdirSync(CAPTURES).filter((each) => existsSync(join(CAPTURES, each, 'wire.jsonl')))) {
  describe(`what ${name} sent`, () => {
    it('to other nodes still decodes to the same values', () => {
      for (const line of readFileSync(join(CAPTURES, name, 'wire.jsonl'), 'utf8')
        .trim()
        .split('\n')) {
        const { format, hex, read: before } = JSON.parse(line) as WireCapture;
        // Later versions may decode additional fields, but no different values.
        expect(readWire(format, hex), `${format}: ${hex}`).to.containSubset(before);
      }
    });
  });
}

describe('the captured backup of format 2', () => {
  it('is fully restored, with its user groups', async () => {
    const { hex, contents } = JSON.parse(readFileSync(join(CAPTURES, '../formats/backup-2.json'), 'utf8'));
    const dataDir = temporaryDirectory();
    await restoreBackup(Buffer.from(hex, 'hex'), dataDir);
    expect(await contentsOf(dataDir, contents)).to.deep.equal(contents);
  });
});

describe('the captures', () => {
  it('include one of each release, written by its commit', () => {
    const commits = readdirSync(CAPTURES).map((name) => storedIn(name).commit);
    expect(commits).to.include.members(Object.values(RELEASES));
  });

  it('include a journal with acknowledged writes that the logs lack', async () => {
    const stored = storedIn('0.2.0-journal');
    const dataDir = unpackedCapture('0.2.0-journal');
    rmSync(join(dataDir, 'journal'), { recursive: true });
    const commandsIn = ({ groups }: Contents): number => Object.values(groups).flat().length;
    expect(commandsIn(await contentsOf(dataDir, stored))).to.be.below(commandsIn(stored));
  });
});
