import { expect } from 'chai';
import type { Command } from 'commander';
import { CommanderError } from 'commander';
import { exitCodeOf, UsageError } from '../../../src/cli/failure.js';
import { createProgram } from '../../../src/cli/program.js';

const unused = async (work: Promise<number>): Promise<void> => {
  await work;
};

/** All commands that do something, with their names as typed. */
function commandsOf(parent: Command, prefix = ''): [name: string, command: Command][] {
  return parent.commands.flatMap((command): [string, Command][] => {
    const name = `${prefix}${command.name()}`;
    return command.commands.length === 0 ? [[name, command]] : commandsOf(command, `${name} `);
  });
}

/** Commander's output for a command line that it rejects. */
async function refusal(...args: string[]): Promise<CommanderError> {
  try {
    await (await createProgram(unused, args[0])).parseAsync(args, { from: 'user' });
  } catch (error) {
    if (error instanceof CommanderError) return error;
    throw error;
  }
  throw new Error(`accepted: ${args.join(' ')}`);
}

/** The failure of a command that commander accepts. */
async function failure(...args: string[]): Promise<Error> {
  try {
    await (await createProgram(unused, args[0])).parseAsync(args, { from: 'user' });
  } catch (error) {
    return error as Error;
  }
  throw new Error(`accepted: ${args.join(' ')}`);
}

const whole = await createProgram(unused);

describe('the command line', () => {
  const commands = commandsOf(whole);

  it('loads only the command that is named', async () => {
    for (const command of whole.commands) {
      const { commands: loaded } = await createProgram(unused, command.name());
      expect(loaded.map((each) => each.name())).to.deep.equal([command.name()]);
    }
  });

  it('has exactly the expected commands', () => {
    expect(commands.map(([name]) => name)).to.deep.equal([
      'certs init',
      'certs show',
      'certs deny',
      'certs denied',
      'up',
      'director',
      'worker',
      'gateway',
      'call',
      'status',
      'doctor',
      'members',
      'actors',
      'schedules list',
      'schedules run',
      'schedules pause',
      'schedules resume',
      'schedules remove',
      'jobs list',
      'jobs show',
      'jobs children',
      'jobs retry',
      'jobs cancel',
      'jobs remove',
      'jobs pause',
      'jobs resume',
      'jobs configure',
      'top',
      'member add',
      'member promote',
      'member demote',
      'member remove',
      'member transfer',
      'kv get',
      'kv put',
      'kv del',
      'kv range',
      'kv watch',
      'kv txn',
      'kv export',
      'kv import',
      'loadtest',
      'backup',
      'restore',
      'recover',
      'keys rotate',
      'access show',
      'access set',
      'access grant',
      'access test',
      'access needs',
      'access limit',
      'tune',
      'wal inspect',
      'wal repair',
      'engine build',
    ]);
  });

  for (const [name, command] of commands) {
    it(`gives every flag of ${name} a description with its default, unless it is required`, () => {
      const lines = command.helpInformation().replaceAll(/\s+/g, ' ');
      for (const option of command.options) {
        if (option.hidden || option.mandatory) continue;
        const shown = option.defaultValueDescription ?? option.defaultValue;
        const silent = shown === false || option.description.includes('the same as');
        const hasDefault =
          option.description.includes('(default: ') || (shown !== undefined && lines.includes('(default: '));
        expect(hasDefault || silent, `${name} ${option.flags}: ${option.description}`).to.equal(true);
      }
      for (const option of command.options) expect(option.description, option.flags).to.not.equal('');
    });

    it(`accepts --certs at ${name}`, () => {
      expect(command.options.map((option) => option.long)).to.include('--certs');
    });
  }

  it('accepts --connect and --json in commands that query a cluster', () => {
    for (const [name, command] of commands) {
      const flags = command.options.map((option) => option.long);
      const asks =
        /^(?:certs deny|certs denied|gateway|call|status|doctor|members|actors|top|loadtest|backup|tune|(?:schedules|jobs|member|kv|keys|access) \w+)$/.test(
          name,
        );
      expect(flags.includes('--connect'), name).to.equal(asks);
      if (asks) expect(flags, name).to.include.members(['--connect-timeout', '--json']);
    }
  });

  it('rejects a --connect-timeout that is not a duration of at most an hour', async () => {
    for (const value of ['0', 'soon', '2h']) {
      expect(exitCodeOf(await refusal('status', '--connect-timeout', value)), value).to.equal(2);
    }
  });

  it('rejects with exit code 2, naming the flag, its value and what is allowed', async () => {
    const error = await refusal('loadtest', '--concurrency', '0');
    expect(exitCodeOf(error)).to.equal(2);
    expect(error.message).to.include("'--concurrency <N>' argument '0'").and.include('an integer from 1 to 100000');
    for (const args of [
      ['call'],
      ['call', 'a.b', '{}', 'more'],
      ['call', 'a.b', '--timeout', '-5'],
      ['call', 'a.b', '--filter', 'zone in ('],
      ['call', 'a.b', '--connect', 'nowhere'],
      ['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--data', 'd', '--in-memory'],
      ['director', '--id', 'a/b', '--listen', '127.0.0.1:0'],
      ['worker', '--listen', '127.0.0.1:0'],
      ['worker', '--listen', 'x', '--join', '127.0.0.1:1'],
      ['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--peers', 'd1'],
      ['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--join', '127.0.0.1:0'],
      ['member', 'add'],
      ['member', 'add', 'a/b'],
      ['member', 'promote', 'd4', '127.0.0.1:7404'],
      ['member', 'remove', 'd4', '--group', '70000'],
      ['kv', 'get'],
      ['kv', 'get', 'a', '--consistency', 'strong'],
      ['kv', 'put', 'a'],
      ['kv', 'put', 'a', 'b', '--lease', '5'],
      ['kv', 'range', 'a', '--limit', '0'],
      ['kv', 'watch', 'a', '--from-revision', '0'],
      ['kv', 'txn'],
      ['backup'],
      ['restore', 'file'],
      ['up', '--directors', '10'],
      ['up', '--workers', 'three'],
      ['up', '--log-level', 'loud'],
      ['up', '--watchdog', '0.1'],
      ['loadtest', '--rate'],
      ['loadtest', '--sweep', '1x,200'],
      ['loadtest', '--sweep', '1x', '--rate', '5'],
      ['top', '--interval', '0'],
    ]) {
      expect(exitCodeOf(await refusal(...args)), args.join(' ')).to.equal(2);
    }
  });

  it('rejects conflicting flags, and names them', async () => {
    const director = ['director', '--id', 'd1', '--listen', '127.0.0.1:0', '--certs', 'nowhere'];
    const peers = ['--peers', 'd1=127.0.0.1:1,d2=127.0.0.1:2'];
    for (const [args, text] of [
      [[...director, ...peers, '--in-memory'], "remove option '--in-memory'"],
      [[...director, '--join', '127.0.0.1:1', '--in-memory'], "remove option '--in-memory'"],
      [[...director, ...peers, '--join', '127.0.0.1:1', '--data', 'd'], "'--peers' is for a new cluster"],
      [[...director, '--peers', 'd2=127.0.0.1:2', '--data', 'd'], 'does not include this director: add d1='],
      [['up', '--directors', '3', '--listen', '127.0.0.1:65534'], 'fewer than 3 ports'],
      [['kv', 'range', 'a', '--from', 'b'], "PREFIX 'a' cannot be used with option '--from'"],
      [['kv', 'range', '--count', '--limit', '3'], "'--count' cannot be used with option '--limit'"],
      [['kv', 'watch', 'a', '--to', 'b'], "PREFIX 'a' cannot be used with option '--to'"],
      [['kv', 'del'], 'give a KEY'],
      [['kv', 'del', 'a', '--prefix', 'b'], "KEY cannot be used with option '--prefix'"],
      [['kv', 'del', '--prefix', ''], 'would delete all keys'],
      [['kv', 'txn', '{"if":1}'], 'if must be a list'],
    ] as const) {
      const error = await failure(...args);
      expect(error, args.join(' ')).to.be.instanceOf(UsageError);
      expect(error.message, args.join(' ')).to.include(text);
    }
  });

  it('names everything that a director lacks, and completes the command', async () => {
    const init = 'flotilla certs init --dir nowhere && ';
    const peers = 'a=10.0.0.1:1,b=10.0.0.2:1';
    const certificate = 'a certificate in the directory nowhere';
    const shared = `${certificate} (run \`flotilla certs init\` once for the whole cluster, and copy the files)`;
    for (const [args, missing, before, added] of [
      [[], `--id, --listen and ${certificate}`, init, '--id d1 --listen 127.0.0.1:7401'],
      [['--id', 'x'], `--listen and ${certificate}`, init, '--listen 127.0.0.1:7401'],
      [['--peers', 'a=10.0.0.1:1'], `--id, --listen and ${certificate}`, init, '--id a --listen 10.0.0.1:1'],
      [['--peers', peers, '--id', 'b'], `--listen and ${shared}`, '', '--listen 10.0.0.2:1'],
      [['--peers', peers], `--id, --listen and ${shared}`, '', '--id ID --listen HOST:PORT'],
      [['--join', '10.0.0.1:1', '--id', 'c'], `--listen and ${shared}`, '', '--listen 127.0.0.1:7401'],
    ] as const) {
      const given = ['director', '--certs', 'nowhere', ...args];
      const error = await failure(...given);
      expect(error, given.join(' ')).to.be.instanceOf(UsageError);
      expect(error.message.replaceAll('npx ', '')).to.include(
        `missing ${missing}; for example, run: ${before}flotilla ${given.join(' ')} ${added}`,
      );
    }
  });

  it('suggests the command or flag that was probably meant', async () => {
    expect((await refusal('membrs')).message).to.match(/'membrs'.*did you mean members/is);
    expect((await refusal('status', '--jsn')).message).to.match(/'--jsn'.*did you mean --json/is);
  });
});
