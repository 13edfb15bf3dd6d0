import { Prng } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { type Job, KINDS, Pool } from './pool.js';

/**
 * Runs the jobs of a greedy tenant and 3 others through the replicas of a gateway, while a worker is replaced. With an even
 * seed, the method has `concurrencyPerKey`; with every fourth, the worker is killed instead of drained.
 *
 * @throws Error that names the invariant and the seed
 */
export async function simulateTenants(seed: number): Promise<void> {
  const random = new Prng(`tenants ${seed}`);
  const kind = KINDS[random.int(KINDS.length)]!;
  const pool = await Pool.start(`tenants ${seed}`);
  const isKilled = seed % 4 === 0;
  if (seed % 2 === 0) pool.perKey = 1 + random.int(2);
  const [old] = await pool.workers(2, 1 + random.int(3));
  const clients: ClusterClient[] = [];
  for (let count = 0; count < 3; count += 1) clients.push(await pool.client('gateway'));
  const submit = (fairnessKey: string): Job =>
    pool.submit(clients[random.int(3)]!, 60 + random.float() * 200, { fairnessKey, timeoutMs: 120_000 }, kind);
  for (let count = 0; count < 45; count += 1) submit('greedy');
  for (let step = 0; step < 25; step += 1) {
    if (step === 10) pool.addWorker(2);
    if (step === 15) void (isKilled ? pool.cluster.kill(old!) : old!.drain({ timeoutMs: 10_000 }));
    submit(`tenant ${random.int(3)}`);
    await pool.cluster.clock.advance(random.float() * 120);
  }
  // An input stream cannot be resent from a worker that has just begun to drain.
  const excused = isKilled ? /^CONNECTION_LOST/ : /^(clientStream|bidiStream) DRAINING/;
  const errors = (await pool.finish()).filter((error) => !excused.test(isKilled ? error : `${kind} ${error}`));
  const runs = pool.jobs.flatMap((job) => job.runs.map((run) => ({ ...job, ...run, key: job.options.fairnessKey })));
  const { perKey } = pool;
  const broken = [
    ...pool.excesses.map((what) => `limits hold: ${what}`),
    ...errors.map((error) => `nothing starves: ${error}`),
    ...runs.flatMap((run) => (perKey === undefined ? skippedTurns(run, runs) : excesses(run, runs, perKey))),
  ];
  if (broken.length > 0) throw new Error(`${broken[0]} (seed ${seed})`);
}

type Run = Job & Job['runs'][number] & { readonly key: string | undefined };

/**
 * While a key waits and starts no call, no worker serves another key twice. A new worker first has to learn of the keys, and
 * the count starts again when a client may have passed on the turn of a key that another worker has served.
 */
function skippedTurns({ id, key, submittedMs, atMs }: Run, runs: readonly Run[]): string[] {
  const earlier = runs.filter((run) => run.atMs < atMs).sort((a, b) => a.atMs - b.atMs);
  const sinceMs = Math.max(submittedMs, ...earlier.filter((run) => run.key === key).map((run) => run.atMs));
  const served = new Map<string, unknown[]>();
  for (const run of earlier) {
    const { worker } = run;
    const knownMs = Math.max(sinceMs, earlier.find((first) => first.worker === worker)!.atMs) + ASKED_MS;
    if (run.atMs <= knownMs || run.atMs >= atMs - DELAY_MS) continue;
    const keys = served.get(worker) ?? [];
    if (mayTakeTurn(run, runs)) served.delete(worker);
    else if (keys.includes(run.key))
      return [`keys alternate: ${worker} served ${run.key} twice while job ${id} waited`];
    else served.set(worker, [...keys, run.key]);
  }
  return [];
}

/** A new key takes such a turn, and any key takes one that was granted before the worker's next update. */
function mayTakeTurn(run: Run, runs: readonly Run[]): boolean {
  const sent = runs.filter(({ client, atMs }) => client === run.client && atMs < run.atMs + DELAY_MS);
  const isFirst = !sent.some(
    ({ id, key, atMs }) => key === run.key && id < run.id && atMs > run.submittedMs + DELAY_MS,
  );
  const sinceMs = Math.min(run.atMs - UPDATE_MS - DELAY_MS, isFirst ? run.submittedMs : run.atMs);
  return sent.some(({ key, worker, atMs }) => key !== run.key && worker !== run.worker && atMs > sinceMs);
}

function excesses(run: Run, runs: readonly Run[], limit: number): string[] {
  const running = runs.filter(
    ({ key, atMs, workMs, error }) => key === run.key && !error && atMs <= run.atMs && run.atMs < atMs + workMs,
  );
  return (['worker', 'client'] as const)
    .filter((where) => running.filter((other) => other[where] === run[where]).length > limit)
    .map((where) => `key limits hold: one ${where} runs more than ${limit} calls of ${run.key}`);
}

/** By then a client has asked all workers for a slot. */
const ASKED_MS = 50;
const UPDATE_MS = 20;
const DELAY_MS = 5;
