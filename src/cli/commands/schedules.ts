import type { Command } from 'commander';
import type { ScheduleStatus } from '../../schedule/index.js';
import { withClient } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatTable, formatTime, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';

export function addSchedules(program: Command, finish: Finish): void {
  // This command consumes the flags of its subcommands, wherever they stand.
  const command = addConnect(program.command('schedules').description('List and control the schedules.'));
  const list = command
    .command('list', { isDefault: true })
    .description('List the schedules with their last run, next run and last error.');
  addConnect(list).action(() => finish(runSchedules(command.opts())));
  for (const control of CONTROLS) {
    const own = command
      .command(control.verb)
      .description(control.description)
      .argument('<NAME>', 'name of the schedule');
    addConnect(own).action((name: string) => finish(runControl(control, name, command.opts())));
  }
}

async function runControl(
  { verb, done }: (typeof CONTROLS)[number],
  name: string,
  flags: ConnectFlags,
): Promise<number> {
  const control = (await import('../../schedule/index.js'))[`${verb}Schedule`];
  const scheduledAt = await withClient(flags, {}, async ({ metadata }) => await control(metadata, name));
  if (flags.json) printJson({ name, scheduledAtMs: scheduledAt?.getTime() });
  else print(`${done} ${name}.`);
  return EXIT_OK;
}

async function runSchedules(flags: ConnectFlags): Promise<number> {
  const { listSchedules } = await import('../../schedule/index.js');
  const schedules = await withClient(flags, {}, ({ metadata }) => listSchedules(metadata));
  if (flags.json) printJson(schedules);
  else print(schedules.length === 0 ? NO_SCHEDULES : formatTable(COLUMNS, schedules));
  return EXIT_OK;
}

const CONTROLS = [
  {
    verb: 'run',
    done: 'Requested a run of',
    description: 'Request one extra run of a schedule, even if it is paused.',
  },
  { verb: 'pause', done: 'Paused', description: 'Start no occurrences of a schedule until it is resumed.' },
  { verb: 'resume', done: 'Resumed', description: 'Resume a paused schedule.' },
  {
    verb: 'remove',
    done: 'Removed',
    description: 'Delete the state of a schedule that no worker defines. Takes 12 s.',
  },
] as const;

const COLUMNS: readonly TableColumn<ScheduleStatus>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'TIMETABLE', value: ({ timetable }) => timetable },
  { title: 'LAST RUN', value: ({ lastRun }) => formatTime(lastRun?.startedAtMs) },
  { title: 'OUTCOME', value: ({ lastRun }) => lastRun?.outcome ?? '-' },
  { title: 'WORKER', value: ({ lastRun }) => lastRun?.worker ?? '-' },
  { title: 'NEXT RUN', value: nextRunOf },
  {
    title: 'LAST ERROR',
    value: ({ lastError }) => (lastError ? `${formatTime(lastError.scheduledAtMs)} ${lastError.message}` : '-'),
  },
];

function nextRunOf({ requestedAtMs, paused, nextAtMs }: ScheduleStatus): string {
  if (requestedAtMs !== undefined) return 'requested';
  return paused ? 'paused' : formatTime(nextAtMs);
}

const NO_SCHEDULES =
  'No worker has defined a schedule. A worker that lacks permission for its schedules says so in its log.';
