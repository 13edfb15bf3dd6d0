/**
 * The `--service` module of all workers, with as much of the application as their release supports. It prints `run NAME` for each
 * job and each call of `calls.once` that starts, and `tick TIME` for each run of its schedule.
 */
import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import type { CallContext } from '../../../src/index.js';
import {
  Added,
  api,
  Calls,
  chunk,
  defineList,
  importActors,
  importJobs,
  importSchedule,
  type Part,
  Parts,
  release,
  Shared,
  TICK_MS,
} from './application.js';
import { hasFeature, THIS_VERSION } from './features.js';

/** The lease of actors and schedules, if the test does not want their defaults. */
const LEASE = process.env.LEASE_MS === undefined ? {} : { leaseMs: Number(process.env.LEASE_MS) };
/** Makes it likely that calls are in flight when a worker begins to drain. */
const WORK_MS = 50;

export const calls = api.implement(Calls, {
  echo: (input) => input,
  once(name) {
    process.stdout.write(`run ${name}\n`);
    return setTimeout(WORK_MS, name);
  },
  queued: (name) => setTimeout(WORK_MS, name),
  async *download(count) {
    for (let index = 0; index < count; index += 1) yield chunk(index);
  },
  async upload(chunks) {
    let count = 0;
    for await (const received of chunks) {
      if (!chunk(count).equals(received)) throw new Error(`message ${count} is damaged`);
      count += 1;
    }
    return count;
  },
  async *relay(numbers) {
    for await (const number of numbers) yield await setTimeout(WORK_MS, number);
  },
});

export const parts = api.implement(Parts, { safe: runPart, once: runPart });
export const added = release === THIS_VERSION ? api.implement(Added, { part: runPart }) : undefined;
export const shared =
  release === THIS_VERSION ? api.implement(Shared, { shout: (text) => text.toUpperCase() }) : undefined;
export const lists = hasFeature(release, 'actors') ? await implementList() : undefined;
export const [tick, paused] = hasFeature(release, 'schedules') ? await defineSchedules() : [];

async function runPart({ id, text, children = [], waitsFor, needs }: Part, context: CallContext): Promise<string> {
  process.stdout.write(`run ${id}\n`);
  const { jobs } = await importJobs();
  const results: unknown[] = [];
  for (const child of children) {
    const job = await jobs(context.client).method(child.method)(child, { id: child.id, parent: context });
    process.stdout.write(`${id} has submitted ${child.id}\n`);
    results.push(await job.result());
  }
  while (waitsFor !== undefined && !existsSync(waitsFor)) await setTimeout(100, undefined, { signal: context.signal });
  if (needs !== undefined && !existsSync(needs)) throw new api.RpcError('NOT_FOUND', `${needs} is missing`);
  return [text, ...results].join(' ');
}

async function implementList() {
  const { implementActor } = await importActors();
  return implementActor(await defineList(), {
    ...LEASE,
    state: (): readonly number[] => [],
    handlers: {
      async add(list, item) {
        await list.save([...list.state, item]);
        return list.state;
      },
    },
  });
}

async function defineSchedules() {
  const { schedule } = await importSchedule();
  return [
    schedule('tick', { ...LEASE, every: TICK_MS, missed: 'all', interrupted: 'retry' }, ({ scheduledAt }) => {
      process.stdout.write(`tick ${scheduledAt.getTime()}\n`);
    }),
    schedule('paused', { cron: '0 6 1 1 *', timeZone: 'Europe/Berlin' }, () => undefined),
  ];
}
