import type { Command } from 'commander';
import { ADMIN_TIMEOUT, withAdmin } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';

interface KeysFlags extends ConnectFlags {
  readonly tickets: boolean;
}

export function addKeys(program: Command, finish: Finish): void {
  const keys = program
    .command('keys')
    .description('Manage the keys that the nodes of a cluster share.')
    .helpCommand(false);
  const rotate = keys
    .command('rotate')
    .description('Replace the key that encrypts gossip, without downtime: nodes accept both keys for a while.');
  addConnect(rotate)
    .option(
      '--tickets',
      'replace the TLS session ticket keys instead, immediately: every client makes a full handshake',
      false,
    )
    .action((flags: KeysFlags) => finish(runRotate(flags)));
}

async function runRotate(flags: KeysFlags): Promise<number> {
  if (flags.tickets) return await rotateTickets(flags);
  const { version } = await withAdmin(flags, (admin) => admin.rotateGossipKeys(ADMIN_TIMEOUT));
  if (flags.json) printJson({ version });
  else
    print(
      'the new gossip key is being distributed; it is in use after two lease periods, and the old one is removed after four',
    );
  return EXIT_OK;
}

async function rotateTickets(flags: KeysFlags): Promise<number> {
  await withAdmin(flags, (admin) => admin.rotateTicketKeys(ADMIN_TIMEOUT));
  if (flags.json) printJson({});
  else print('directors use new ticket keys from now on, workers from the next renewal of their leases');
  return EXIT_OK;
}
