/**
 * A client in a separate process that continuously calls a worker and reads from the director, as both a Flotilla
 * client and an etcd client. Its arguments are the certificate directory and both addresses of a director. It answers
 * each message with the results since the previous one.
 */
import { ClusterClient, ensureNodeCertificate, LatencyHistogram } from '../../../src/index.js';
import { EtcdClient } from '../../integration/etcd/etcd-client.js';

export interface HonestReport {
  readonly calls: number;
  readonly failures: number;
  readonly p99Ms: number;
  /** Error of the last call that failed. */
  readonly error: string | undefined;
}

const INTERVAL_MS = 10;
const TIMEOUT_MS = 5_000;

const [dir = '', directors = '', etcdAddress = ''] = process.argv.slice(2);
const etcd = new EtcdClient(etcdAddress);
const tls = await ensureNodeCertificate({ dir, role: 'client', id: 'honest' });
const client = await ClusterClient.connect({ directors: [directors], tls });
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

process.on('message', () => {
  const { count, p99Ms } = latency.snapshot();
  process.send?.({ calls: count, failures, p99Ms, error } satisfies HonestReport);
  latency = new LatencyHistogram();
  failures = 0;
  error = undefined;
});
process.on('disconnect', () => process.exit(0));
await client.metadata.put('honest', 'yes');
setInterval(() => {
  void measure(() => client.callWorker('echo.echo', { text: 'hello' }, undefined, { timeoutMs: TIMEOUT_MS }));
  void measure(() => client.metadata.get('honest', { timeoutMs: TIMEOUT_MS }));
  void measure(() => etcd.call('KV.Range', { key: Buffer.from('honest') }, TIMEOUT_MS));
}, INTERVAL_MS);
process.send?.('ready');
