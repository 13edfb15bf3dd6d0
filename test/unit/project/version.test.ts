import { expect } from 'chai';
import { PACKAGE_VERSION } from '../../../src/base/index.js';
import { readProjectFile } from './project-root.js';

describe('PACKAGE_VERSION', () => {
  it('is that of package.json', () => {
    expect(PACKAGE_VERSION).to.equal(JSON.parse(readProjectFile('package.json')).version);
  });

  const minor = PACKAGE_VERSION.split('.').slice(0, 2).join('.');
  for (const [page, text] of Object.entries({
    'README.md': `This is version ${minor},`,
    'SECURITY.md': `| ${minor}.x | yes |`,
    'CHANGELOG.md': `\n## ${PACKAGE_VERSION}\n`,
    'book/src/introduction.md': `at version ${minor} `,
  })) {
    it(`is the one that ${page} names`, () => {
      expect(readProjectFile(page)).to.include(text);
    });
  }
});
