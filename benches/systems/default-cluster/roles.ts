/** Starts nodes through the public API of any build, with only the options that have no default. */
import type { Metric } from '../../../src/observability/index.js';
import { sumOf } from '../fleet/totals.js';
import type {
  ClientRequest,
  ClientState,
  DirectorRequest,
  DirectorState,
  NodeCounts,
  WorkerRequest,
  WorkerState,
} from './messages.js';
import { PROBE_TIMEOUT_MS, Probe } from './probe.js';

export type Flotilla = typeof import('../../../src/index.js');

export interface RunningNode<State> {
  readonly sampleIntervalMs: number;
  /** They run while the node is observed. */
  readonly probes: readonly Probe[];
  state(): State;
  counts(): NodeCounts;
}

export async function startDirector(flotilla: Flotilla, request: DirectorRequest): Promise<RunningNode<DirectorState>> {
  const director = await flotilla.Director.start(request);
  return {
    sampleIntervalMs: 500,
    probes: [],
    state: () => {
      const { groups, workers } = director.status();
      const metadata = groups.find(({ id }) => id === 0);
      return {
        problem: director.notReady(),
        isLeader: metadata?.role === 'leader',
        term: metadata?.term ?? 0,
        registeredWorkers: workers.active,
      };
    },
    counts: () => ({ ...handshakesOf(director), lostLeases: 0 }),
  };
}

export async function startWorker(flotilla: Flotilla, request: WorkerRequest): Promise<RunningNode<WorkerState>> {
  const { id, tags, tls, directors, methods } = request;
  const definitions = Object.fromEntries(methods.map((name) => [name, flotilla.unary<number, number>()]));
  const handlers = Object.fromEntries(methods.map((name) => [name, (input: number) => input]));
  const services = [flotilla.implement(flotilla.defineService(SERVICE, definitions), handlers)];
  const worker = await flotilla.Worker.start({ id, tags, tls, listen: '127.0.0.1:0', join: directors, services });
  const state = (): WorkerState => {
    const { registered, registration, endpoint } = worker.stats();
    return {
      isRegistered: registered,
      // A worker registers again when it has lost its lease.
      lostLeases: registration.registrations - 1,
      failedRenewals: registration.failures,
      handshakes: endpoint.connectionsOpened,
      failedHandshakes: endpoint.handshakesFailed,
    };
  };
  return {
    sampleIntervalMs: 1_000,
    probes: [],
    state,
    counts: () => ({ ...handshakesOf(worker), lostLeases: state().lostLeases }),
  };
}

export async function startClient(flotilla: Flotilla, request: ClientRequest): Promise<RunningNode<ClientState>> {
  const client = await flotilla.ClusterClient.connect(request);
  const service = client.service(flotilla.defineService(SERVICE, { resize: flotilla.unary<number, number>() }));
  const calls = new Probe(() => service.resize(1, { timeoutMs: PROBE_TIMEOUT_MS }));
  const writes = new Probe(() => client.metadata.put('probe', 'value', { timeoutMs: PROBE_TIMEOUT_MS }));
  return {
    sampleIntervalMs: 500,
    probes: [calls, writes],
    state: () => ({
      knownWorkers: client.registry.workerCount(),
      extendedLeases: client.workers().filter(({ leaseMs }) => leaseMs > DEFAULT_LEASE_MS).length,
      calls: calls.state,
      writes: writes.state,
    }),
    counts: () => ({ ...handshakesOf(client), lostLeases: 0 }),
  };
}

function handshakesOf(node: { metrics(): readonly Metric[] }): Omit<NodeCounts, 'lostLeases'> {
  const metrics = node.metrics();
  const read = (name: string): number => {
    const metric = metrics.find((candidate) => candidate.name === name);
    if (metric === undefined) throw new Error(`the node has no metric ${name}`);
    return sumOf(metric.samples, ({ value }) => value);
  };
  return { handshakes: read('connections_opened_total'), failedHandshakes: read('handshakes_failed_total') };
}

const DEFAULT_LEASE_MS = 3_000;
const SERVICE = 'thumbnails';
