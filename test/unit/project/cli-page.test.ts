import { expect } from 'chai';
import { createProgram } from '../../../src/cli/program.js';
import { readProjectFile } from './project-root.js';

const program = await createProgram(async () => undefined);
type Command = typeof program;

/** The commands that can be run, by their full name, such as `kv get`. */
function leavesOf(parent: Command, prefix = ''): [string, Command][] {
  return parent.commands.flatMap((command): [string, Command][] => {
    const name = prefix + command.name();
    return command.commands.length > 0 ? leavesOf(command, `${name} `) : [[name, command]];
  });
}

const flagsIn = (text: string): string[] => text.match(/--[a-z]+(?:-[a-z]+)*/g) ?? [];
const flagsOf = (command: Command | undefined): unknown[] => command?.options.map(({ long }) => long) ?? [];

describe('the command line page', () => {
  const page = readProjectFile('book/src/reference/cli.md');
  const commands = new Map(leavesOf(program));
  const rows = [...page.matchAll(/^\| `([a-z]+(?: [a-z]+)?)[^`]*` \| (.*) \|$/gm)];

  it('has one row for every command', () => {
    expect(rows.map(([, name]) => name).sort()).to.deep.equal([...commands.keys()].sort());
  });

  it('names in each row only flags of that command', () => {
    for (const [, name = '', description = ''] of rows) {
      expect(flagsOf(commands.get(name)), name).to.include.members(flagsIn(description));
    }
  });

  it('has no flag that no command takes', () => {
    expect(['--help', ...[...commands.values()].flatMap(flagsOf)]).to.include.members(flagsIn(page));
  });
});
