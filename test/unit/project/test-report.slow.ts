import { spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';

interface Exception {
  readonly file: string;
  readonly title?: string;
  readonly when?: boolean;
  readonly reason?: string;
  readonly suspectedCause?: string;
}

interface Exceptions {
  readonly skips: readonly Exception[];
  readonly quarantine: readonly Exception[];
}

const SKIPPING = 'test/unit/area/skipping.test.ts';
const FLAKY = 'test/integration/area/flaky.test.ts';
const BROKEN = 'test/integration/area/broken.test.ts';
const WAITING = 'test/unit/area/waiting.test.ts';
const H2SPEC = 'test/process/etcd/h2spec.slow.ts';

const SOURCES: Readonly<Record<string, string>> = {
  [SKIPPING]: `
    describe('alone', () => {
      it('passes', () => {});
      it('skips', async function () { skip(this, 'no hammer'); });
      it('has no body');
    });
    describe('suite', () => {
      before(async function () { skip(this, 'no saw'); });
      it('first', () => {});
      describe('nested', () => it('second', () => {}));
    });
    describe('each', () => {
      beforeEach(function () { skip(this, 'no drill'); });
      it('third', () => {});
    });`,
  [FLAKY]: `
    for (const title of ['a server answers', 'a client connects']) {
      let tries = 0;
      it(title, function () {
        tries += 1;
        if (tries === 1) throw new Error('first error of ' + title);
      }).retries(1);
    }`,
  [BROKEN]: `
    it('never works', () => { throw new Error('wrong answer'); }).retries(1);
    describe('setup', () => {
      before(() => { throw new Error('no port'); });
      it('is not reached', () => {});
    });`,
  [WAITING]: `
    describe('waiting', () => {
      const wait = (done) => void setTimeout(done, 110);
      before(wait);
      it('waits', wait);
    });`,
  [H2SPEC]: `it('conforms', function () { skip(this, 'no h2spec'); });`,
};

describe('.ci/test-report.cjs', () => {
  let folder: string;
  const compiled = (file: string): string => join(folder, 'dist', file.replace(/\.ts$/, '.js'));

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-report-'));
    mkdirSync(join(folder, '.ci'));
    copyFileSync(join(PROJECT_ROOT, '.ci/test-report.cjs'), join(folder, '.ci/test-report.cjs'));
    writeFileSync(join(folder, 'package.json'), '{ "type": "module" }');
    const skipModule = new URL('../../support/skip.js', import.meta.url);
    for (const [file, source] of Object.entries(SOURCES)) {
      mkdirSync(dirname(compiled(file)), { recursive: true });
      writeFileSync(compiled(file), `import { skip } from '${skipModule}';\n${source}`);
    }
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  function mocha(files: readonly string[], flags: readonly string[], exceptions: Partial<Exceptions>, env = {}) {
    const lists = JSON.stringify({ skips: [], quarantine: [], ...exceptions });
    writeFileSync(join(folder, '.ci/test-exceptions.cjs'), `module.exports = ${lists};`);
    const main = join(PROJECT_ROOT, 'node_modules/mocha/bin/mocha.js');
    const args = [main, '--no-config', '--require', './.ci/test-report.cjs', ...flags, ...files.map(compiled)];
    return spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8', env: { ...process.env, ...env } });
  }

  /** Runs mocha as `.ci/run` does. */
  function judge(file: string, flags: readonly string[], exceptions: Partial<Exceptions> = {}) {
    const totalsFile = join(folder, 'totals');
    rmSync(totalsFile, { force: true });
    mocha([file], flags, exceptions, { TEST_TOTALS_FILE: totalsFile });
    const [totals, ...failures] = readFileSync(totalsFile, 'utf8').split('\n');
    return { totals, failures: failures.join('\n') };
  }

  for (const flags of [[], ['--parallel', '--jobs', '2']]) {
    describe(['mocha', ...flags].join(' '), () => {
      it('passes outside .ci/run, and ends with the slowest files and what was skipped or retried, and why', () => {
        const { status, stdout } = mocha([SKIPPING, FLAKY, WAITING], flags, {});
        expect(status).to.equal(0);
        const end = stdout.slice(stdout.indexOf('5 pending')).replace(/\s+/g, ' ');
        expect(end).to.include('the 3 slowest files:');
        expect(Number(new RegExp(`([\\d.]+) s ${WAITING}`).exec(end)?.[1]), 'its test and its hook').to.be.at.least(
          0.2,
        );
        expect(end).to.include(`5 skipped: ${SKIPPING}: no hammer - alone skips`);
        expect(end).to.include(`${SKIPPING}: no reason given - alone has no body`);
        expect(end).to.include(`${SKIPPING}: no saw - suite first - suite nested second`);
        expect(end).to.include(`${SKIPPING}: no drill - each third`);
        expect(end).to.include(`2 passed only on a retry: ${FLAKY}: Error: first error of a server answers`);
      });

      it('counts every kind of skip as a failure under .ci/run', () => {
        const { totals, failures } = judge(SKIPPING, flags);
        expect(totals).to.equal('1 5 0');
        expect(failures).to.match(/"suite nested second" was skipped.*\n +no saw/);
      });

      it('counts a pass on retry as a failure under .ci/run, with the first error', () => {
        const { totals, failures } = judge(FLAKY, flags);
        expect(totals).to.equal('0 2 0');
        expect(failures).to.match(/"a client connects" passed only on a retry.*\n +Error: first error of a client/);
      });

      it('counts failed tests and hooks, also in quarantine', () => {
        const { totals, failures } = judge(BROKEN, flags, { quarantine: [{ file: BROKEN, suspectedCause: 'a race' }] });
        expect(totals).to.equal('0 2 0');
        expect(failures).to.include('Error: wrong answer').and.include('Error: no port');
      });
    });
  }

  it('allows the skips that are listed with a reason, where their condition holds', () => {
    const skips = [
      { file: SKIPPING, title: 'suite', when: true, reason: 'Saws are rare.' },
      { file: SKIPPING, title: 'alone', when: false, reason: 'Hammers are rare elsewhere.' },
      { file: SKIPPING, title: 'each', when: true },
      { file: FLAKY, when: true, reason: 'Another file.' },
    ];
    expect(judge(SKIPPING, [], { skips }).totals).to.equal('1 3 2');
  });

  it('allows a pass on retry for the tests that are in quarantine with a suspected cause', () => {
    const quarantine = [
      { file: FLAKY, title: 'a server', suspectedCause: 'a race' },
      { file: FLAKY, title: 'a client' },
    ];
    const { totals, failures } = judge(FLAKY, [], { quarantine });
    expect(totals).to.equal('1 1 0');
    expect(failures).to.include('a client connects').and.not.include('a server answers');
  });

  it('never allows a skip of h2spec on Linux', () => {
    expect(readProjectFile(H2SPEC)).to.include('h2spec');
    const { totals } = judge(H2SPEC, [], { skips: [{ file: H2SPEC, when: true, reason: 'It takes long to build.' }] });
    expect(totals).to.equal(process.platform === 'linux' ? '0 1 0' : '0 0 1');
  });

  it('is loaded by every run of mocha', () => {
    expect(JSON.parse(readProjectFile('.mocharc.json')).require).to.include('.ci/test-report.cjs');
  });
});

describe('.ci/test-exceptions.cjs', () => {
  const { skips, quarantine } = createRequire(import.meta.url)(
    join(PROJECT_ROOT, '.ci/test-exceptions.cjs'),
  ) as Exceptions;

  it('names only tests that exist', () => {
    const stale = [...skips, ...quarantine].filter(
      ({ file, title = '' }) => !existsSync(join(PROJECT_ROOT, file)) || !readProjectFile(file).includes(title),
    );
    expect(stale).to.deep.equal([]);
  });
});
