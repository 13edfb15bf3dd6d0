import { expect } from 'chai';
import { ALLOWED_SKIPS } from '../../runner/allowed-skips.js';
import { readProjectFile } from './project-root.js';

describe('the list of allowed skips', () => {
  it('names only tests that exist', () => {
    expect(ALLOWED_SKIPS.filter(({ file, title = '' }) => !readProjectFile(file).includes(title))).to.deep.equal([]);
  });

  it('does not excuse h2spec, the only conformance check of our HTTP/2 server', () => {
    expect(ALLOWED_SKIPS.filter(({ file }) => file.includes('h2spec'))).to.deep.equal([]);
  });
});
