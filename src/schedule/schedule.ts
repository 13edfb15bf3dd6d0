import { defineService, type Implementation, implement } from '../rpc/index.js';
import type { AttachedImplementation } from '../worker/index.js';
import { checkSchedule, type JobHandler, type ScheduleOptions } from './definition.js';
import { ScheduleRunner } from './runner.js';
import { SCHEDULE_PERMISSIONS } from './state.js';

/**
 * Defines a schedule, whose handler runs once per cluster. Put the result among the `services` of any number of workers:
 * exactly one of them claims each occurrence, and no run starts while another holds its claim. A run that continues after
 * its signal is aborted can lose its claim, and then overlap the next.
 *
 * ```ts
 * const report = schedule('report', { cron: '0 6 * * MON', timeZone: 'Europe/Berlin' }, ({ signal }) => sendReport(signal));
 * ```
 *
 * @param name identifies the schedule in the cluster
 * @throws FlotillaError `OPTION_INVALID`
 */
export function schedule(name: string, options: ScheduleOptions, handler: JobHandler): Implementation {
  const definition = checkSchedule(name, options, handler);
  // A service without methods. Its name keeps a worker from having two schedules of one name.
  const service = defineService(`schedule.${name.replaceAll('_', '__').replaceAll('-', '_0')}`, {});
  const attached: AttachedImplementation = {
    ...implement(service, {}),
    rights: SCHEDULE_PERMISSIONS,
    attach: (host) => new ScheduleRunner(definition, host),
  };
  return attached;
}
