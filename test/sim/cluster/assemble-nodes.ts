/** Builds nodes from their public options as in production, but on sockets that the caller can replace or observe. */
import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { type ClusterClientOptions, checkOptions as checkClient, clientNumbers } from '../../../src/client/options.js';
import { type NodeRuntime, openNode } from '../../../src/node/index.js';
import { checkOptions as checkWorker, type WorkerOptions } from '../../../src/worker/options.js';
import { Worker } from '../../../src/worker/worker.js';

/** Starts a client. `ready` resolves when it has a copy of the registry. */
export function startClientOn(runtime: NodeRuntime, options: ClusterClientOptions) {
  const { connectTimeoutMs, ...numbers } = clientNumbers(options);
  const parts = commonParts(checkClient(options), runtime);
  const dependencies = assembleClient({ ...parts, ...numbers, interceptors: options.interceptors ?? [] });
  const client = ClusterClient.assemble(dependencies);
  return { client, router: dependencies.env.router, ready: client.begin(connectTimeoutMs) };
}

/** Opens the real sockets of a client. */
export function openClientRuntime(options: ClusterClientOptions): Promise<NodeRuntime> {
  return openNode(checkClient(options).node);
}

/** Opens the real sockets of a worker. */
export function openWorkerRuntime(options: WorkerOptions): Promise<NodeRuntime> {
  return openNode(checkWorker(options).node);
}

/** Starts a worker without gossip, and resolves when it is registered. */
export async function startWorkerOn(runtime: NodeRuntime, options: WorkerOptions): Promise<Worker> {
  const worker = Worker.assemble(checkWorker(options), runtime, { gossips: false });
  await worker.ready(REGISTER_TIMEOUT_MS);
  return worker;
}

/** The default is to wait forever, which would hide a limit that rejects the worker. */
const REGISTER_TIMEOUT_MS = 30_000;
