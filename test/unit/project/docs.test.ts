import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';
import { filesBelow } from './tracked-files.js';

const BOOK = 'book/src';
const chapters = filesBelow(join(PROJECT_ROOT, BOOK)).filter((path) => path.endsWith('.md'));
const pages = [
  ...chapters,
  'README.md',
  'CONTRIBUTING.md',
  'CHANGELOG.md',
  'certs/README.md',
  'examples/README.md',
  'examples/cluster/README.md',
];
/** Pages that describe the code as it is now. Decision records describe the past. */
const current = [...chapters.filter((path) => !path.includes('/decisions/')), 'README.md', 'CONTRIBUTING.md'];
const scripts = Object.keys(JSON.parse(readProjectFile('package.json')).scripts);

/** All matches of `pattern` in the given pages, as the page and the first group. */
function findAll(paths: readonly string[], pattern: RegExp): { page: string; found: string }[] {
  return paths.flatMap((page) =>
    [...readProjectFile(page).matchAll(pattern)].map((match) => ({ page, found: match[1] ?? '' })),
  );
}

/**
 * The paths of this repository that a page names in its text, code and drawings: words that begin with a top folder or
 * end in `.ts`. Tables made from code, a bare `index.ts` and patterns such as `test/KIND/AREA` are left out.
 */
function pathsIn(page: string): string[] {
  const written = page.replace(/<!-- (\S+).*? -->[\s\S]*?<!-- \/\1 -->/g, '');
  const paths =
    written.match(/(?<![\w./-])(?:(?:src|test|benches|examples|scripts|\.ci)\/[\w./-]*\w|\w[\w./-]*\.ts\b)/g) ?? [];
  return paths.filter((path) => path !== 'index.ts' && !/\/[A-Z]+\//.test(path));
}

describe('the book', () => {
  it('shows the code that it includes, also where nobody builds it', () => {
    const blocks = findAll(chapters, /<!-- code (\S+) -->\n```ts\n\/\/ \S+\n/g);
    expect(blocks).to.not.deep.equal([]);
    expect(findAll(chapters, /<!-- code (\S+) -->/g)).to.deep.equal(blocks);
    expect(findAll(chapters, /(\{\{#include)/g)).to.deep.equal([]);
  });

  it('lists every chapter in its summary, and only those', () => {
    const listed = findAll([`${BOOK}/SUMMARY.md`], /\]\(([^)]+\.md)\)/g).map(({ found }) => `${BOOK}/${found}`);
    expect(listed.sort()).to.deep.equal(chapters.filter((path) => !path.endsWith('SUMMARY.md')).sort());
  });
});

describe('the documentation', () => {
  it('links only to files that exist', () => {
    const links = findAll(pages, /\]\(([^)#\s]+)(?:#[^)]*)?\)/g).filter(({ found }) => !/^[a-z]+:/.test(found));
    const broken = links.filter(({ page, found }) => !existsSync(join(PROJECT_ROOT, dirname(page), found)));
    expect(links).to.not.deep.equal([]);
    expect(broken).to.deep.equal([]);
  });

  it('names only scripts that package.json has', () => {
    const named = findAll(pages, /\bnpm run ([a-z:]+)/g);
    expect(named.filter(({ found }) => !scripts.includes(found))).to.deep.equal([]);
  });

  it('names files and folders by their whole path, and only those that exist', () => {
    const named = current.flatMap((page) => pathsIn(readProjectFile(page)).map((found) => ({ page, found })));
    expect(named).to.not.deep.equal([]);
    // That page builds the example, and names its files as the reader saves them.
    const rootOf = (page: string, path: string) =>
      page.endsWith('/photo-service.md') && path.endsWith('.ts') ? join(PROJECT_ROOT, 'examples/photos') : PROJECT_ROOT;
    expect(named.filter(({ page, found }) => !existsSync(join(rootOf(page, found), found)))).to.deep.equal([]);
  });
});

describe('the README', () => {
  const readme = readProjectFile('README.md');

  it('gives the two commands to try it, as they are', () => {
    expect(readme).to.include('\n```sh\nnpm ci && npm run demo\n```\n');
    expect(readme).to.include('\n```sh\nnpm ci && npm test\n```\n');
  });
});
