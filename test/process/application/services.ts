/**
 * The `--service` module of the test application. With `CODE_VERSION=2`, its actor has another method and state shape,
 * and its jobs have another timetable. Handlers record their executions in the file `executed`.
 */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { implement, inProcesses, RpcError } from 'flotilla-rpc';
import { implementActor } from 'flotilla-rpc/actors';
import { type ScheduleOptions, schedule } from 'flotilla-rpc/schedule';
import { Ledger, Ledger2, Model, STREAM_LENGTH, Work } from './definitions.js';

const isNew = process.env.CODE_VERSION === '2';

async function execute(id: string): Promise<string> {
  appendFileSync('executed', `${id}\n`);
  await sleep(id.startsWith('queued') ? 300 : 100);
  return id;
}

async function* count(after: number, last: number) {
  for (let number = after + 1; number <= last; number += 1) yield await sleep(200, number);
}

export const work = implement(Work, {
  idempotent: execute,
  once: execute,
  queued: execute,
  queuedOnce: execute,
  finite: () => count(0, STREAM_LENGTH),
  ticks: ({ after }) => count(after, Number.POSITIVE_INFINITY),
});

export const model = inProcesses(Model, new URL('./model.js', import.meta.url), { processes: 1 });

function ledgerHandlers<State>(entriesOf: (state: State) => string[]) {
  return {
    async append(actor: { state: State; save(next: State): Promise<void> }, entry: string) {
      const position = entriesOf(actor.state).push(entry);
      await actor.save(actor.state);
      return position;
    },
    spoil(actor: { state: State }) {
      entriesOf(actor.state).push('spoiled');
      throw new RpcError('FAILED_PRECONDITION', 'spoiled');
    },
    entries: (actor: { state: State }) => entriesOf(actor.state),
    finite: () => count(0, STREAM_LENGTH),
    async *follow(actor: { changes(): AsyncIterable<State> }, { after }: { after: number }) {
      let position = after;
      for await (const state of actor.changes()) while (position < entriesOf(state).length) yield ++position;
    },
  };
}

export const ledgers = isNew
  ? implementActor(Ledger2, {
      version: 2,
      migrate: (stored) => ({ entries: stored as string[] }),
      state: () => ({ entries: [] as string[] }),
      handlers: {
        ...ledgerHandlers((state: { entries: string[] }) => state.entries),
        size: ({ state }) => state.entries.length,
      },
    })
  : implementActor(Ledger, { state: (): string[] => [], handlers: ledgerHandlers((state: string[]) => state) });

const timetable: ScheduleOptions = { leaseMs: '5s', ...(isNew ? { cron: '*/2 * * * * *' } : { every: '2s' }) };

export const complete = schedule('complete', { ...timetable, missed: 'all', interrupted: 'retry' }, ({ scheduledAt }) =>
  execute(`complete ${scheduledAt.getTime()}`),
);
export const latest = schedule('latest', timetable, ({ scheduledAt }) => execute(`latest ${scheduledAt.getTime()}`));
export const hung = schedule('hung', { ...timetable, timeoutMs: 200 }, async ({ scheduledAt }) => {
  await execute(`hung ${scheduledAt.getTime()}`);
  await new Promise(() => {});
});
