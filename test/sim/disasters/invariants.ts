import { RECORD_PREFIX } from '../../../src/jobs/broker/record.js';
import { prefixRange } from '../../../src/metadata/index.js';
import type { KvOperation } from '../../../src/testing/index.js';
import { checkKeys } from '../whole/simulate.js';
import { KEY_PREFIX } from '../whole/use/keys.js';
import { entryText, type OldRead } from '../whole/use/old-reads.js';
import { type History, textOf, USER_KEYS } from './history.js';
import type { AppClient, Stranger } from './machines.js';
import { checkEvents, differenceOf } from './use/copies.js';
import type { DisasterWorld } from './world.js';

/** Every feature works again, without a restart of a client or worker. @throws Violation */
export async function demandService(world: DisasterWorld, after: string): Promise<void> {
  const sinceMs = world.nowMs;
  const problems: (() => string | undefined)[] = [
    ...world.clients.map((client) => () => idleClient(client, sinceMs)),
    () => unregisteredWorker(world),
    ...world.clients.flatMap((client) => [0, 1].map((at) => () => staleCopy(client, at))),
    () => wrongObserver(world),
    () => world.actors.silentSince(sinceMs),
    () => world.jobs.stalledSince(sinceMs),
    () => (world.ticks.ranMs < sinceMs ? 'the schedule does not run' : undefined),
  ];
  // Under load, a copy or an observer is right only at times. So each problem has to vanish once, not all together.
  await world.demand(SERVICE_MS, () => {
    world.followDirectors();
    while (problems.length > 0) {
      const problem = problems[0]?.();
      if (problem !== undefined) return `service has not resumed after ${after}: ${problem}`;
      problems.shift();
    }
    return undefined;
  });
  checkRecords(world);
}

/** Checks what clients and workers have seen and done so far against the histories. @throws Violation */
export function checkRecords(world: DisasterWorld): void {
  world.followDirectors();
  const violations = [
    ...world.copies.map(checkEvents),
    ...world.oldReads.splice(0).map((read) => checkOldRead(world, read)),
    world.actors.check(world.histories),
    world.jobs.check(),
  ];
  const wrong = violations.find((violation) => violation !== undefined);
  if (wrong !== undefined) world.checks.fail(wrong);
  world.checks.assertNone();
}

/** Names a use of a director that is not part of the cluster: a registration, a key or a job. */
export function useOf({ director, metadata }: Stranger): string | undefined {
  const [worker] = director?.workers() ?? [];
  if (worker !== undefined) return `has registered ${worker.id}`;
  const [item] = metadata?.machine.items(USER_KEYS) ?? [];
  if (item !== undefined) return `has stored ${item.key}`;
  const [job] = metadata?.machine.items(prefixRange(RECORD_PREFIX)) ?? [];
  return job && 'has stored a job';
}

export function unregisteredWorker({ leader, workers }: DisasterWorld): string | undefined {
  const registered = leader?.director?.workers().map(({ instance }) => instance as string) ?? [];
  const missing = workers.find(({ worker }) => !registered.includes(worker?.instance ?? ''));
  return missing && `${missing.id} is not registered`;
}

/** The shared keys are linearizable within each history, beginning with the values that it took over. */
export function checkKeysOfHistories(world: DisasterWorld): void {
  const operations = world.history.close();
  for (const history of world.histories) {
    const initial = [...history.valuesOf(KEY_PREFIX, history.firstRevision)].map(([key, value]): KvOperation => {
      const times = { invokedAt: -2, returnedAt: -1, revision: history.firstRevision };
      return {
        client: 'initial',
        key,
        input: { type: 'put', value: textOf(value) },
        output: { type: 'written' },
        ...times,
      };
    });
    checkKeys(world, [...initial, ...operations.flatMap((operation) => partIn(world, history, operation))]);
  }
}

/** An operation has its result in one history. In any other that it may have reached, its outcome is unknown. */
function partIn(world: DisasterWorld, history: History, operation: KvOperation): KvOperation[] {
  const client = clientNamed(world, String(operation.client));
  const { invokedAt, returnedAt, output } = operation;
  if (output !== undefined && client.historyAt(returnedAt) === history) return [operation];
  const isReached =
    client.historyAt(invokedAt) === history || history.beganMs.some((atMs) => atMs > invokedAt && atMs < returnedAt);
  return isReached
    ? [{ ...operation, output: undefined, revision: undefined, returnedAt: Number.POSITIVE_INFINITY }]
    : [];
}

/** An `eventual` read returns a complete state of the history, as of the revision in the reply. */
function checkOldRead(world: DisasterWorld, { client, returnedMs, revision, entries }: OldRead): string | undefined {
  const history = clientNamed(world, client).historyAt(returnedMs);
  const what = `${client} has read [${entries}] as of revision ${revision}`;
  const isInHistory =
    revision <= history.revision && history.predecessors.every((earlier) => earlier.revision < revision);
  if (!isInHistory) return `${what}, which is no revision of ${history.name}`;
  const stored = [...history.valuesOf(KEY_PREFIX, revision)]
    .map(([key, value]) => entryText(key, textOf(value)))
    .sort();
  return stored.join() === entries.join() ? undefined : `${what}, where ${history.name} has [${stored}]`;
}

function idleClient({ id, holdings, world }: AppClient, sinceMs: number): string | undefined {
  if (holdings === undefined || holdings.wroteMs < sinceMs) return `${id} cannot write`;
  const { lock } = holdings;
  return lock?.held.isHeld === true && lock.history === world.current ? undefined : `${id} does not get its lock`;
}

function staleCopy({ id, world }: AppClient, at: number): string | undefined {
  const copy = world.copies.filter(({ client, isOpen }) => client === id && isOpen())[at];
  return copy === undefined ? `${id} has no copy` : differenceOf(copy, world.current);
}

function wrongObserver({ clients, current }: DisasterWorld): string | undefined {
  const leaders = clients.flatMap(({ holdings }) => holdings?.leadership ?? []);
  const leader = leaders.find(({ held, history }) => held.isHeld && history === current);
  if (leader === undefined) return 'the election has no leader';
  const wrong = clients.find(({ holdings }) => holdings?.observed !== leader.value);
  return wrong && `the observer of ${wrong.id} names ${wrong.holdings?.observed}, but ${leader.value} leads`;
}

function clientNamed({ clients }: DisasterWorld, id: string): AppClient {
  return clients.find((client) => client.id === id) as AppClient;
}

/**
 * Restored leases, which nobody renews, expire after 10 s, and a restored attempt of a job is lost after 20 s. The rest is
 * for reconnecting, and for the job's next attempt.
 */
const SERVICE_MS = 35_000;
