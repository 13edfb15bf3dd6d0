/** Entry point of a process with a whole cluster that runs schedules. They are paused while another cluster is measured. */
import { setTimeout as sleep } from 'node:timers/promises';
import { cpuUs, serveRequests } from '../../harness/child.js';
import { median } from '../../harness/row.js';
import { siblingEntry } from '../flotilla/entries.js';
import { benchTransport } from '../flotilla/transport.js';
import type { Round, Sample } from './testbed.js';

const PERIOD_MS = 1_000;
/** A measurement begins and ends this long before an occurrence, when the runs of the previous one have ended. */
const MARGIN_MS = 50;
const GIVE_UP_MS = 60_000;
let latenessMs: number[] = [];
let control: (change: 'pauseSchedule' | 'resumeSchedule') => Promise<unknown>;

serveRequests({
  start: async ({ entry, count, workers }: { entry: string; count: number; workers: number }) => {
    const { Cluster, silentLogger }: typeof import('../../../src/index.js') = await import(entry);
    const api: typeof import('../../../src/schedule/index.js') = await import(siblingEntry(entry, 'schedule'));
    const names = Array.from({ length: count }, (_, i) => `s${i}`);
    const services = names.map((name) =>
      api.schedule(
        name,
        { every: '1s' },
        ({ scheduledAt }) => void latenessMs.push(Date.now() - scheduledAt.getTime()),
      ),
    );
    // The workers would log each skipped occurrence.
    const cluster = await Cluster.local({
      directors: 3,
      workers: 1,
      services,
      transport: benchTransport(),
      logger: silentLogger,
    });
    const { metadata } = await cluster.client();
    while ((await api.listSchedules(metadata)).length < count) await sleep(50);
    control = (change) => Promise.all(names.map((name) => patiently(() => api[change](metadata, name))));
    // Running schedules would slow down the start of the other workers.
    await control('pauseSchedule');
    while (cluster.workers.length < workers) await cluster.addWorker();
  },
  measure: async ({ warmupMs, measureMs }: Pick<Round, 'warmupMs' | 'measureMs'>): Promise<Sample> => {
    await control('resumeSchedule');
    // The occurrence that was missed during the pause runs first.
    await sleep(Math.max(warmupMs, PERIOD_MS));
    await sleep(PERIOD_MS - ((Date.now() + MARGIN_MS) % PERIOD_MS));
    latenessMs = [];
    const beforeUs = cpuUs();
    await sleep(PERIOD_MS * Math.ceil(measureMs / PERIOD_MS));
    // A cluster that cannot keep up may need further periods to run any schedule.
    for (const endMs = performance.now() + GIVE_UP_MS; latenessMs.length === 0; await sleep(PERIOD_MS)) {
      if (performance.now() > endMs) throw new Error('no schedule ran for a minute; is the machine idle?');
    }
    const sample = { cpuUs: (cpuUs() - beforeUs) / latenessMs.length, p50Ms: median(latenessMs) };
    await control('pauseSchedule');
    return sample;
  },
});

/** Retries a request, because a cluster that cannot keep up with its schedules lets requests time out. */
async function patiently(request: () => Promise<void>): Promise<void> {
  for (const endMs = performance.now() + GIVE_UP_MS; ; await sleep(100)) {
    try {
      return await request();
    } catch (error) {
      if (performance.now() > endMs) throw error;
    }
  }
}
