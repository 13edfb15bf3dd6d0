import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from './project-root.js';

/** Stands in for every program: logs its command, fails if that is FAIL_ON, and writes TOTALS where a run of mocha would. */
const PROGRAM = `#!/bin/sh
command=$(echo \${0##*/} "$@")
echo "$command" >> "$LOG"
if [ -n "$TEST_TOTALS_FILE" ] && [ -n "$TOTALS" ]; then printf '%s\\n' "$TOTALS" > "$TEST_TOTALS_FILE"; fi
case "$command" in
  "$FAIL_ON") exit 1 ;;
  "$HANG_ON") sleep 600 ;;
  'tool shellcheck' | 'tool actionlint' | 'tool ruff') echo "$(echo "$1" | tr a-z A-Z)=$1" ;;
  'tool h2spec') echo 'H2SPEC=/a folder/h2spec' ;;
  'tool node-'*) echo "NODE_FOLDER=/$1" ;;
  'npm run test:slow'*) echo "h2spec is $H2SPEC" ;;
esac
[ -z "$TEST_TOTALS_FILE" ] || echo "tests on $FLOTILLA_ENGINE with \${PATH%%:*}"
`;

describe('.ci/run', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-ci-'));
    for (const name of ['.ci', 'bin', 'node_modules']) mkdirSync(join(folder, name));
    copyFileSync(join(PROJECT_ROOT, '.ci/run'), join(folder, '.ci/run'));
    const programs = ['npm', 'npx', 'node', 'cargo', 'rustfmt', 'shellcheck', 'actionlint', 'ruff', 'gofmt'].map(
      (name) => `bin/${name}`,
    );
    for (const path of ['.ci/tool', ...programs]) writeFileSync(join(folder, path), PROGRAM, { mode: 0o755 });
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function run(steps: readonly string[], { totals = '20 0 0', failOn = 'nothing', variables = {} } = {}) {
    const log = join(folder, 'log');
    writeFileSync(log, '');
    const env = {
      PATH: `${join(folder, 'bin')}:${process.env.PATH}`,
      LOG: log,
      TOTALS: totals,
      FAIL_ON: failOn,
      SEED: '1',
      ...variables,
    };
    const { status, stdout, stderr } = spawnSync('bash', [join(folder, '.ci/run'), ...steps], {
      env,
      encoding: 'utf8',
    });
    const commands = readFileSync(log, 'utf8').split('\n').slice(0, -1);
    return { end: [status, stdout.trimEnd().split('\n').at(-1)], commands, stdout, stderr };
  }

  it('adds the tests to one count per check', () => {
    const { end, commands } = run(['lint', 'test', 'slow'], { totals: '20 0 3' });
    expect(commands).to.include.members(['npm run lint', 'npm test', 'npm run test:slow']);
    expect(end).to.deep.equal([0, '41 passed, 0 failed, 6 skipped']);
  });

  it('fails when any one command of a full run fails', () => {
    const { end, commands } = run(['full']);
    expect(end[0]).to.equal(0);
    expect(commands).to.include.members(run([]).commands);
    for (const failOn of new Set(commands)) {
      const { end, stdout } = run(['full'], { failOn });
      expect(end[0], failOn).to.equal(1);
      expect(stdout, failOn).to.match(/== what failed\n.+ FAILED \(exit code 1/);
    }
  });

  it('runs the slow tests on the engine that users get, and on the addon and each Node.js version only in a full run', () => {
    const runs = (step: string) =>
      new Set(
        run([step])
          .stdout.replaceAll(folder, '')
          .match(/(?<=^tests on ).*/gm),
      );
    expect([...runs('slow')]).to.deep.equal(['matrixai with /bin']);
    expect([...runs('addon')]).to.deep.equal(['addon with /bin']);
    expect([...runs('lts')]).to.deep.equal(['matrixai with /node-26']);
    expect([...runs('versions')]).to.deep.equal([20, 22, 24, 26].map((major) => `matrixai with /node-${major}`));
  });

  it('runs only the named steps, once each and in the order of the whole run', () => {
    const { end, commands } = run(['fuzz', 'lint', 'fuzz']);
    expect(commands).to.deep.equal(['npm run lint', 'npm run fuzz -- --seed 1 --runs 15000']);
    expect(end).to.deep.equal([0, '2 passed, 0 failed, 0 skipped']);
  });

  it('has a step for every name in its help', () => {
    const names = [...run(['--help']).stdout.matchAll(/^ {2}(\w+) {2}/gm)].map(([, name]) => name!);
    expect(names).to.include.members(['lint', 'portable']);
    for (const name of names) expect(run([name]).end[0], name).to.equal(0);
  });

  it('installs the packages first when they are missing, and stops if that fails', () => {
    rmSync(join(folder, 'node_modules'), { recursive: true });
    expect(run(['lint']).commands).to.deep.equal(['npm ci', 'npm run lint']);
    expect(run(['lint'], { failOn: 'npm ci' }).commands).to.deep.equal(['npm ci']);
  });

  for (const step of ['lnit', '', 'types lint']) {
    it(`rejects the step "${step}" before it runs anything`, () => {
      const { end, commands, stderr } = run(['lint', step]);
      expect([end[0], commands]).to.deep.equal([2, []]);
      expect(stderr).to.include(`unknown step "${step}"`).and.include('usage: .ci/run');
    });
  }

  it('tells the tests where their tools are', () => {
    expect(run(['slow']).stdout).to.include('h2spec is /a folder/h2spec\n');
  });

  it('names a tool that could not be installed as a failure, and still runs the tests', () => {
    const { end, stdout } = run(['slow'], { failOn: 'tool etcd' });
    expect(end).to.deep.equal([1, '20 passed, 1 failed, 0 skipped']);
    expect(stdout).to.include('== what failed\ninstalling etcd FAILED (exit code 1)');
  });

  it('fails with the failures in the totals, also when mocha exits with 0 as it does after a skip or a retry', () => {
    const { end, stdout } = run(['test'], { totals: '18 2 1\n"a" was skipped\n"b" passed only on a retry' });
    expect(end).to.deep.equal([1, '18 passed, 2 failed, 1 skipped']);
    expect(stdout).to.include('== what failed\n"a" was skipped\n"b" passed only on a retry\n');
  });

  it('fails when the test run ends with an error although no test failed', () => {
    expect(run(['test'], { failOn: 'npm test' }).end).to.deep.equal([1, '20 passed, 1 failed, 0 skipped']);
  });

  it('fails when the test run did not get to its end', () => {
    expect(run(['lint', 'test'], { totals: '' }).end).to.deep.equal([1, '1 passed, 1 failed, 0 skipped']);
  });

  it('names and kills a command that hangs, with its child processes, and continues', () => {
    const { end, stdout } = run(['lint', 'fuzz'], { variables: { HANG_ON: 'npm run lint', STEP_SECONDS_MAX: '5' } });
    expect(stdout).to.match(/== lint has not ended after 5 s.*sleep 600.*== lint FAILED/s);
    expect(end).to.deep.equal([1, '1 passed, 1 failed, 0 skipped']);
  });

  it('fails when no test ran', () => {
    expect(run(['lint', 'test'], { totals: '0 0 4' }).end).to.deep.equal([1, '1 passed, 1 failed, 4 skipped']);
  });
});

describe('.ci/tool', () => {
  /** Stands in for Go: `go build -o FILE` makes the file, unless FAILS is set. */
  const GO = '#!/bin/sh\necho "go $*" >&2\n[ "$1" != build ] || { touch "$3" && [ -z "$FAILS" ]; }\n';
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-tool-'));
    writeFileSync(join(folder, 'go'), GO, { mode: 0o755 });
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function tool(name: string, fails = '') {
    const env = { PATH: `${folder}:${process.env.PATH}`, FLOTILLA_TOOLS_DIR: join(folder, 'cache'), FAILS: fails };
    return spawnSync('bash', [join(PROJECT_ROOT, '.ci/tool'), name], { env, encoding: 'utf8' });
  }

  for (const name of ['etcd', 'h2spec']) {
    it(`builds an exact version of ${name} once, in a folder that is named after the version`, () => {
      const first = tool(name);
      const modules = /^go get (.*)/m.exec(first.stderr)![1]!.split(' ');
      for (const module of modules) expect(module).to.match(/@v\d+\.\d+\.\d+/);
      expect(first.stdout).to.include(`=${folder}/cache/${name}-${modules[0]!.split('@')[1]}`);
      expect(tool(name)).to.include({ status: 0, stdout: first.stdout, stderr: '' });
    });
  }

  it('fails when a build fails, and removes its partial output', () => {
    expect(tool('h2spec', 'yes')).to.include({ status: 1, stdout: '' });
    expect(tool('h2spec').stderr).to.include('go build');
  });

  it('rejects an unknown name', () => {
    expect(tool('hammer')).to.include({ status: 2, stdout: '' });
  });
});
