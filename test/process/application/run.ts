/** The application test. `main.ts` starts it in a new network namespace, and receives its exit code as a message. */
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { TRANSPORTS } from '../chaos/transports.js';
import { Deployment } from './deployment.js';
import { EVENTS, type EventName } from './events.js';
import { actors } from './features/actors.js';
import { batches } from './features/batches.js';
import { browser } from './features/browser.js';
import { calls } from './features/calls.js';
import { jobs } from './features/jobs.js';
import { schedules } from './features/schedules.js';
import { streams } from './features/streams.js';
import { History } from './history.js';

const FEATURES = { calls, batches, streams, actors, schedules, jobs, browser };

const { values } = parseArgs({
  options: {
    transport: { type: 'string', default: 'auto' },
    events: { type: 'string', default: Object.keys(EVENTS).join(',') },
    // Longer than the timeouts of Flotilla and nginx.
    outage: { type: 'string', default: '70' },
    directors: { type: 'string', default: '3' },
  },
});
const transport = TRANSPORTS.find((name) => name === values.transport);
const events = values.events.split(',') as EventName[];
const [outageMs, directors] = [1_000 * Number(values.outage), Number(values.directors)];
if (transport === undefined || !events.every((name) => name in EVENTS) || !(outageMs > 0 && directors >= 1)) {
  console.error(
    `usage: [--transport ${TRANSPORTS.join('|')}] [--events ${Object.keys(EVENTS)}] [--outage SECONDS] [--directors N]`,
  );
  process.exit(2);
}

const print = (line: string): void => console.log(`application on ${transport}: ${line}`);
const deployment = new Deployment(transport, directors);
const history = new History();
process.prependListener('exit', () => deployment.close());
for (const event of ['SIGINT', 'SIGTERM', 'SIGHUP', 'disconnect']) process.once(event, () => process.exit(1));

async function run(): Promise<void> {
  const world = { deployment, history, client: await deployment.start() };
  const checks = new Map<string, () => unknown>();
  for (const [name, feature] of Object.entries(FEATURES)) checks.set(name, await feature(world));
  await history.recovered();
  for (const event of events) {
    Object.assign(history, { event, counts: { succeeded: 0, failed: 0 } });
    await EVENTS[event](deployment, outageMs);
    const repairedMs = Date.now();
    const slowest = await history.recovered();
    const { succeeded, failed } = history.counts;
    print(
      `${event}: ${succeeded} calls succeeded, ${failed} failed; ${slowest} recovered last, in ${Date.now() - repairedMs} ms`,
    );
  }
  await history.stop();
  for (const [name, check] of checks)
    await Promise.resolve()
      .then(check)
      .catch((error) => history.fail(name, error));
}

const limitMs = (events.length + 1) * (outageMs + 120_000);
const stuck = new Promise((_, reject) => setTimeout(reject, limitMs, `no end after ${limitMs} ms`));
await Promise.race([run(), stuck]).catch((error) => history.fail('the run', error));
const { violations } = history;
for (const violation of violations.slice(0, 30)) print(violation);
if (violations.length === 0) print('passed');
else {
  const file = join(mkdtempSync(join(tmpdir(), 'flotilla-application-')), 'log');
  writeFileSync(file, [...violations, ...deployment.logs().map(({ name, line }) => `${name} ${line}`)].join('\n'));
  print(`FAILED with ${violations.length} violations; the logs are in ${file}`);
}
process.exitCode = violations.length === 0 ? 0 : 1;
process.send!(process.exitCode, () => process.exit());
