import type { Command } from 'commander';
import { ADMIN_TIMEOUT, withAdmin } from '../connect-client.js';
import { EXIT_OK, type Finish, UsageError } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatTable } from '../output/format.js';
import { print, printJson } from '../output/print.js';

export function addTune(program: Command, finish: Finish): void {
  addConnect(program.command('tune'))
    .argument(
      '[OPTION=VALUE...]',
      'such as raft.batch.timeThresholdMs=5; OPTION= resets it to what each director was started with',
    )
    .description('Change the batch, read and flush thresholds of all directors at run time, and print the overrides.')
    .action((changes: string[], flags: ConnectFlags) => finish(runTune(changes, flags)));
}

async function runTune(given: readonly string[], flags: ConnectFlags): Promise<number> {
  const changes = Object.fromEntries(given.map(changeOf));
  const tuned = await withAdmin(flags, async (admin) => {
    if (given.length > 0) await admin.tune(changes, ADMIN_TIMEOUT);
    return await admin.tuned(ADMIN_TIMEOUT);
  });
  const rows = Object.entries(tuned);
  if (flags.json) printJson(tuned);
  else if (rows.length === 0) print('no option is overridden: each director uses the options that it was started with');
  else {
    const columns = [
      { title: 'OPTION', value: ([option]: [string, unknown]) => option },
      { title: 'VALUE', value: ([, value]: [string, unknown]) => String(value) },
    ];
    print(formatTable(columns, rows));
  }
  return EXIT_OK;
}

function changeOf(given: string): [option: string, value: number | string | boolean | null] {
  const [, option, text] = /^([^=]+)=(.*)$/.exec(given) ?? [];
  if (option === undefined || text === undefined) throw new UsageError(`${given} is not OPTION=VALUE`);
  if (text === '') return [option, null];
  if (text === 'true' || text === 'false') return [option, text === 'true'];
  return [option, Number.isNaN(Number(text)) ? text : Number(text)];
}
