import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { PROJECT_ROOT } from '../../unit/project/project-root.js';

/** Stands in for every program: logs its command, fails if that matches FAIL_ON, and writes results like the test runner. */
const PROGRAM = `#!/bin/sh
command="\${0##*/} $*"
[ "$command" != 'node --version' ] || exit 0
echo "$command" >> "$LOG"
if [ -n "$CI_STEP_DIR" ]; then
  printf %s "$TOTALS" >> "$CI_STEP_DIR/totals"
  printf %s "$FAILURES" >> "$CI_STEP_DIR/failures"
  printf %s "$RETRIES" >> "$CI_STEP_DIR/retries"
  echo "tests with $H2SPEC at priority $(nice)"
  echo "sample seed: \${SAMPLE_SEED:-none}"
fi
case "$command" in
  $FAIL_ON) exit 1 ;;
  "$HANG_ON") sleep 600 ;;
  "$AWAIT_SIMULATIONS_ON") until [ -f .ci/results/simulations/seconds ]; do sleep 0.1; done ;;
  "$KILL_ON") kill -KILL $PPID ;;
  'tool shellcheck' | 'tool actionlint' | 'tool ruff') echo "$(echo "$1" | tr a-z A-Z)=$1" ;;
  'tool h2spec') echo 'H2SPEC=/a folder/h2spec' ;;
esac
`;
const PROGRAMS = ['npm', 'node', 'cargo', 'rustfmt', 'shellcheck', 'actionlint', 'ruff', 'gofmt'];
const BUILD = 'npm run build:package';

describe('.ci/run', () => {
  let folder: string;
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'flotilla-ci-'));
    for (const name of ['.ci', 'bin', 'node_modules']) mkdirSync(join(folder, name));
    for (const path of ['.ci/run', '.ci/step', '.ci/steps.sh', '.ci/common.sh', '.gitignore']) {
      copyFileSync(join(PROJECT_ROOT, path), join(folder, path));
    }
    for (const path of ['.ci/tool', ...PROGRAMS.map((name) => `bin/${name}`)]) {
      writeFileSync(join(folder, path), PROGRAM, { mode: 0o755 });
    }
    spawnSync('git', ['init'], { cwd: folder });
  });
  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function run(args: readonly string[], variables: Record<string, string> = {}) {
    const log = join(folder, '.git/commands');
    writeFileSync(log, '');
    const env = { PATH: `${join(folder, 'bin')}:${process.env.PATH}`, LOG: log, TOTALS: '20 0 0\n', ...variables };
    const { status, stdout, stderr } = spawnSync('bash', [join(folder, '.ci/run'), ...args], { env, encoding: 'utf8' });
    const commands = readFileSync(log, 'utf8').split('\n').slice(0, -1);
    const summary = stdout.slice(stdout.indexOf('== all steps took'));
    return { end: [status, stdout.trimEnd().split('\n').at(-1)], commands, stdout, stderr, summary };
  }

  it('runs each named step once, and adds the tests to one count per check', () => {
    const { end, commands } = run(['lint', 'test', 'slow', 'lint'], { TOTALS: '20 0 3\n' });
    expect(commands).to.include.members([BUILD, 'npm run lint', 'npm test']);
    expect(end).to.deep.equal([0, '42 passed, 0 failed, 6 skipped']);
  });

  it('lists every step of its help for the gate, and names each of their programs that fails', () => {
    const steps = run(['--list', 'full']).stdout.trimEnd().split('\n');
    const kinds = new Set(steps.map((step) => step.split('-')[0]));
    const described = run(['--help']).stdout.match(/(?<=^ {2})\w+(?= {2})/gm);
    expect(described).to.have.members([...kinds, 'install', 'build', 'quick', 'full', 'benches', 'portable']);

    const { end, commands, summary, stderr } = run(['full', 'benches', 'portable'], { FAIL_ON: 'node *' });
    const failing = commands.filter((command) => command.startsWith('node '));
    expect(end.join()).to.match(new RegExp(`^1,\\d+ passed, ${failing.length} failed`));
    for (const command of failing) expect(summary).to.include(`${command} FAILED (exit code 1`);
    expect(stderr).to.equal('');
  });

  it('gives the tests their tools, and only the deterministic ones a low priority', () => {
    const { stdout } = run(['slow', 'simulations'], { AWAIT_SIMULATIONS_ON: 'tool etcd' });
    expect(stdout).to.include(`tests with /a folder/h2spec at priority ${getPriority()}\n`);
    expect(stdout).to.match(/== simulations: .*\n.* at priority 19\n/);
  });

  it('resumes with the failed steps and their seeds, unless a file has changed', () => {
    const steps = ['lint', 'chaos-tcp'];
    const chaos = run(steps, { FAIL_ON: 'node *' }).commands.find((command) => command.includes('--seed'));
    const { commands, end } = run(['--resume', ...steps]);
    expect(commands).to.deep.equal([BUILD, chaos]);
    expect(end).to.deep.equal([0, '3 passed, 0 failed, 0 skipped']);
    writeFileSync(join(folder, 'new.ts'), '');
    expect(run(['--resume', ...steps]).commands).to.have.members([BUILD, chaos, 'npm run lint']);
  });

  it('repeats a step that has passed when it is resumed with another seed', () => {
    run(['fuzz'], { SEED: '4' });
    expect(run(['--resume', 'fuzz'], { SEED: '4' }).commands).to.deep.equal([BUILD]);
    expect(run(['--resume', 'fuzz'], { SEED: '5' }).commands.at(-1)).to.include('--seed 5 ');
  });

  it('takes a new seed for each run, and prints how to repeat it', () => {
    const { stdout, commands } = run(['chaos-tcp']);
    const [, seed] = /SEED=(\d+) \.ci\/run chaos-tcp/.exec(stdout)!;
    expect(run(['chaos-tcp']).commands).to.not.deep.equal(commands);
    expect(run(['chaos-tcp'], { SEED: seed! }).commands).to.deep.equal(commands);
  });

  it('lets the seed pick the variants of a step, unless it runs the whole matrix', () => {
    const steps = ['slow', 'long'];
    const sampled = run(steps, { SEED: '7' });
    expect(sampled.stdout.match(/(?<=sample seed: )\w+/g)).to.deep.equal(['none', '7']);

    const whole = run(['--resume', ...steps], { MATRIX: 'whole', SAMPLE_SEED: '7' });
    expect(whole.stdout.match(/(?<=sample seed: )\w+/g)).to.deep.equal(['none', 'none']);
    expect(run(steps, { MATRIX: 'hole' }).end[0]).to.equal(2);
  });

  it('runs each outage on one transport with any seed, and on all in the whole matrix', () => {
    for (const seed of ['1', '2', '3', '4']) {
      const { commands } = run(['outages'], { SEED: seed });
      const outages = commands.join().match(/\b(cut|no)-\w+/g);
      expect(outages).to.have.members(['cut-worker', 'no-directors', 'cut-clients', 'no-workers']);
    }
    const { commands } = run(['outages'], { MATRIX: 'whole' });
    expect(commands.filter((command) => /--transport \w+$/.test(command))).to.have.length(3);
  });

  it('installs the packages first when they are missing, and stops if that fails', () => {
    rmSync(join(folder, 'node_modules'), { recursive: true });
    expect(run(['lint']).commands).to.deep.equal(['npm ci', BUILD, 'npm run lint']);
    const { commands, end } = run(['lint'], { FAIL_ON: 'npm ci' });
    expect([end[0], commands]).to.deep.equal([1, ['npm ci']]);
  });

  for (const step of ['lnit', '', 'types lint']) {
    it(`rejects the step "${step}" before it runs anything`, () => {
      const { end, commands, stderr } = run(['lint', step]);
      expect([end[0], commands]).to.deep.equal([2, []]);
      expect(stderr).to.include(`unknown step "${step}"`).and.include('usage: .ci/run');
    });
  }

  it('names a tool that could not be installed as a failure, and still runs the tests', () => {
    const { end, summary } = run(['slow'], { FAIL_ON: 'tool etcd' });
    expect(end).to.deep.equal([1, '21 passed, 1 failed, 0 skipped']);
    expect(summary).to.include('== what failed in slow\ninstalling etcd FAILED (exit code 1)');
  });

  it('ends with the tests that failed, and with those that passed on a retry, which do not fail it', () => {
    const failed = run(['test'], { TOTALS: '18 2 1\n', FAILURES: 'a\nb\n', FAIL_ON: 'npm test' });
    expect(failed.end).to.deep.equal([1, '19 passed, 2 failed, 1 skipped']);
    expect(failed.summary).to.include('== what failed in test\na\nb\n');
    const retried = run(['test'], { RETRIES: 'c\n' });
    expect(retried.end[0]).to.equal(0);
    expect(retried.summary).to.include('== what passed only on a retry in test\nc\n');
  });

  it('fails when no test ran, or when the tests or a step did not reach their end', () => {
    expect(run(['test'], { TOTALS: '0 0 4\n' }).end).to.deep.equal([1, '1 passed, 1 failed, 4 skipped']);
    expect(run(['test'], { TOTALS: '' }).end).to.deep.equal([1, '1 passed, 1 failed, 0 skipped']);
    expect(run(['types'], { KILL_ON: 'npm run typecheck' }).end).to.deep.equal([1, '1 passed, 1 failed, 0 skipped']);
  });

  it('names and kills a command that hangs, with its child processes, and continues', () => {
    const { end, stdout } = run(['types', 'surface'], { HANG_ON: 'npm run typecheck', STEP_SECONDS_MAX: '3' });
    expect(stdout).to.match(/== types has not ended after 3 s.*sleep 600.*== npm run typecheck FAILED/s);
    expect(end).to.deep.equal([1, '2 passed, 1 failed, 0 skipped']);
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
