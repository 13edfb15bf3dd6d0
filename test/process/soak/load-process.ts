/**
 * Steady, moderate load on a cluster, from clients that use everything: keys, watches, locks, calls and streams. Its
 * arguments are the directory of the certificates and the addresses of the directors. It exits with its parent.
 */
import {
  ClusterClient,
  type ClusterClientOptions,
  defineService,
  ensureNodeCertificate,
  type RpcError,
  unary,
} from '../../../src/index.js';

/** What the clients have done, sent to the parent on request. */
export interface LoadCounts {
  readonly done: number;
  readonly failed: number;
  readonly lastError: string | undefined;
}

const KEYS = 50;
const PATIENT_MS = 30_000;

const [certificates = '', directors = ''] = process.argv.slice(2);
const tls = await ensureNodeCertificate({ dir: certificates, role: 'client', id: 'soak' });
const options: ClusterClientOptions = {
  directors: directors.split(','),
  tls,
  connectTimeoutMs: PATIENT_MS,
  rpc: { timeoutMs: PATIENT_MS, silenceMs: PATIENT_MS },
};
const Text = defineService('text', { count: unary<{ text: string }, { total: number }>({ idempotent: true }) });
const clients = await Promise.all([1, 2].map(() => ClusterClient.connect(options)));
let [done, failed] = [0, 0];
let lastError: string | undefined;

/** Runs an action at a fixed rate, but never concurrently: a backlog on a slow machine would look like a leak. */
function every(intervalMs: number, act: (number: number) => Promise<unknown>): void {
  let number = 0;
  let isRunning = false;
  setInterval(() => {
    if (isRunning) return;
    isRunning = true;
    number += 1;
    act(number)
      .then(
        () => {
          done += 1;
        },
        (error: RpcError) => {
          failed += 1;
          lastError = `${error.reason}: ${error.message}`;
        },
      )
      .finally(() => {
        isRunning = false;
      });
  }, intervalMs);
}

async function readWatch(client: ClusterClient): Promise<void> {
  for await (const _event of client.metadata.watch({ prefix: 'soak/' })) done += 1;
}

async function visit(): Promise<void> {
  await using visitor = await ClusterClient.connect(options);
  await visitor.service(Text).count({ text: 'hello' });
  await visitor.metadata.get('soak/1');
}

for (const client of clients) {
  const { metadata } = client;
  for (let writer = 0; writer < 4; writer += 1) {
    every(160, (number) => metadata.put(`soak/${number % KEYS}`, `value ${number}`.padEnd(200)));
  }
  every(40, (number) => metadata.get(`soak/${number % KEYS}`));
  // Enough calls for a leak of 1 KB per call to show within minutes.
  for (let caller = 0; caller < 6; caller += 1) {
    every(25, (number) => client.service(Text).count({ text: `call number ${number}`.padEnd(800, '.') }));
  }
  every(2_000, async () => await (await metadata.lock('soak', { ttlMs: PATIENT_MS })).release());
  readWatch(client).catch((error: RpcError) => {
    failed += 1;
    lastError = `the watch ended: ${error.message}`;
  });
}
every(5_000, visit);
process.on('message', () => process.send?.({ done, failed, lastError } satisfies LoadCounts));
process.on('disconnect', () => process.exit(0));
process.send?.('ready');
