import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { parseDenyList } from '../../../src/certs/deny-list.js';
import { addToDenyList, initCertificates, readDenyList, removeFromDenyList } from '../../../src/certs/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { readProjectFile } from '../project/project-root.js';

describe('deny list', () => {
  const a = 'a1'.repeat(32);
  const b = 'b2'.repeat(32);

  it('reads fingerprints in both notations and skips comments and empty lines', () => {
    const colons = (b.match(/../g) ?? []).join(':').toUpperCase();
    expect(parseDenyList(`# head\n\n${a} # stolen\r\n  ${colons}\n${a}\n`)).to.deep.equal([a, b]);
  });

  it('rejects a line it cannot read, with file and line, rather than admitting a denied certificate', () => {
    expect(() => parseDenyList(`# head\n${a}\n${a}0\n`, 'certs/denied.txt'))
      .to.throw(/^certs\/denied\.txt:3: /)
      .with.property('code', 'CERT_INVALID');
  });

  it('adds a fingerprint once, with its note as a comment', () => {
    const dir = temporaryDirectory();
    expect(addToDenyList(dir, a.toUpperCase(), 'stolen\nlaptop')).to.equal(true);
    expect(addToDenyList(dir, a)).to.equal(false);
    expect(addToDenyList(dir, b)).to.equal(true);
    expect(readDenyList(dir)).to.deep.equal([a, b]);
    expect(readFileSync(join(dir, 'denied.txt'), 'utf8')).to.include(`${a} # stolen laptop\n`);
  });

  it('removes a fingerprint, and keeps the rest as it is', () => {
    const dir = temporaryDirectory();
    addToDenyList(dir, a, 'stolen');
    addToDenyList(dir, b, 'lost');
    expect(removeFromDenyList(dir, a)).to.equal(true);
    expect(removeFromDenyList(dir, a)).to.equal(false);
    expect(readFileSync(join(dir, 'denied.txt'), 'utf8')).to.match(/^# .*\n\S+ # lost\n$/);
  });

  it('removes a fingerprint from a file with Windows line endings', () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, 'denied.txt'), `# head\r\n${a} # stolen\r\n${b} # lost\r\n`);
    expect(removeFromDenyList(dir, a)).to.equal(true);
    expect(readFileSync(join(dir, 'denied.txt'), 'utf8')).to.equal(`# head\r\n${b} # lost\r\n`);
  });

  it('reads a captured file, and removes the lines of one key together', () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, 'denied.txt'), readProjectFile('test/compat/formats/denied-2.txt'));
    expect(readDenyList(dir)).to.deep.equal(['ab', 'cd', 'ef', '01'].map((byte) => byte.repeat(32)));
    expect(removeFromDenyList(dir, 'cd'.repeat(32))).to.equal(true);
    expect(readDenyList(dir)).to.deep.equal(['ab'.repeat(32)]);
  });

  it('terminates an unterminated last line before appending', () => {
    const dir = temporaryDirectory();
    writeFileSync(join(dir, 'denied.txt'), a);
    addToDenyList(dir, b);
    expect(readDenyList(dir)).to.deep.equal([a, b]);
  });

  it('rejects an invalid fingerprint', () => {
    const dir = temporaryDirectory();
    expect(() => addToDenyList(dir, 'w1'))
      .to.throw(/"w1" is not a SHA-256/)
      .with.property('code', 'CERT_INVALID');
    expect(readDenyList(dir)).to.deep.equal([]);
  });

  it('starts empty after certs init', async () => {
    const dir = temporaryDirectory();
    await initCertificates({ dir, directors: 0, workers: 0, clients: 0 });
    expect(readDenyList(dir)).to.deep.equal([]);
  });
});
