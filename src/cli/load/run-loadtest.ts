import { randomUUID } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { RpcError } from '../../base/index.js';
import type { ClusterClient } from '../../client/index.js';
import type { MethodRef } from '../../rpc/index.js';
import { findMethod, withClient } from '../connect-client.js';
import { EXIT_FAILED, EXIT_OK } from '../failure.js';
import { readJson } from '../input/read-input.js';
import type { ConnectFlags } from '../input/shared-options.js';
import { print, printJson } from '../output/print.js';
import { StopRequest } from '../serving/stop-request.js';
import { LoadRecord, WorkerCalls } from './record.js';
import { createReport, formatReport, LoadProgress, type LoadReport } from './report.js';
import { type LoadOutcome, type LoadPlan, runLoad, systemLoadClock } from './run-load.js';

/** Runs `flotilla loadtest`. Resolves to the exit code. */
export async function runLoadtest(method: string, flags: LoadFlags): Promise<number> {
  const given = flags.input === undefined ? undefined : { input: await readJson(flags.input) };
  const report = await withClient(flags, { timeoutMs: flags.timeout }, async (client) => {
    if (METADATA_METHODS.includes(method)) return await measureMetadata(client, method, flags);
    const options = { filter: flags.filter, timeoutMs: flags.timeout };
    const input = given === undefined ? payloadFor(method, flags.payload) : given.input;
    // A trial call fails immediately if the method does not exist or rejects this input.
    await client.callWorker(method, input, flags.filter, options);
    const ref: MethodRef = { name: method, definition: definitionOf(client, method) };
    return await measure(client, method, flags, () => client.unary(ref, input, options));
  });
  if (flags.json) printJson(report);
  else print(formatReport(report));
  return report.failed === 0 ? EXIT_OK : EXIT_FAILED;
}

/** Writes or reads 1,000 keys round-robin. They have a unique prefix and are deleted at the end. */
async function measureMetadata(client: ClusterClient, method: string, flags: LoadFlags): Promise<LoadReport> {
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
  await Promise.all(Array.from({ length: KEYS }, (_, at) => metadata.put(prefix + at, value)));
  try {
    return await measure(client, method, flags, call);
  } finally {
    await metadata.delete({ prefix });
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
  return { kind: found.kind, idempotent: found.idempotent };
}

/** The flags of `flotilla loadtest`. */
export interface LoadFlags extends ConnectFlags {
  readonly concurrency?: number;
  readonly duration: number;
  readonly rate?: number;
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
const KEYS = 1_000;
