import { formatAddress } from '../base/index.js';
import { callDurations } from '../node/index.js';
import { countersOf, type Metric, single } from '../observability/index.js';
import type { ClassLatencySummary, NodeChannelState } from '../rpc/index.js';
import type { CallCounters, CallEnvironment } from './calls/environment.js';
import type { RemoteWorker } from './workers/remote-worker.js';

export interface ClientStats extends CallCounters {
  /** The number of calls that wait for a worker or for their next attempt. */
  readonly waiting: number;
  /** Whether a director is currently keeping the registry up to date. */
  readonly directorConnected: boolean;
  /**
   * The latencies of unary calls to all workers so far. Each attempt counts; health pings count in the class `control`.
   */
  readonly latencyMs: ClassLatencySummary;
  readonly workers: readonly WorkerStats[];
}

/** One worker as this client sees it. */
export interface WorkerStats {
  readonly id: string;
  readonly address: string;
  readonly connection: NodeChannelState;
  /** The number of in-flight calls at the worker. */
  readonly outstanding: number;
  /** The number of attempts that were sent to the worker since it appeared. */
  readonly calls: number;
  /** The exponentially weighted moving average of the latency. */
  readonly latencyMs: number;
  /** Whether the worker is temporarily ejected after consecutive failed calls. */
  readonly ejected: boolean;
  /** Whether the worker has not answered a health ping, the cluster's failure detector suspects it, or its lease has expired. */
  readonly suspected: boolean;
  /** Whether the connection was resumed with a TLS session ticket. */
  readonly resumed: boolean;
  /** Whether the connection offered its first calls as 0-RTT data. */
  readonly earlyData: boolean;
  /**
   * Whether the main connection has negotiated long packets, which by default it does only while it is busy. A
   * `ClusterClient` always sets it.
   */
  readonly longPackets?: boolean;
}

/** Returns a snapshot of a client's counters and of each worker's state. */
export function clientStats({ counters, workers, waiting }: CallEnvironment, directorConnected: boolean): ClientStats {
  const sorted = workers
    .list()
    .filter(({ standing }) => standing.presence === 'running')
    .map(statsOf)
    .sort((a, b) => (a.id < b.id ? -1 : 1));
  return {
    ...counters,
    waiting: waiting.size,
    directorConnected,
    latencyMs: workers.latency().snapshot(),
    workers: sorted,
  };
}

function statsOf(worker: RemoteWorker): WorkerStats {
  const { record, openChannel, outlier, outstanding, calls, liveness } = worker;
  return {
    id: record.id,
    address: formatAddress(record.address),
    connection: worker.connection,
    outstanding,
    calls,
    latencyMs: worker.latencyMs,
    ejected: outlier.ejectedUntilMs !== 0,
    suspected: worker.suspected || worker.standing.isDemoted || liveness !== 'alive',
    resumed: openChannel?.resumed ?? false,
    earlyData: openChannel?.earlyData ?? false,
    longPackets: openChannel?.longPackets ?? false,
  };
}

/** Returns a client's metrics: calls, including all attempts, and known workers. */
export function clientMetrics(env: CallEnvironment, stats: ClientStats): Metric[] {
  const { counters } = env;
  const lapsed = env.workers.lapsed();
  const calls = [...env.methodCalls.values()].flatMap((method) => method.latencies());
  const streams = [...env.streamCalls.values()].flatMap((method) => method.latencies());
  const workers = (matches: (worker: WorkerStats) => boolean): number => stats.workers.filter(matches).length;
  return [
    callDurations('client_call_duration_seconds', 'Duration of unary calls, including all attempts.', calls),
    callDurations('client_stream_duration_seconds', 'Duration of streaming calls, including all attempts.', streams),
    ...countersOf(counters, 'client_'),
    single('gauge', 'client_waiting_calls', 'Calls waiting for a worker or their next attempt.', stats.waiting),
    single('gauge', 'client_director_connected', '1 while a director updates the registry.', +stats.directorConnected),
    single('gauge', 'client_lapsed_workers', 'Workers in use although their leases have expired.', lapsed.length),
    {
      name: 'client_workers',
      type: 'gauge',
      help: 'Workers that this client can use, has ejected, or suspects of having failed.',
      samples: [
        { labels: { state: 'usable' }, value: workers(({ ejected, suspected }) => !ejected && !suspected) },
        { labels: { state: 'ejected' }, value: workers(({ ejected }) => ejected) },
        { labels: { state: 'suspected' }, value: workers(({ suspected }) => suspected) },
      ],
    },
  ];
}
