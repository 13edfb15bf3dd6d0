import { Prng } from '../../../src/base/index.js';
import type { ClusterClient } from '../../../src/client/index.js';
import { isShed } from '../../../src/rpc/index.js';
import { TRAFFIC_CLASSES } from '../../../src/transport/index.js';
import type { Worker } from '../../../src/worker/index.js';
import { type Job, KINDS, Pool } from './pool.js';

/**
 * Runs random jobs from several clients through one method of a changing pool, and checks the invariants of the queue. In runs with
 * an even seed, workers and clients are also killed and paused.
 *
 * @throws Error that names the invariant and the seed
 */
export function simulateQueue(seed: number): Promise<void> {
  return simulate(seed, KINDS[(seed >> 1) % KINDS.length]!, (random) => 40 + random.float() ** 4 * 800);
}

/** The same with unary calls of which most are so short that the next one is sent without a reservation. */
export function simulateShortCalls(seed: number): Promise<void> {
  return simulate(seed, 'unary', (random) => random.float() * (random.int(8) === 0 ? 400 : 10));
}

type DrawWorkMs = (random: Prng) => number;

async function simulate(seed: number, kind: Job['kind'], drawWorkMs: DrawWorkMs): Promise<void> {
  const random = new Prng(`queue ${seed}`);
  const hasFaults = seed % 2 === 0;
  const pool = await Pool.start(`queue ${seed}`);
  const { cluster } = pool;
  const workers: Worker[] = await pool.workers(random.int(3), 1 + random.int(SLOTS_MAX));
  const clients: ClusterClient[] = [];
  for (let count = 0; count < 4; count += 1) clients.push(await pool.client(count < 3 ? 'shared' : 'single'));
  const gone = new Set<ClusterClient>();
  const takeWorker = (): Worker | undefined => workers.splice(random.int(workers.length + 1), 1)[0];
  const changes = [
    () => void workers.push(pool.addWorker(1 + random.int(SLOTS_MAX))),
    () => void takeWorker()?.drain({ timeoutMs: 10_000 }),
    () => {
      const worker = takeWorker();
      if (worker !== undefined) cluster.kill(worker);
    },
    () => {
      // A paused client keeps its connections, and never uses the slots that it is granted.
      const client = clients.length > 2 ? clients.pop() : undefined;
      if (client === undefined) return;
      gone.add(client);
      if (random.int(2) === 0) cluster.kill(client);
      else cluster.process(client).pause();
    },
  ];
  for (let step = 0; step < STEPS; step += 1) {
    // Clients fail only once the pool has its final workers, so that no new worker compensates for slots that they
    // block.
    if (step === LAST_WORKER_STEP) pool.addWorker(SLOTS_MAX);
    else if (step < LAST_WORKER_STEP && random.int(8) === 0) changes[random.int(hasFaults ? 3 : 2)]!();
    else if (step > LAST_WORKER_STEP && hasFaults && random.int(8) === 0) changes[3]!();
    // The first client submits bursts, which must not delay the others beyond their round-robin share.
    const client = clients[random.int(clients.length)]!;
    for (let left = client === clients[0] ? 4 : 1; left > 0; left -= 1)
      submitRandom(pool, client, kind, drawWorkMs, random);
    await cluster.clock.advance(random.float() * 60);
  }
  const jobs = pool.jobs.filter(({ client }) => !gone.has(client));
  await pool.finish(jobs);
  const rivals = withoutFirstCalls(jobs);
  const broken = [
    ...pool.excesses.map((what) => `limits hold: ${what}`),
    ...pool.jobs.flatMap(repetitions),
    ...jobs.flatMap((job) => starvation(job, pool, hasFaults)),
    ...(hasFaults ? [] : jobs.flatMap((job) => overtakings(job, rivals, pool))),
    ...(hasFaults ? [] : skippedRounds(pool, rivals)),
  ];
  if (broken.length > 0) throw new Error(`${broken[0]} (seed ${seed})`);
}

function submitRandom(
  pool: Pool,
  client: ClusterClient,
  kind: Job['kind'],
  drawWorkMs: DrawWorkMs,
  random: Prng,
): void {
  const priority = TRAFFIC_CLASSES[[1, 1, 1, 1, 0, 2][random.int(6)]!];
  const workMs = drawWorkMs(random);
  const endMs = random.float() * 1_000;
  const end = random.int(10);
  const cancel = new AbortController();
  if (end === 0) pool.cluster.clock.setTimer(endMs, () => cancel.abort());
  const timeoutMs = end === 1 ? 1 + endMs : PATIENT_MS;
  pool.submit(client, workMs, { priority, timeoutMs, signal: cancel.signal }, kind);
}

function repetitions({ id, runs, error }: Job): string[] {
  if (runs.length > 1) return [`nothing runs twice: job ${id} ran ${runs.length} times`];
  const isDenied = runs.length === 1 && error?.maybeExecuted === false;
  return isDenied ? [`nothing runs twice: job ${id} ran, but ${error.reason} has maybeExecuted false`] : [];
}

/** A call fails only because its caller has given up or has too little time left, or because its worker was lost. */
function starvation(job: Job, pool: Pool, hasFaults: boolean): string[] {
  const { id, error, options } = job;
  const isOutOfTime = error !== undefined && (error.reason === 'DEADLINE' || (isShed(error) && followsMiss(job, pool)));
  const isGivenUp = error?.reason === 'CANCELLED_BY_CALLER' || (isOutOfTime && options.timeoutMs !== PATIENT_MS);
  if (error === undefined || isGivenUp || (hasFaults && error.reason === 'CONNECTION_LOST')) return [];
  return [`nothing starves: job ${id} failed with ${error.reason}: ${error.message}`];
}

/** Whether another call had missed its deadline when this one ended. Nothing may be shed before that. */
function followsMiss(job: Job, { jobs }: Pool): boolean {
  return jobs.some((other) => {
    const tookMs = Math.min(other.endedMs ?? Number.POSITIVE_INFINITY, job.endedMs!) - other.submittedMs;
    return other !== job && tookMs >= other.options.timeoutMs! - DELAY_MS;
  });
}

/** A new worker gives its slots to the client that connects first, so its first calls are unordered. */
function withoutFirstCalls(jobs: readonly Job[]): Job[] {
  const firstMs = new Map<string, number>();
  for (const { worker, atMs } of jobs.flatMap(({ runs }) => runs)) {
    firstMs.set(worker, Math.min(atMs, firstMs.get(worker) ?? atMs));
  }
  return jobs.filter(({ runs: [run] }) => run !== undefined && run.atMs > firstMs.get(run.worker)! + DELAY_MS);
}

/** When each worker began its first call. It has seen no call wait before that. */
function startOf(worker: string | undefined, { jobs }: Pool): number {
  return Math.min(...jobs.flatMap(({ runs }) => runs.filter((run) => run.worker === worker).map(({ atMs }) => atMs)));
}

/**
 * Compares the calls of one certificate. Workers learn of a client's first waiting call with a delay, so a few calls may
 * start before one that precedes them. Calls of different clients that are older than a worker are of one age to it.
 */
function overtakings(job: Job, jobs: readonly Job[], pool: Pool): string[] {
  const startMs = job.runs[0]?.atMs;
  if (startMs === undefined) return [];
  const rank = ({ options }: Job): number => TRAFFIC_CLASSES.indexOf(options.priority ?? 'data');
  const { length } = jobs.filter((other) => {
    const otherMs = other.runs[0]?.atMs ?? Number.POSITIVE_INFINITY;
    if (pool.certificates.get(other.client) !== pool.certificates.get(job.client)) return false;
    const seenMs = other.client === job.client ? 0 : startOf(other.runs[0]?.worker, pool);
    const isYounger = other.submittedMs > Math.max(job.submittedMs, seenMs);
    const isBehind = rank(other) > rank(job) || (rank(other) === rank(job) && isYounger);
    return isBehind && otherMs > job.submittedMs + DELAY_MS && otherMs < startMs - DELAY_MS;
  });
  return length > OVERTAKINGS_MAX ? [`order holds: ${length} calls overtook job ${job.id}`] : [];
}

/** While a certificate waits and runs nothing on a worker, the other one gets at most one more slot there. */
function skippedRounds({ jobs, certificates }: Pool, ordered: readonly Job[]): string[] {
  const starts = ordered.flatMap((job) => job.runs.map((run) => ({ ...run, of: certificates.get(job.client) })));
  return jobs.flatMap(({ id, client, submittedMs, runs, endedMs = 0 }) => {
    const certificate = certificates.get(client);
    const untilMs = (runs[0]?.atMs ?? endedMs) - DELAY_MS;
    const passing = starts.filter(
      ({ of, atMs }) => of !== certificate && atMs > submittedMs + ASKED_MS && atMs < untilMs,
    );
    const own = jobs.filter((other) => certificates.get(other.client) === certificate);
    const isServed = (worker: string, fromMs: number, toMs: number): boolean =>
      own.some(
        ({ runs: [run], workMs }) =>
          run?.worker === worker && run.atMs < toMs + DELAY_MS && run.atMs + workMs > fromMs - DELAY_MS,
      );
    const skipped = passing.find((first) =>
      passing.some(
        ({ worker, atMs }) => worker === first.worker && atMs > first.atMs && !isServed(worker, first.atMs, atMs),
      ),
    );
    return skipped === undefined
      ? []
      : [`shares hold: ${skipped.worker} served ${skipped.of} twice while job ${id} waited`];
  });
}

const STEPS = 60;
const LAST_WORKER_STEP = 40;
const SLOTS_MAX = 3;
const PATIENT_MS = 120_000;
const DELAY_MS = 5;
/** By then a client has asked all workers for a slot. */
const ASKED_MS = 50;
const OVERTAKINGS_MAX = 2 * SLOTS_MAX;
