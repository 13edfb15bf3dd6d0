import type { Command } from 'commander';
import type { AdminOptions, ClusterAdmin, MembershipChange } from '../../admin/index.js';
import { changeMember } from '../cluster/change-member.js';
import { withDirectors } from '../connect-client.js';
import { EXIT_OK } from '../failure.js';
import { identifier, reachableAddress, wholeNumber } from '../input/flags.js';
import { addConnect, addJson, type ConnectFlags, type JsonFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import type { Finish } from './finish.js';

interface MemberFlags extends ConnectFlags, JsonFlags {
  readonly group?: number;
  readonly timeout: number;
}

/** One subcommand of `flotilla member`. */
interface Action {
  readonly name: string;
  readonly description: string;
  readonly request: (admin: ClusterAdmin, id: string, options: AdminOptions) => Promise<MembershipChange>;
  /** The line that is printed when the change is done. */
  readonly doneText: (id: string) => string;
}

export function addMember(program: Command, finish: Finish): void {
  const member = program
    .command('member')
    .description('Add, promote, demote and remove directors, and move leadership.')
    .helpCommand(false);
  const add = subcommand(member, 'add', 'Add a director as a learner: it receives the log, but does not vote yet.');
  add
    .argument('[HOST:PORT]', 'the address at which it will listen, if known', reachableAddress)
    .action((id: string, address: string | undefined, flags: MemberFlags) =>
      finish(runMember(addAction(address), id, flags)),
    );
  for (const action of ACTIONS) {
    subcommand(member, action.name, action.description).action((id: string, flags: MemberFlags) =>
      finish(runMember(action, id, flags)),
    );
  }
}

function subcommand(member: Command, name: string, description: string): Command {
  const command = member
    .command(name)
    .description(description)
    .argument('<ID>', 'node id of the director', identifier)
    .option('--group <N>', 'change only this group; 0 is the metadata (default: all groups)', wholeNumber(0, 65_535))
    .option('--timeout <MS>', 'time for the whole change in milliseconds', wholeNumber(1, 86_400_000), 60_000);
  return addJson(addConnect(command));
}

async function runMember(action: Action, id: string, flags: MemberFlags): Promise<number> {
  const { timeout: timeoutMs, group } = flags;
  const { groups, directors } = await withDirectors(flags, (client) =>
    changeMember(client, {
      id,
      isRemoval: action.name === 'remove',
      showsProgress: action.name === 'promote',
      timeoutMs,
      group,
      request: (admin, options) => action.request(admin, id, options),
    }),
  );
  if (flags.json) printJson({ action: action.name, id, groups });
  else {
    print(groups.find(({ unchanged }) => unchanged !== undefined)?.unchanged ?? action.doneText(id));
    if (action.name === 'add') print(nextStep(id, directors));
  }
  return EXIT_OK;
}

function addAction(address: string | undefined): Action {
  return {
    name: 'add',
    description: '',
    request: (admin, id, options) => admin.addDirector(id, address, options),
    doneText: (id) => `added ${id} as a learner`,
  };
}

/** Tells the user what to do after `member add`. */
function nextStep(id: string, directors: readonly string[]): string {
  return [
    'next, start it and let it vote:',
    `  flotilla director --id ${id} --listen HOST:PORT --data DIR --join ${directors.join(',')}`,
    `  flotilla member promote ${id}`,
  ].join('\n');
}

const ACTIONS: readonly Action[] = [
  {
    name: 'promote',
    description: 'Make a learner a voter. The command waits until the learner has caught up.',
    request: (admin, id, options) => admin.promoteDirector(id, options),
    doneText: (id) => `${id} votes now`,
  },
  {
    name: 'demote',
    description: 'Make a voter a learner.',
    request: (admin, id, options) => admin.demoteDirector(id, options),
    doneText: (id) => `${id} is a learner now`,
  },
  {
    name: 'remove',
    description: 'Remove a director from the cluster, whether it runs or not. Its data directory cannot be used again.',
    request: (admin, id, options) => admin.removeDirector(id, options),
    doneText: (id) => `removed ${id}`,
  },
  {
    name: 'transfer',
    description: 'Make a voter the leader.',
    request: (admin, id, options) => admin.transferLeadership(id, options),
    doneText: (id) => `${id} leads now`,
  },
];
