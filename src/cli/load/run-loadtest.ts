import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { RpcError } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import { advertisedDefinition } from '../../registry/index.js';
import type { MethodRef } from '../../rpc/index.js';
import { findMethod, withClient } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK } from '../failure.js';
import type { SweepLoads } from '../input/flags.js';
import { readJson } from '../input/read-input.js';
import type { ConnectFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { ProgressLine } from '../output/progress-line.js';
import { StopRequest } from '../serving/stop-request.js';
import { LoadRecord, WorkerCalls } from './record.js';
import { createReport, formatReport, LoadProgress, type LoadReport } from './report.js';
import { type LoadOutcome, type LoadPlan, runLoad, systemLoadClock } from './run-load.js';
import { runSweep, type SweepPlan, type SweepResult } from './sweep.js';
import { formatSweep, problemsOf, type SweepReport } from './sweep-report.js';

/** Runs `flotilla loadtest`. Resolves to the exit code. */
export async function runLoadtest(method: string, flags: LoadFlags): Promise<number> {
  if (flags.sweep !== undefined) return await runSweepTest(method, flags, flags.sweep);
  const report = await withCall(method, flags, (call, client) => measure(client, method, flags, call));
  if (flags.json) printJson(report);
  else print(formatReport(report));
  return report.failed === 0 ? EXIT_OK : EXIT_FAILED;
}

async function runSweepTest(method: string, flags: LoadFlags, loads: SweepLoads): Promise<number> {
  const { concurrency = OPEN_CONCURRENCY, timeout: timeoutMs } = flags;
  const durationMs = flags.duration * 1_000;
  const result = await withCall(method, flags, (call) =>
    sweepWithProgress({ loads, concurrency, durationMs, timeoutMs }, call),
  );
  const report: SweepReport = { method, timeoutMs, durationMs, ...result };
  if (flags.json) printJson(report);
  else print(formatSweep(report));
  return problemsOf(report.steps).length === 0 ? EXIT_OK : EXIT_FAILED;
}

type Measurement<Report> = (call: () => Promise<unknown>, client: ClusterClient) => Promise<Report>;

/** Connects, and passes `run` a function that makes one call. */
async function withCall<Report>(method: string, flags: LoadFlags, run: Measurement<Report>): Promise<Report> {
  const given = flags.input === undefined ? undefined : { input: await readJson(flags.input) };
  return await withClient(flags, { timeoutMs: flags.timeout }, async (client) => {
    if (METADATA_METHODS.includes(method)) return await withMetadataCall(client, method, flags, run);
    const options = { filter: flags.filter, timeoutMs: flags.timeout };
    const input = given === undefined ? payloadFor(method, flags.payload) : given.input;
    // A trial call fails immediately if the method does not exist or rejects this input.
    await client.callWorker(method, input, flags.filter, options);
    const ref: MethodRef = { name: method, definition: definitionOf(client, method) };
    return await run(() => client.unary(ref, input, options), client);
  });
}

/** Writes or reads 1,000 keys round-robin. They have a unique prefix and are deleted at the end. */
async function withMetadataCall<Report>(
  client: ClusterClient,
  method: string,
  flags: LoadFlags,
  run: Measurement<Report>,
): Promise<Report> {
  const { metadata } = client;
  const prefix = `loadtest-${randomUUID()}/`;
  const value = Buffer.alloc(flags.payload, 0x61);
  const isWrite = method === 'kv.put';
  let next = 0;
  const call = (): Promise<unknown> => {
    const key = prefix + next;
    next = (next + 1) % KEYS;
    return isWrite ? metadata.put(key, value) : metadata.get(key);
  };
  // The short timeout of a sweep must not keep an overloaded store from deleting the keys.
  const options = { timeoutMs: Math.max(flags.timeout, SETUP_TIMEOUT_MS) };
  await Promise.all(Array.from({ length: KEYS }, (_, at) => metadata.put(prefix + at, value, options)));
  try {
    return await run(call, client);
  } finally {
    await metadata.delete({ prefix }, options);
  }
}

async function measure(
  client: ClusterClient,
  method: string,
  flags: LoadFlags,
  call: () => Promise<unknown>,
): Promise<LoadReport> {
  const plan = planOf(flags);
  const record = new LoadRecord();
  const workers = new WorkerCalls();
  const before = client.stats();
  workers.start(before.workers);
  const outcome = await withProgress(plan, record, () => workers.update(client.stats().workers), call);
  const after = client.stats();
  workers.update(after.workers);
  const payloadBytes = flags.input === undefined ? flags.payload : undefined;
  const retries = after.retries - before.retries;
  const rescues = after.rescues - before.rescues;
  return createReport({ method, payloadBytes, plan, outcome, record, retries, rescues, workers });
}

/** Runs the load test, shows its progress, and ends it early on Ctrl-C. */
async function withProgress(
  plan: LoadPlan,
  record: LoadRecord,
  onTick: () => void,
  call: () => Promise<unknown>,
): Promise<LoadOutcome> {
  const stop = new StopRequest();
  setMaxListeners(0, stop.signal); // each caller listens while it pauses after a failure
  const progress = new LoadProgress(process.stderr, record, plan.durationMs);
  const startMs = systemLoadClock.nowMs();
  const timer = setInterval(() => {
    onTick();
    progress.show(systemLoadClock.nowMs() - startMs);
  }, progress.intervalMs);
  try {
    return await runLoad(plan, { call, record, clock: systemLoadClock, signal: stop.signal });
  } finally {
    clearInterval(timer);
    progress.end();
    stop.release();
  }
}

async function sweepWithProgress(plan: SweepPlan, call: () => Promise<unknown>): Promise<SweepResult> {
  const stop = new StopRequest();
  setMaxListeners(0, stop.signal);
  const line = new ProgressLine();
  try {
    return await runSweep(plan, {
      call,
      clock: systemLoadClock,
      signal: stop.signal,
      onProgress: (text) => line.show(text),
    });
  } finally {
    line.end();
    stop.release();
  }
}

function planOf({ concurrency, duration, rate }: LoadFlags): LoadPlan {
  return {
    concurrency: concurrency ?? (rate === undefined ? CLOSED_CONCURRENCY : OPEN_CONCURRENCY),
    durationMs: duration * 1_000,
    ratePerSecond: rate,
  };
}

function definitionOf(client: ClusterClient, method: string): MethodRef['definition'] {
  const found = findMethod(client.callableWorkers(), method);
  if (found === undefined) throw RpcError.of('NO_WORKER', `no worker serves ${method}`);
  return advertisedDefinition(found);
}

/** The flags of `flotilla loadtest`. */
export interface LoadFlags extends ConnectFlags {
  readonly concurrency?: number;
  readonly duration: number;
  readonly rate?: number;
  readonly sweep?: SweepLoads;
  readonly payload: number;
  readonly input?: string;
  readonly filter?: string;
  readonly timeout: number;
}

/** The input for the calls of a load test: text of `sizeBytes` for `text.count`, that many bytes for other methods. */
function payloadFor(method: string, sizeBytes: number): unknown {
  if (method !== 'text.count') return Buffer.alloc(sizeBytes, 'flotilla');
  return { text: WORDS.repeat(Math.ceil(sizeBytes / WORDS.length)).slice(0, sizeBytes) };
}

/** Pseudo-methods that make a load test write or read the metadata instead of calling workers. */
const METADATA_METHODS: readonly string[] = ['kv.put', 'kv.get'];

const CLOSED_CONCURRENCY = 64;
const OPEN_CONCURRENCY = 4_096;
const WORDS = 'the quick brown fox jumps over the lazy dog ';
const SETUP_TIMEOUT_MS = 30_000;
const KEYS = 1_000;
