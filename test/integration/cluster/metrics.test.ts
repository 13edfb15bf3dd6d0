import { expect } from 'chai';
import { Cluster, clientStream, defineService, formatMetrics, implement, RpcError, unary } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { COUNTER_HELP } from '../../../src/observability/counter-help.js';
import { PROTOCOL_COUNTER_HELP } from '../../../src/observability/index.js';
import { schedule } from '../../../src/schedule/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { promtool } from '../../support/promtool.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { shelves } from '../partitions/shelves.js';
import { until } from './support.js';

const Text = defineService('text', {
  count: unary<string, number>({ idempotent: true }),
  discard: clientStream<string, void>(),
});

/** Metrics that only a director with peers and a disk reports. */
const OF_OTHERS = ['flotilla_raft_member_lag_entries', 'flotilla_disk_free_bytes', 'flotilla_disk_size_bytes'];

/** Files that name metrics. */
const PAGES = [
  'examples/monitoring/alerts.yml',
  'examples/monitoring/dashboard.json',
  'book/src/guide/backup.md',
  'book/src/guide/monitoring.md',
  'book/src/guide/networking.md',
  'book/src/guide/storage.md',
  'book/src/guide/troubleshooting.md',
  'book/src/guide/tuning.md',
  'book/src/reference/metrics.md',
];

describe('the metrics of a cluster', () => {
  it('report call durations at client and worker, by method, class and code', async function () {
    const count = (text: string): number => {
      if (text === '') throw RpcError.of('INPUT_INVALID', 'no text');
      return text.length;
    };
    const backup = { folder: temporaryDirectory() };
    const services = [
      implement(Text, { count, discard: () => undefined }),
      schedule('report', { cron: '0 0 1 1 *', timeZone: 'UTC' }, () => undefined),
      shelves,
    ];
    await using cluster = await Cluster.local({ directors: 1, workers: 1, services, backup });
    const [director] = cluster.directors;
    const [worker] = cluster.workers;
    if (director === undefined || worker === undefined) throw new Error('expected both');
    const client = await cluster.client();
    const text = client.service(Text);
    for (let at = 0; at < 20; at += 1) await text.count('abc');
    await text.count('').catch(() => undefined);
    await text.discard(['abc']);
    await client.metadata.put('key', 'value');

    const served = await formatMetrics(worker);
    const labels = 'method="text.count",class="data"';
    expect(served).to.include(`flotilla_server_call_duration_seconds_count{${labels},code="OK"} 20\n`);
    expect(served).to.include(`flotilla_server_call_duration_seconds_count{${labels},code="INVALID_ARGUMENT"} 1\n`);
    const called = await formatMetrics(client);
    expect(called).to.include(`flotilla_client_call_duration_seconds_count{${labels},code="OK"} 20\n`);
    expect(called).to.include(`flotilla_client_call_duration_seconds_count{${labels},code="INVALID_ARGUMENT"} 1\n`);
    const raft = await formatMetrics(director);
    expect(raft).to.match(/^flotilla_raft_proposal_duration_seconds_count{group="metadata"} [1-9]/m);
    expect(raft).to.match(/^flotilla_raft_disk_write_duration_seconds_count{group="metadata"} [1-9]/m);
    expect(raft).to.match(/^flotilla_certificate_expiry_timestamp_seconds \d{10}/m);
    expect([director.notReady(), worker.notReady()]).to.deep.equal([undefined, undefined]);

    await (await jobs(client).service(Text).count('')).result().catch(() => undefined);
    expect(await formatMetrics(director)).to.include(
      'flotilla_jobs_ended_total{method="text.count",state="failed"} 1\n',
    );

    await until(() => director.status().backups?.last !== undefined);
    const measured = async () => await formatMetrics(director, worker, client);
    await until(async () => (await measured()).includes('flotilla_partitions_unavailable'));
    // Event-loop delay is sampled over an interval.
    await until(async () => (await measured()).includes('flotilla_event_loop_delay_seconds'));
    const all = await measured();
    const metrics = new Set([...all.matchAll(/^# TYPE (\S+)/gm)].map((match) => match[1]));
    for (const path of PAGES) {
      const used = readProjectFile(path).match(/\bflotilla_[a-z_]+[a-z]\b/g) ?? [];
      expect(used, path).to.not.deep.equal([]);
      const unknown = used.filter(
        (name) => !metrics.has(name) && !metrics.has(name.replace(/_(bucket|count|sum)$/, '')),
      );
      expect(
        unknown.filter((name) => !OF_OTHERS.includes(name)),
        path,
      ).to.deep.equal([]);
    }
    // Last, because it skips the rest of the test where promtool is missing.
    expect(promtool(this, ['check', 'metrics'], all)).to.equal('0 ');
  });

  it('have help texts that say more than their names', async () => {
    const services = [
      implement(Text, { count: (text) => text.length, discard: () => undefined }),
      schedule('report', { cron: '0 0 1 1 *', timeZone: 'UTC' }, () => undefined),
      shelves,
    ];
    await using cluster = await Cluster.local({ directors: 1, workers: 1, services });
    const client = await cluster.client();
    await (await jobs(client).service(Text).count('abc')).result();
    const metrics = [...cluster.directors, ...cluster.workers, client].flatMap((node) => node.metrics());

    const unexplained = metrics.filter(({ name, help }) => wordsBeyond(name, help).length < 2);
    expect(unexplained.map(({ name, help }) => `${name}: ${help}`)).to.deep.equal([]);
    const names = new Set(metrics.map(({ name }) => name));
    const unused = Object.keys({ ...COUNTER_HELP, ...PROTOCOL_COUNTER_HELP }).filter(
      (stem) => !names.has(`${stem}_total`),
    );
    expect(unused, 'help texts without a metric').to.deep.equal([]);
  });
});

/** The words of a help text that are neither in the metric's name nor fillers. */
function wordsBeyond(name: string, help: string): string[] {
  const known = new Set([...name.split('_'), 'count', 'number', 'of', 'by', 'the']);
  return (help.toLowerCase().match(/[a-z]+/g) ?? []).filter((word) => !known.has(word));
}
