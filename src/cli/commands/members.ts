import type { Command } from 'commander';
import { type ClusterMember, noDirectorAnswered } from '../../admin/index.js';
import { checkOneCluster, withDirectors } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatTable, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';

export function addMembers(program: Command, finish: Finish): void {
  const command = program
    .command('members')
    .description('List the nodes of the cluster with their state, tags and methods.');
  addConnect(command).action((flags: ConnectFlags) => finish(runMembers(flags)));
}

async function runMembers(flags: ConnectFlags): Promise<number> {
  const members = await withDirectors(flags, async (directors, timeoutMs) => {
    await checkOneCluster(directors, flags);
    try {
      return await directors.members({ timeoutMs });
    } catch (error) {
      throw noDirectorAnswered(error, flags.connect);
    }
  });
  if (flags.json) printJson(members);
  else print(formatTable(COLUMNS, members));
  return EXIT_OK;
}

const COLUMNS: readonly TableColumn<ClusterMember>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'ROLE', value: ({ role }) => role },
  { title: 'VERSION', value: ({ version }) => version ?? '-' },
  { title: 'ADDRESS', value: ({ address }) => address },
  { title: 'STATE', value: stateOf },
  { title: 'HEALTH', value: ({ health }) => (health === undefined ? '-' : health.toFixed(2)), align: 'right' },
  { title: 'TAGS', value: ({ tags }) => listOrDash(Object.entries(tags).map(([key, value]) => `${key}=${value}`)) },
  { title: 'METHODS', value: ({ methods }) => listOrDash(methods) },
];

function stateOf({ state, unready, liveness = 'alive' }: ClusterMember): string {
  const own = state === 'active' && unready !== undefined ? `unready (${unready})` : state;
  return liveness === 'alive' ? own : `${own}, ${liveness}`;
}

function listOrDash(values: readonly string[]): string {
  return values.length === 0 ? '-' : values.join(',');
}
