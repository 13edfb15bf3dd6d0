import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { expect } from 'chai';
import { KEY_MODE, writeOnce } from '../../../src/certs/write-files.js';
import { temporaryDirectory } from '../../support/certs.js';

describe('a certificate file on a file system without hard links', () => {
  const { linkSync } = fs;

  afterEach(() => {
    fs.linkSync = linkSync;
    syncBuiltinESMExports();
  });

  for (const code of ['EPERM', 'ENOTSUP', 'EISDIR']) {
    it(`is written once when a link fails with ${code}`, () => {
      fs.linkSync = () => {
        throw Object.assign(new Error(code), { code });
      };
      syncBuiltinESMExports();
      const dir = temporaryDirectory();
      const file = join(dir, 'w1.key');
      expect([writeOnce(file, 'first', KEY_MODE), writeOnce(file, 'second', KEY_MODE)]).to.deep.equal([true, false]);
      expect(fs.readFileSync(file, 'utf8')).to.equal('first');
      expect(fs.readdirSync(dir)).to.deep.equal(['w1.key']);
    });
  }
});
