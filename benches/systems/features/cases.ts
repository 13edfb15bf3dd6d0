import { etcdctl } from '../../harness/programs.js';
import type { Deployment } from '../application/deployment.js';
import type { StreamPayload } from '../application/node-process.js';
import { ORDER_ITEMS } from '../application/order.js';
import { flotillaRaftSystem, gatewaySystem } from '../flotilla/raft-cluster.js';
import { etcdSystem } from '../raft/etcd.js';
import { actorLoad, deployed, type EchoLoad, echoes, pacedTokens, streams } from './calls.js';
import { awaitedJobs, jobQueue, jobStarts, schedules } from './jobs.js';
import { commands, operations, type Store, store } from './stores.js';
import type { Metric, Side, Testbed } from './testbed.js';

export interface FeatureCase {
  readonly name: string;
  readonly metrics: readonly Metric[];
  readonly peer: string;
  readonly sides: readonly [ours: Side, theirs: Side];
  /** The lowest acceptable speed relative to the peer's, in each of the metrics. */
  readonly target?: number | undefined;
}

/** Two systems that get the same loads, and the name of the second. */
type Pair<System> = readonly [ours: Testbed<System>, theirs: Testbed<System>, peer: string];

function compared<System>(
  name: string,
  [ours, theirs, peer]: Pair<System>,
  sideOf: (testbed: Testbed<System>) => Side,
  metric: Metric,
  target?: number,
): FeatureCase {
  return { name, metrics: [metric], peer, sides: [sideOf(ours), sideOf(theirs)], target };
}

const FLOTILLA = deployed('flotilla');
const FASTIFY = deployed('fastify');
const GATEWAY = deployed('flotilla', { front: 'gateway' });
const POOLS: Pair<Deployment> = [
  deployed('flotilla', { pools: true }),
  deployed('fastify', { pools: true }),
  'fastify-piscina',
];
const ROUTE: Pair<Deployment> = [GATEWAY, deployed('flotilla', { front: 'route' }), 'fastify-route'];
const PROXY: Pair<Deployment> = [GATEWAY, deployed('https', { front: 'proxy' }), 'fastify-proxy'];
const SEMAPHORE: Pair<Deployment> = [FLOTILLA, FASTIFY, 'fastify-semaphore'];
const TRACING: Pair<Deployment> = [deployed('flotilla', { tracing: true }), FLOTILLA, 'untraced'];
const GRPC: Pair<Deployment> = [FLOTILLA, deployed('grpc-js'), 'grpc-js'];
const HTTPS: Pair<Deployment> = [FLOTILLA, deployed('https'), 'https'];
const JOBS = [jobQueue('flotilla-3'), jobQueue('bullmq-fsync'), 'bullmq-fsync'] as const;
const DIRECTORS = store('flotilla', async () => flotillaRaftSystem);
const ETCD = store('etcd', () => etcdSystem().finally(etcdctl));
const ETCD_API = [store('flotilla', gatewaySystem), ETCD, 'etcd'] as const;

const SMALL = { items: ORDER_ITEMS['1KB'], callers: 32 };
const LARGE = { items: ORDER_ITEMS['100KB'], callers: 8 };

/** The echo of an order and of a nested message. Both have the same target. */
function bothShapes(
  name: string,
  pair: Pair<Deployment>,
  load: EchoLoad,
  metric: Metric,
  target?: number,
): FeatureCase[] {
  return [
    compared(name, pair, (testbed) => echoes(testbed, load), metric, target),
    compared(`${name}-nested`, pair, (testbed) => echoes(testbed, { ...load, isNested: true }), metric, target),
  ];
}

function plainCalls(name: string, pair: Pair<Deployment>): FeatureCase[] {
  return [
    compared(`${name}-1KB`, pair, (testbed) => echoes(testbed, SMALL), 'opsPerS'),
    compared(`${name}-100KB`, pair, (testbed) => echoes(testbed, LARGE), 'opsPerS'),
  ];
}

function streamed(name: string, pair: Pair<Deployment>, payload: StreamPayload, metric: Metric): FeatureCase {
  return compared(name, pair, (testbed) => streams(testbed, payload), metric);
}

function putsAndGets(name: string, pair: Pair<Store>): FeatureCase[] {
  return (['put', 'get'] as const).flatMap((verb) => {
    const operation = verb === 'put' ? 'write' : 'linearizable';
    const large = { operation, concurrency: 8, largeBytes: 100_000 } as const;
    return [
      compared(
        `${name}-${verb}-256B`,
        pair,
        (testbed) => operations(testbed, { operation, concurrency: 64 }),
        'opsPerS',
      ),
      compared(`${name}-${verb}-100KB`, pair, (testbed) => operations(testbed, large), 'opsPerS'),
    ];
  });
}

function commandLine(verb: 'put' | 'get', size: string, sizeBytes: number): FeatureCase {
  return compared(
    `cli-${verb}-${size}`,
    [DIRECTORS, ETCD, 'etcdctl'],
    (testbed) => commands(testbed, verb, sizeBytes),
    'p50Ms',
  );
}

/** The peer of actors and partitions is an ordinary method on the same worker. */
function againstPlain(name: string, request: 'load' | 'echo', load: object): FeatureCase {
  const sideOf = (system: string): Side => actorLoad(request, { ...load, system });
  return { name, metrics: ['opsPerS'], peer: 'plain-call', sides: [sideOf('flotilla'), sideOf('plain')] };
}

/** Cases that share a system are neighbours, so that few idle processes disturb a measurement. */
export const CASES: readonly FeatureCase[] = [
  ...plainCalls('call', [FLOTILLA, FASTIFY, 'fastify']),
  ...bothShapes('limited-1KB', SEMAPHORE, { ...SMALL, method: 'limited' }, 'opsPerS', 0.8),
  compared('limited-100KB', SEMAPHORE, (testbed) => echoes(testbed, { ...LARGE, method: 'limited' }), 'opsPerS'),
  ...plainCalls('tracing', TRACING),
  streamed('reply-stream', GRPC, { stream: 'replies', count: 2_000 }, 'messagesPerS'),
  streamed('request-stream', GRPC, { stream: 'requests', count: 2_000 }, 'messagesPerS'),
  streamed('ping-pong', GRPC, { stream: 'pingPong', count: 200 }, 'messagesPerS'),
  streamed('download', HTTPS, { stream: 'download', count: 20e6 }, 'throughput'),
  streamed('upload', HTTPS, { stream: 'upload', count: 20e6 }, 'throughput'),
  ...(['threads', 'processes'] as const).flatMap((method) => [
    ...bothShapes(`${method}-1KB`, POOLS, { ...SMALL, method }, 'opsPerS', 0.5),
    ...bothShapes(
      `${method}-100KB`,
      POOLS,
      { ...LARGE, method },
      'servingCpuUs',
      method === 'threads' ? 1.2 : undefined,
    ),
  ]),
  compared(
    'threads-1-caller',
    POOLS,
    (testbed) => echoes(testbed, { ...SMALL, method: 'threads', callers: 1 }),
    'opsPerS',
  ),
  ...bothShapes('gateway-1KB', ROUTE, { ...SMALL, method: 'front' }, 'servingCpuUs', 0.7),
  ...bothShapes('gateway-100KB', ROUTE, { ...LARGE, method: 'front' }, 'servingCpuUs', 0.7),
  compared('gateway-tokens', PROXY, pacedTokens, 'servingCpuUs'),
  streamed('gateway-upload', PROXY, { stream: 'upload', count: 20e6 }, 'throughput'),
  compared('jobs-1KB', JOBS, (testbed) => awaitedJobs(testbed, { ...SMALL, callers: 64 }), 'opsPerS', 0.6),
  compared(
    'jobs-10KB',
    JOBS,
    (testbed) => awaitedJobs(testbed, { items: ORDER_ITEMS['10KB'], callers: 64 }),
    'opsPerS',
  ),
  compared('job-start', JOBS, jobStarts, 'p50Ms', 0.4),
  {
    name: 'schedules-30-workers',
    metrics: ['cpuUs', 'p50Ms'],
    peer: '2-workers',
    sides: [schedules(30), schedules(2)],
    target: 1 / 1.5,
  },
  againstPlain('actor', 'load', { concurrency: 256 }),
  againstPlain('partition-100B', 'echo', { sizeBytes: 100, concurrency: 256 }),
  againstPlain('partition-100KB', 'echo', { sizeBytes: 100_000, concurrency: 64 }),
  ...putsAndGets('kv', [DIRECTORS, ETCD, 'etcd']),
  commandLine('put', '256B', 256),
  commandLine('put', '100KB', 100_000),
  commandLine('get', '256B', 256),
  commandLine('get', '100KB', 100_000),
  ...putsAndGets('etcd-api', ETCD_API),
];
