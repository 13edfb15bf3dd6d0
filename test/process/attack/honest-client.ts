/**
 * A client in a separate process that continuously calls a worker and reads from the director, as both a Flotilla
 * client and an etcd client. Its arguments are the certificate directory, both addresses of a director and an
 * `HonestPace`. It answers each message with the results since the previous one.
 */

import { LatencyHistogram } from '../../../src/entries/transport.js';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';

export interface HonestReport {
  readonly calls: number;
  readonly failures: number;
  readonly p99Ms: number;
  /** Error of the last call that failed. */
  readonly error: string | undefined;
}

/** `settle` first waits for the in-flight calls, so that a call that hangs counts against the attack that caused it. */
export type HonestRequest = 'report' | 'settle';

export interface HonestPace {
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

/** Without a limit, the backlog on a slow machine would be an attack too. */
const IN_FLIGHT_MAX = 500;

const [dir = '', directors = '', etcdAddress = '', pace = ''] = process.argv.slice(2);
const { intervalMs, timeoutMs } = JSON.parse(pace) as HonestPace;
const etcd = new EtcdClient(etcdAddress);
const tls = await ensureNodeCertificate({ dir, role: 'client', id: 'honest' });
const client = await ClusterClient.connect({
  directors: [directors],
  tls,
  connectTimeoutMs: timeoutMs,
  rpc: { silenceMs: timeoutMs },
});
const inFlight = new Set<Promise<void>>();
let latency = new LatencyHistogram();
let failures = 0;
let error: string | undefined;

async function measure(call: () => Promise<unknown>): Promise<void> {
  const startMs = performance.now();
  try {
    await call();
  } catch (thrown) {
    failures += 1;
    error = String(thrown);
  }
  latency.record(performance.now() - startMs);
}

function start(call: () => Promise<unknown>): void {
  const measuring: Promise<void> = measure(call).then(() => void inFlight.delete(measuring));
  inFlight.add(measuring);
}

process.on('message', async (request: HonestRequest) => {
  if (request === 'settle') {
    // An attack may be shorter than the interval.
    callAll();
    await Promise.all(inFlight);
  }
  const { count, p99Ms } = latency.snapshot();
  process.send?.({ calls: count, failures, p99Ms, error } satisfies HonestReport);
  latency = new LatencyHistogram();
  failures = 0;
  error = undefined;
});
process.on('disconnect', () => process.exit(0));
await client.metadata.put('honest', 'yes');
setInterval(callAll, intervalMs);
process.send?.('ready');

function callAll(): void {
  if (inFlight.size >= IN_FLIGHT_MAX) return;
  start(() => client.callWorker('echo.echo', { text: 'hello' }, undefined, { timeoutMs }));
  start(() => client.metadata.get('honest', { timeoutMs }));
  start(() => etcd.call('KV.Range', { key: Buffer.from('honest') }, timeoutMs));
}
