import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';

/**
 * Measures many subscribers of one worker behind one gateway. `bare` is a single `node:http` process without a cluster.
 *
 * Each subscriber has its own stream to the worker, so both the gateway and the worker are measured. Each system runs
 * all its rounds alone, so a comparison includes the drift of the machine's speed.
 */
export const gatewaySuite: Suite = {
  cases: ['subscribers'],
  systems: ['flotilla', 'tcp', 'bare'],
  goals: [],
  describe: ({ rounds }) =>
    `10,000 HTTP connections receive server-sent events; ${rounds} rounds of one event to all; CPU time and resident memory per subscriber`,
  run: async (options, progress) => {
    const rows: Row[] = [];
    for (const system of selected(gatewaySuite.systems, options.systems)) {
      progress.show(system);
      const children: Child[] = [];
      const start = async (name: string): Promise<Child> => {
        const child = new Child(name, '../systems/gateway/node-process.js', import.meta.url);
        children.push(child);
        await child.request('useTransportOf', system);
        return child;
      };
      try {
        const site = await (system === 'bare' ? startBare : startCluster)(start);
        const rounds = await measure(site, await start('subscribers'), options);
        rows.push(...medianRows({ suite: 'gateway', case: 'subscribers', system }, rounds));
      } finally {
        for (const child of children.reverse()) await child.stop();
      }
    }
    return rows;
  },
};

interface Site {
  readonly url: string;
  /** The processes that are measured, by the prefix of their metrics. */
  readonly servers: Readonly<Record<string, Child>>;
}

type Start = (name: string) => Promise<Child>;

async function startBare(start: Start): Promise<Site> {
  const gateway = await start('server');
  return { url: await gateway.request<string>('startBare'), servers: { gateway } };
}

async function startCluster(start: Start): Promise<Site> {
  const certificates = new BenchCertificates();
  const [first, worker, gateway] = await Promise.all([start('d1'), start('w1'), start('gateway')]);
  const director = await first.request('startDirector', { id: 'd1', tls: await certificates.issue('director', 'd1') });
  await worker.request('startWorker', { id: 'w1', tls: await certificates.issue('worker', 'w1'), director });
  const tls = await certificates.issue('client', 'gateway');
  return { url: await gateway.request<string>('startGateway', { tls, director }), servers: { gateway, worker } };
}

async function measure({ url, servers }: Site, subscribers: Child, options: BenchOptions): Promise<Figure[][]> {
  const count = options.smoke ? 2_500 : 10_000;
  /** Times a request, and divides the growth of a counter at each server by the subscribers. */
  const step = async (request: string, input: unknown, counter: string, metric: string, unit: string) => {
    const read = () => Promise.all(Object.values(servers).map((child) => child.request<number>(counter)));
    const before = await read();
    const startMs = performance.now();
    await subscribers.request(request, input);
    const time = { metric: `${request}Ms`, value: performance.now() - startMs, unit: 'ms' };
    const growth = (await read()).map((after, index) => (after - (before[index] as number)) / count);
    return [
      time,
      ...Object.keys(servers).map((name, index) => ({ metric: name + metric, value: growth[index] as number, unit })),
    ];
  };
  const opening = await step('subscribe', { url, count }, 'rssBytes', 'Bytes', 'B');
  const rounds: Figure[][] = [];
  for (let round = 1; needsRound(round, options, [rounds], ['gatewayCpuUs', 'workerCpuUs']); round += 1)
    rounds.push([...(round === 1 ? opening : []), ...(await step('publish', url, 'cpuUs', 'CpuUs', 'µs'))]);
  return rounds;
}
