import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { mayRetry } from '../../runner/retries.js';
import { INVARIANTS as FAMILY_INVARIANTS } from '../../sim/families/invariants.js';
import { INVARIANTS as PROGRAM_INVARIANTS } from '../../sim/programs/invariants.js';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

/** An item of a list below "Tested by:". */
interface Citation {
  readonly file: string;
  /** A part of the test's full title. */
  readonly title: string;
  readonly invariants: readonly string[];
}

/** A test in mocha's JSON report. */
interface DeclaredTest {
  readonly file: string;
  readonly fullTitle: string;
}

const PROGRAMS = 'test/sim/programs/programs.slow.ts';
const INVARIANTS_BY_FILE: Readonly<Record<string, readonly string[]>> = {
  [PROGRAMS]: PROGRAM_INVARIANTS.map(({ name }) => name),
  'test/sim/families/families.slow.ts': Object.keys(FAMILY_INVARIANTS),
};

describe('the page of guarantees', () => {
  const sections = readProjectFile('book/src/concepts/guarantees.md').split(/^### /m).slice(1);
  let declared: DeclaredTest[];

  before(() => {
    const files = sections.flatMap(citationsIn).map(({ file }) => file);
    expect(files).not.to.be.empty;
    declared = testsDeclaredIn(files);
  });

  for (const section of sections) {
    it(`names tests that exist and are never retried for "${section.split('\n')[0]}"`, () => {
      const citations = citationsIn(section);
      expect(citations).not.to.be.empty;
      expect(citations.flatMap((citation) => missingParts(citation, declared))).to.deep.equal([]);
      expect(citations.filter(({ file }) => mayRetry(file))).to.deep.equal([]);
    });
  }

  for (const [part, item] of [
    ['file', '`test/sim/programs/gone.slow.ts`: "generated programs"'],
    ['test', `\`${PROGRAMS}\`: "gone"`],
    ['invariant', `\`${PROGRAMS}\`: "generated programs", with the invariants *at most once*\n  and *gone*`],
  ]) {
    it(`fails its check if the ${part} is gone`, () => {
      const missing = citationsIn(`Tested by:\n\n- ${item}\n`).flatMap((citation) => missingParts(citation, declared));
      expect(missing).to.have.length(1);
      expect(missing[0]).to.include('gone');
    });
  }
});

function citationsIn(section: string): Citation[] {
  const list = section.split('Tested by:\n\n')[1]?.split('\n\n')[0] ?? '';
  const items = list.split(/^- /m).slice(1);
  return items.map((item) => {
    const [, file, title, rest = ''] = /^`(\S+)`: "([^"]+)"(.*)/.exec(item.replace(/\s+/g, ' ')) ?? [];
    if (file === undefined || title === undefined) throw new Error(`expected \`FILE\`: "TITLE", but found: ${item}`);
    return { file, title, invariants: [...rest.matchAll(/\*(.+?)\*/g)].map((match) => match[1]!) };
  });
}

function missingParts({ file, title, invariants }: Citation, declared: readonly DeclaredTest[]): string[] {
  if (!declared.some((test) => test.file === compiledPath(file) && test.fullTitle.includes(title))) {
    return [`${file} has no test "${title}"`];
  }
  return invariants
    .filter((name) => !INVARIANTS_BY_FILE[file]?.includes(name))
    .map((name) => `${file} checks no invariant "${name}"`);
}

/** Asks mocha, because a search of the source would also find a test that is commented out or skipped. */
function testsDeclaredIn(files: readonly string[]): DeclaredTest[] {
  // The build does not remove the output of a deleted file.
  const compiled = [...new Set(files)].filter((file) => existsSync(join(PROJECT_ROOT, file))).map(compiledPath);
  const command = ['node_modules/mocha/bin/mocha.js', '--dry-run', '--reporter', 'json', ...compiled];
  return JSON.parse(execFileSync(process.execPath, command, { cwd: PROJECT_ROOT, encoding: 'utf8' })).passes;
}

function compiledPath(file: string): string {
  return join(PROJECT_ROOT, 'dist', file.replace(/\.ts$/, '.js'));
}
