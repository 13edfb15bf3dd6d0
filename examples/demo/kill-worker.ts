import { setTimeout as wait } from 'node:timers/promises';
import { checkRestart } from './checks.js';
import type { DemoCluster } from './demo-cluster.js';
import { CONCURRENCY, startLoad } from './put-load.js';
import { count, duration, type Screen } from './screen.js';
import { until } from './until.js';

/** Kills one worker under load, and restarts it. No call may fail. */
export async function killWorker(cluster: DemoCluster, id: string, screen: Screen): Promise<void> {
  const victim = cluster.worker(id);
  const load = startLoad(cluster);
  await until(`${id} answers calls`, () => load.answeredBy(victim.pid) > 0);

  screen.print(`${CONCURRENCY} calls in flight; ${id} (pid ${victim.pid}) gets SIGKILL`);
  const before = cluster.client.stats();
  const killedAtMs = performance.now();
  const endedBy = await victim.end('SIGKILL');
  const callsBeforeDeath = await settled(() => load.answeredBy(victim.pid));
  const answeredBefore = load.answered;
  await showProgress(screen, load, GONE_MS);

  const restartedAtMs = performance.now();
  const successor = await cluster.restart(id);
  const readyAtMs = performance.now();
  await until(`${id} answers calls again`, () => load.answeredBy(successor.pid) > 0);
  const backAtMs = performance.now();
  const callsWhileGone = load.answered - answeredBefore - load.answeredBy(successor.pid);
  await showProgress(screen, load, AFTERWARDS_MS);
  const figures = await load.stop();

  const callsAfterReturn = load.answeredBy(successor.pid);
  const after = cluster.client.stats();
  // Rescues are calls whose worker stopped responding; retries are calls whose connection was lost.
  const moved = after.rescues - before.rescues + (after.retries - before.retries);
  const others = cluster.workerIds.filter((other) => other !== id).join(' and ');
  screen.print(
    `restarted after ${duration(restartedAtMs - killedAtMs)} at ${successor.address} ` +
      `(pid ${successor.pid}), ready ${duration(readyAtMs - restartedAtMs)} later`,
  );
  screen.print(
    `without calls for ${duration(backAtMs - killedAtMs)}, in which ${others} answered ${count(callsWhileGone)} calls`,
  );
  screen.print(
    `answered calls again ${duration(backAtMs - readyAtMs)} after it was ready, and ${count(callsAfterReturn)} since then`,
  );
  const callsOfVictim = load.answeredBy(victim.pid);
  const known = [...cluster.byWorker(load.answers).values(), callsOfVictim].reduce((sum, answers) => sum + answers, 0);
  const foreign = figures.calls - known;
  const callsAfterDeath = callsOfVictim - callsBeforeDeath;
  const outcome = { ...figures, worker: id, endedBy, callsWhileGone, callsAfterDeath, callsAfterReturn, foreign };
  const why = checkRestart(outcome);
  if (why !== undefined) throw new Error(why);
  screen.print(
    `none of ${count(figures.calls)} calls failed; ${count(moved)} were also sent to another worker; ` +
      `the slowest took ${duration(figures.maxMs)}`,
  );
}

/**
 * Waits until a number stops changing, and returns it. Replies that the worker sent before it died may still be in
 * transit, or in the socket buffer.
 */
async function settled(value: () => number): Promise<number> {
  let before = -1;
  for (let round = 0; round < SETTLE_ROUNDS_MAX && value() !== before; round++) {
    before = value();
    for (let step = 0; step < 10; step++) await wait(10);
  }
  return before;
}

async function showProgress(screen: Screen, load: { readonly answered: number }, durationMs: number): Promise<void> {
  const endMs = performance.now() + durationMs;
  for (let leftMs = durationMs; leftMs > 0; leftMs = endMs - performance.now()) {
    screen.progress(`${count(load.answered)} calls answered`);
    await wait(Math.min(PROGRESS_MS, leftMs));
  }
}

const SETTLE_ROUNDS_MAX = 10;
const GONE_MS = 1_000;
const AFTERWARDS_MS = 2_000;
const PROGRESS_MS = 250;
