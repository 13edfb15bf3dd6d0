import type { Usage } from '../../harness/child.js';
import { figuresOf, type LoadResult } from '../../harness/load.js';
import type { Figure } from '../../harness/row.js';
import type { LoadJob } from '../types.js';
import type { Deployment } from './deployment.js';

/** Runs a job in the client process. Returns its rate first, and the CPU time and memory of both sides. */
export async function measureLoad({ server, client, director }: Deployment, job: LoadJob): Promise<Figure[]> {
  const usages = () => Promise.all([server.request<Usage>('usage'), director?.request<Usage>('usage')]);
  let started: ReturnType<typeof usages> | undefined;
  const result = await client.request<LoadResult>('measure', job, () => {
    started = usages();
  });
  if (started === undefined) throw new Error('the client did not report the end of its warm-up');
  const [[serverBefore, directorBefore], [serverAfter, directorAfter]] = await Promise.all([started, usages()]);
  const serverCpuUs = serverAfter.cpuUs - serverBefore.cpuUs;
  const figures = job.kind === 'transfer' ? ofTransfer(result, serverCpuUs, job) : ofCalls(result, serverCpuUs, job);
  if (directorBefore !== undefined && directorAfter !== undefined) {
    const percent = (directorAfter.cpuUs - directorBefore.cpuUs) / result.elapsedMs / 10;
    figures.push({ metric: 'directorCpuPercent', value: percent, unit: '% of a core' });
  }
  const memory = (metric: string, { rssBytes }: Usage): Figure[] =>
    rssBytes === null ? [] : [{ metric, value: rssBytes / MiB, unit: 'MiB' }];
  return [...figures, ...memory('clientRssMiB', await client.request('usage')), ...memory('serverRssMiB', serverAfter)];
}

/** A closed loop says little about the far tail of the latency, so only an open loop reports all percentiles. */
function ofCalls(result: LoadResult, serverCpuUs: number, { kind, ratePerSecond }: LoadJob): Figure[] {
  const latency = result.latency.filter(({ metric }) => ratePerSecond !== undefined || /^p(50|99)Ms$/.test(metric));
  return figuresOf({ ...result, latency }, serverCpuUs, kind === 'stream' ? 'messages/s' : 'calls/s');
}

function ofTransfer({ calls, elapsedMs, cpuUs }: LoadResult, serverCpuUs: number, { payloadBytes }: LoadJob): Figure[] {
  const mebibytes = (calls * payloadBytes) / MiB;
  return [
    { metric: 'throughput', value: mebibytes / (elapsedMs / 1_000), unit: 'MiB/s' },
    { metric: 'clientCpuUsPerMiB', value: cpuUs / mebibytes, unit: 'us' },
    { metric: 'serverCpuUsPerMiB', value: serverCpuUs / mebibytes, unit: 'us' },
  ];
}

const MiB = 2 ** 20;
