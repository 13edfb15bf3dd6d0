import type { Command } from 'commander';
import type { ScheduleStatus } from '../../schedule/index.js';
import { withClient } from '../connect-client.js';
import { EXIT_OK, type Finish } from '../failure.js';
import { addConnect, type ConnectFlags } from '../input/shared-options.js';
import { formatTable, type TableColumn } from '../output/format.js';
import { print, printJson } from '../output/print.js';

export function addSchedules(program: Command, finish: Finish): void {
  const command = program
    .command('schedules')
    .description('List the scheduled jobs with their last run, next run and last error.');
  addConnect(command).action((flags: ConnectFlags) => finish(runSchedules(flags)));
}

async function runSchedules(flags: ConnectFlags): Promise<number> {
  const { listSchedules } = await import('../../schedule/index.js');
  const schedules = await withClient(flags, {}, ({ metadata }) => listSchedules(metadata));
  if (flags.json) printJson(schedules);
  else print(schedules.length === 0 ? NO_JOBS : formatTable(COLUMNS, schedules));
  return EXIT_OK;
}

const COLUMNS: readonly TableColumn<ScheduleStatus>[] = [
  { title: 'NAME', value: ({ name }) => name },
  { title: 'TIMETABLE', value: ({ timetable }) => timetable },
  { title: 'LAST RUN', value: ({ lastRun }) => timeOf(lastRun?.startedAtMs) },
  { title: 'OUTCOME', value: ({ lastRun }) => lastRun?.outcome ?? '-' },
  { title: 'WORKER', value: ({ lastRun }) => lastRun?.worker ?? '-' },
  { title: 'NEXT RUN', value: ({ nextAtMs }) => timeOf(nextAtMs) },
  {
    title: 'LAST ERROR',
    value: ({ lastError }) => (lastError ? `${timeOf(lastError.scheduledAtMs)} ${lastError.message}` : '-'),
  },
];

function timeOf(wallMs: number | undefined): string {
  return wallMs === undefined ? '-' : new Date(wallMs).toISOString().replace(/\.\d+Z$/, 'Z');
}

const NO_JOBS = 'No worker has scheduled a job. A worker that lacks permission for its jobs says so in its log.';
