import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { FileChanges } from '../../../src/transport/tls/file-changes.js';

describe('FileChanges', () => {
  it('reports the creation, change and removal of a file twice each, and nothing in between', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'flotilla-changes-'));
    const file = join(directory, 'denied.txt');
    const changes = new FileChanges([file]);
    try {
      for (const change of [() => undefined, () => writeFile(file, 'a'), () => writeFile(file, 'ab'), () => rm(file)]) {
        await change();
        expect([await changes.check(), await changes.check(), await changes.check()]).to.deep.equal([
          true,
          true,
          false,
        ]);
      }
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});
