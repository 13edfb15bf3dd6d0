/**
 * Entry point of each process of a benchmark cluster. Its role depends on the first request: director, worker or client.
 * An argument names the transport.
 */

import {
  ClusterClient,
  Director,
  formatAddress,
  implement,
  type StrategyName,
  type TlsOptions,
  Worker,
} from '../../../src/index.js';
import { cpuUs, ownUsage, serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions, type LoadResult, openLoop } from '../../harness/load.js';
import { measureOutage, type OutageResult } from '../../harness/outage.js';
import { Echo, echoHandlers } from './echo-service.js';
import { benchTransport, useTransportOf } from './transport.js';

export interface StartArguments {
  readonly id: string;
  readonly tls: TlsOptions;
  /** Address of the director, for workers and clients. */
  readonly director?: string;
  /** For the client process: one client is connected for each strategy. Default: `leastConnections` alone. */
  readonly strategies?: readonly StrategyName[];
  /** Options of workers and clients. */
  readonly rpc?: { readonly messageBytesMax?: number };
}

/** Describes a measurement for the client process. */
export interface ClusterJob extends Omit<LoadOptions, 'onMeasuring'> {
  readonly payloadBytes: number;
  readonly ratePerSecond: number | undefined;
  /** Selects the client with this strategy. Default `leastConnections`. */
  readonly strategy?: StrategyName;
}

const clients = new Map<StrategyName, ClusterClient>();
let calls = 0;
/** Delay of each answer of this worker. */
let delayMs = 0;

useTransportOf(process.argv[2] ?? '');

serveRequests({
  startDirector: async ({ id, tls }: StartArguments) => {
    const director = await Director.start({ id, listen: '127.0.0.1:0', tls, transport: benchTransport() });
    return formatAddress(director.address);
  },
  startWorker: async ({ id, tls, director, rpc = {} }: StartArguments) => {
    const echo = implement(Echo, {
      ...echoHandlers,
      echo: (payload) => {
        calls++;
        if (delayMs === 0) return payload;
        return new Promise((resolve) => setTimeout(() => resolve(payload), delayMs));
      },
    });
    const transport = benchTransport();
    await Worker.start({ id, listen: '127.0.0.1:0', join: [director ?? ''], tls, transport, rpc, services: [echo] });
  },
  startClient: async ({ tls, director, rpc = {}, strategies = ['leastConnections'] }: StartArguments) => {
    for (const strategy of strategies) {
      const options = { directors: [director ?? ''], tls, strategy, rpc, transport: benchTransport() };
      clients.set(strategy, await ClusterClient.connect(options));
    }
  },
  delay: (ms: number) => {
    delayMs = ms;
  },
  cpu: () => cpuUs(),
  usage: ownUsage,
  calls: () => calls,
  rssMb: () => process.memoryUsage.rss() / 2 ** 20,
  measure: (job: ClusterJob, emit): Promise<LoadResult> => {
    const call = echoOf(job.payloadBytes, job.strategy);
    const options: LoadOptions = { ...job, onMeasuring: () => emit('measuring') };
    return job.ratePerSecond === undefined ? closedLoop(call, options) : openLoop(call, options, job.ratePerSecond);
  },
  measureOutage: (job: ClusterJob, emit): Promise<OutageResult> =>
    measureOutage(echoOf(job.payloadBytes), { ...job, onHalfTime: () => emit('half time') }),
});

function echoOf(payloadBytes: number, strategy: StrategyName = 'leastConnections'): () => Promise<unknown> {
  const client = clients.get(strategy);
  if (client === undefined) throw new Error('call startClient first');
  const service = client.service(Echo);
  const payload = Buffer.alloc(payloadBytes, 0x61);
  return () => service.echo(payload);
}
