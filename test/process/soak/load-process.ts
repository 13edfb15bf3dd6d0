/**
 * Steady load on a cluster, from clients that use everything: keys, watches, locks, and short and long calls of every
 * kind. Its argument is a `LoadPlan` as JSON. It sends `LoadEvent`s to its parent, and exits with it.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { silentLogger } from '../../../src/base/index.js';
import { Text } from '../../../src/cli/serving/builtin-services.js';
import {
  ClusterClient,
  type ClusterClientOptions,
  ensureNodeCertificate,
  type Logger,
  type Options,
  RpcError,
} from '../../../src/index.js';
import { timedCalls } from './timed-calls.js';

export interface LoadPlan {
  /** The directory of the certificates. */
  readonly certificates: string;
  readonly directors: readonly string[];
  /** The `name` tags of the workers that serve `Work`. */
  readonly workers: readonly string[];
  readonly durationMs: number;
  readonly isLight: boolean;
  readonly options: Options;
}

export type LoadEvent =
  | { readonly type: 'started' }
  | { readonly type: 'failure' | 'warning'; readonly text: string }
  | { readonly type: 'progress' | 'finished'; readonly done: number };

const KEYS = 50;
const PATIENT_MS = 30_000;
const PROGRESS_MS = 30_000;

const plan = JSON.parse(process.argv[2] ?? '') as LoadPlan;
const slowdown = plan.isLight ? 20 : 1;
const logger: Logger = { ...silentLogger, warn: onWarning, error: onWarning };
const options: ClusterClientOptions = {
  ...plan.options,
  directors: plan.directors,
  tls: await ensureNodeCertificate({ dir: plan.certificates, role: 'client', id: 'soak' }),
  connectTimeoutMs: PATIENT_MS,
  logger,
};
process.on('disconnect', () => process.exit(0));
const clients = await Promise.all([1, 2].map(() => ClusterClient.connect(options)));
const endMs = Date.now() + plan.durationMs;
let done = 0;

send({ type: 'started' });
setInterval(() => send({ type: 'progress', done }), PROGRESS_MS);
for (const client of clients) void attempt('watch', () => readWatch(client));
await Promise.all([
  ...clients.flatMap((client) => [...metadataLoad(client), ...shortCalls(client), ...longCalls(client)]),
  every(plan.isLight ? 30_000 : 5_000, 'visit', visit),
]);
send({ type: 'finished', done });

function* metadataLoad({ metadata }: ClusterClient): Generator<Promise<void>> {
  const put = (number: number) => metadata.put(`soak/${number % KEYS}`, `value ${number}`.padEnd(200));
  for (let writer = 0; writer < 4; writer += 1) yield every(160 * slowdown, 'put', put);
  yield every(40 * slowdown, 'get', (number) => metadata.get(`soak/${number % KEYS}`));
  yield every(2_000 * slowdown, 'lock', async () => (await metadata.lock('soak', { ttlMs: PATIENT_MS })).release());
}

function* shortCalls(client: ClusterClient): Generator<Promise<void>> {
  const count = (number: number) =>
    client.service(Text).count({ text: `call number ${number}`.padEnd(800, '.') }, { idempotent: false });
  // At the full rate, these are enough calls for a leak of 1 KB per call to show within minutes.
  for (let caller = 0; caller < 6; caller += 1) yield every(25 * slowdown, 'quick call', count);
  // These follow each other without a gap, so one of each kind is in flight whenever a connection is replaced.
  const durationMs = plan.isLight ? 4_000 : 1_000;
  for (const [kind, call] of timedCalls(client, { durationMs, intervalMs: durationMs / 4 })) {
    yield every(durationMs, `short ${kind}`, call);
  }
}

/** Each worker gets a call of each kind that lasts for the whole run. */
function* longCalls(client: ClusterClient): Generator<Promise<void>> {
  const timing = { durationMs: plan.durationMs, intervalMs: 2_000 };
  for (const worker of plan.workers) {
    for (const [kind, call] of timedCalls(client, timing, { filter: `name=${worker}` })) {
      yield attempt(`long ${kind} on ${worker}`, call);
    }
  }
}

async function readWatch(client: ClusterClient): Promise<void> {
  for await (const _event of client.metadata.watch({ prefix: 'soak/' })) done += 1;
  throw new Error('it has ended');
}

async function visit(): Promise<void> {
  await using visitor = await ClusterClient.connect(options);
  await visitor.service(Text).count({ text: 'hello' });
  await visitor.metadata.get('soak/1');
}

/** Runs an action at a fixed rate, but never concurrently: a backlog on a slow machine would look like a leak. */
async function every(intervalMs: number, name: string, act: (number: number) => Promise<unknown>): Promise<void> {
  for (let number = 1; Date.now() < endMs; number += 1) {
    await Promise.all([sleep(Math.min(intervalMs, endMs - Date.now())), attempt(name, () => act(number))]);
  }
}

async function attempt(name: string, act: () => Promise<unknown>): Promise<void> {
  const startMs = Date.now();
  try {
    await act();
    done += 1;
  } catch (error) {
    const cause = error instanceof RpcError ? `${error.reason}: ${error.message}` : String(error);
    send({ type: 'failure', text: `${name} failed after ${Date.now() - startMs} ms: ${cause}` });
  }
}

/** All workers are healthy, so an ejection is a failure. Polling `stats()` could miss one, because it lasts for 1 s. */
function onWarning(fields: object, message: string): void {
  send({ type: /\bejected\b/.test(message) ? 'failure' : 'warning', text: `${message} ${JSON.stringify(fields)}` });
}

function send(event: LoadEvent): void {
  process.send?.(event);
}
