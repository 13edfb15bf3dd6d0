/**
 * Two schedules.
 *
 * Usage: `flotilla up --service dist/examples/schedule/schedules.js`, and then `flotilla schedules`
 */
// ANCHOR: schedules
import { writeFile } from 'node:fs/promises';
import { schedule } from 'flotilla-rpc/schedule';

export const heartbeat = schedule('heartbeat', { every: '2s' }, ({ scheduledAt }) => {
  console.log(`heartbeat for ${scheduledAt.toISOString()}`);
});

export const report = schedule(
  'report',
  { cron: '0 6 * * MON', timeZone: 'Europe/Berlin', interrupted: 'retry', timeoutMs: '10m' },
  async ({ scheduledAt, signal }) => {
    await writeFile(`report-${scheduledAt.toISOString().slice(0, 10)}.txt`, 'The weekly report.', { signal });
  },
);
// ANCHOR_END: schedules
