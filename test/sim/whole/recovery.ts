import { type MetadataEvent, MetadataWatch } from '../../../src/metadata/client/watch.js';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import type { WorkerRecord } from '../../../src/registry/index.js';
import type { ClientMachine } from './client-machine.js';
import type { DirectorMachine } from './director-machine.js';
import { growthOf } from './growth.js';
import { REGISTERED_MS, SILENCE_MS, WRITE_GAP_MS } from './limits.js';
import { type CallRecord, hasFailed } from './use/calls.js';
import { KEY_PREFIX } from './use/keys.js';
import { entryText } from './use/old-reads.js';
import { textOf } from './use/watches.js';
import type { World } from './world.js';

/**
 * After all faults have ended, everything must recover within the guaranteed times, and all nodes must finally agree.
 */
export async function demandRecovery(world: World): Promise<void> {
  const endedMs = world.nowMs;
  await demand(world, WRITE_GAP_MS, 'a write succeeds', () => world.progress.lastWriteMs > endedMs);
  const { operator, lists } = world;
  const isDone = () => !operator.isBusy;
  await demand(world, ORDER_MS, () => `the operator has done his work, which is: ${operator.state}`, isDone);
  const serves = ({ isServing, healthySinceMs }: DirectorMachine) => isServing && healthySinceMs <= world.nowMs;
  await demand(world, BACK_MS, 'all directors serve', () => world.directors.every(serves));
  await demand(world, BACK_MS, 'all workers run', () =>
    world.workers.every(({ healthySinceMs }) => healthySinceMs <= world.nowMs),
  );
  // After it starts, a single director lists its workers for one lease period, including those that have not
  // reconnected yet.
  const [only, second] = world.directors;
  if (second === undefined) await world.run(Math.max(0, (only?.healthySinceMs ?? 0) + 2 * REGISTERED_MS - world.nowMs));
  const running = () => world.workers.map(({ worker }) => worker?.instance).sort();
  const knows = (node: { workers(): readonly WorkerRecord[] } | undefined) => {
    const known = node?.workers().map(({ instance }) => instance);
    return known?.sort().join() === running().join();
  };
  await demand(world, Math.max(BACK_MS, world.listedUntilMs - world.nowMs), 'all directors know all workers', () =>
    world.directors.every(({ director }) => knows(director)),
  );
  await demand(world, BACK_MS, 'all clients know all workers', () =>
    world.clients.every(({ hasJoined, client }) => hasJoined && knows(client)),
  );
  await demand(world, RECONNECT_MS, 'no client is still connecting to a worker', () =>
    world.clients.every(isConnected),
  );
  await world.run(Math.max(0, world.lostMs + SILENCE_MS - world.nowMs));
  const callsBefore = world.calls.records.length;
  await world.run(CALM_MS);
  checkGoodWeather(world, world.calls.records.slice(callsBefore));
  world.isQuiet = true;
  await world.runWithTransfers(QUIET_MS, () => world.history.waiting.length === 0 && world.calls.isIdle);
  await demand(world, BACK_MS, 'all directors have applied the same log', () => {
    const indexes = world.directors.map((director) => director.metadata?.group.appliedIndex);
    return new Set(indexes).size === 1;
  });
  const hashes = new Set(world.directors.map((director) => director.director?.metadataHash().hash));
  if (hashes.size !== 1) world.checks.fail('the directors have different metadata after the same log');
  await demand(world, BACK_MS, 'the cluster has the present feature level', () =>
    world.directors.every(({ metadata }) => metadata?.machine.level === COMMAND_LEVEL),
  );
  if (world.options.hasList) {
    await demand(world, BACK_MS, 'the group of the list has a leader', () => lists.hasLeader());
    await demand(
      world,
      BACK_MS,
      () => lists.problem() ?? '',
      () => lists.problem() === undefined,
    );
  }
  await checkWatches(world);
  // Attempts to reach machines at their earlier addresses take a while to end.
  const hasShrunk = () => growthOf(world) === undefined;
  await demand(world, BACK_MS, () => growthOf(world) ?? '', hasShrunk);
  world.checks.assertNone();
}

function isConnected({ client }: ClientMachine): boolean {
  return client?.stats().workers.every(({ connection }) => connection === 'ready' || connection === 'idle') === true;
}

function checkGoodWeather(world: World, calls: readonly CallRecord[]): void {
  // A connection whose other side was lost is detected by its first calls. Without resets, this may concern any
  // restarted node. A client detects it once for each worker.
  const mayBeLost = world.lostMs > 0 || !world.options.hasResets;
  const knownMs = new Map<string, number[]>();
  for (const call of calls) {
    const { id, method, client, error, startedMs, endedMs = startedMs } = call;
    if (error === undefined || !hasFailed(call)) continue;
    const known = knownMs.get(client) ?? [];
    if (startedMs > (known.at(-1) ?? 0)) knownMs.set(client, [...known, endedMs]);
    const isFirstToKnow = mayBeLost && (knownMs.get(client)?.length ?? 0) <= world.workers.length;
    if (isFirstToKnow && ['CONNECTION_LOST', 'DEADLINE'].includes(error.reason)) continue;
    world.checks.fail(
      `the call ${id} (${method}) of ${client} failed in good weather: ${error.reason}: ${error.message}`,
    );
  }
}

async function demand(world: World, maxMs: number, what: string | (() => string), isSo: () => boolean): Promise<void> {
  const startMs = world.nowMs;
  if (await world.runWithTransfers(maxMs, isSo)) return;
  world.checks.fail(
    `all faults have ended, but not within ${Math.round(world.nowMs - startMs)} ms: ${typeof what === 'string' ? what : what()}; ${stateOf(world)}`,
  );
  world.checks.assertNone();
}

/** Every watch has delivered all changes since it began, once and in order. */
async function checkWatches(world: World): Promise<void> {
  const fromRevision = Math.min(...world.watches.map(({ afterRevision }) => afterRevision)) + 1;
  if (!Number.isFinite(fromRevision)) return;
  const { director } = world.directors[0] as DirectorMachine;
  const truth: MetadataEvent[] = [];
  const watch = director?.metadata.watch({ prefix: KEY_PREFIX }, { fromRevision });
  if (!(watch instanceof MetadataWatch)) return;
  void (async () => {
    for await (const event of watch) truth.push(event);
  })().catch((error: unknown) => world.checks.fail(`the changes cannot be read: ${String(error)}`));
  const problem = (): string | undefined => {
    for (const { client, prefix, afterRevision, events, isOver } of world.watches) {
      const expected = truth
        .filter(({ key, revision }) => revision > afterRevision && key.startsWith(prefix))
        .map(textOf);
      const known = isOver() ? expected.slice(0, events.length) : expected;
      const wrong = known.findIndex((text, index) => text !== events[index]);
      if (wrong < 0 && events.length === known.length) continue;
      const at = wrong < 0 ? known.length : wrong;
      return `${client} was told ${events[at] ?? 'nothing'} instead of ${known[at] ?? 'nothing'} (event ${at})`;
    }
    return undefined;
  };
  await world.run(TOLD_MS);
  await world.runWithTransfers(BACK_MS, () => problem() === undefined);
  const wrong = problem() ?? problemOfOldReads(world, truth, fromRevision);
  if (wrong !== undefined) world.checks.fail(wrong);
}

/** An `eventual` read may return a stale state, but a complete one, as of the revision in the reply. */
function problemOfOldReads(world: World, truth: readonly MetadataEvent[], fromRevision: number): string | undefined {
  const reads = world.oldReads.filter(({ revision }) => revision >= fromRevision);
  reads.sort((a, b) => a.revision - b.revision);
  const state = new Map<string, string>();
  let next = 0;
  for (const { client, revision, entries } of reads) {
    for (let event = truth[next]; event !== undefined && event.revision <= revision; event = truth[next]) {
      state.set(event.key, event.entry === undefined ? '' : entryText(event.key, event.entry.text()));
      next += 1;
    }
    const known = new Map(entries.map((text) => [text.slice(0, text.indexOf(' ')), text]));
    for (const [key, expected] of state) {
      const got = known.get(key) ?? '';
      if (got !== expected)
        return `${client} has read "${got}" as of revision ${revision}, where "${expected}" was right`;
    }
  }
  return undefined;
}

export function stateOf(world: World): string {
  return world.directors
    .map((machine) => {
      const { id, isUp, isServing, failures, metadata } = machine;
      const role = machine.isLeading ? 'leads' : 'follows';
      return `${id}: ${isUp ? 'up' : 'down'}, ${isServing ? 'serving' : 'starting'}, ${role} ${metadata?.group.leadership.leader ?? 'nobody'} at ${metadata?.group.appliedIndex}, ${failures.at(-1) ?? 'no failure'}`;
    })
    .join('; ');
}

const BACK_MS = 15_000;
/** The longest admin operation is replacing a director, where every step may need a retry. */
const ORDER_MS = 60_000;
/** A handshake that began during a cut times out, and the next one follows after `reconnect.maxMs` at most. */
const RECONNECT_MS = 10_000;
const CALM_MS = 3_000;
/** The longest calls end in this time. */
const QUIET_MS = 10_000;
const TOLD_MS = 1_000;
