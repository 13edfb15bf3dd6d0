import { assembleClient, commonParts } from '../../../src/client/assemble.js';
import { ClusterClient } from '../../../src/client/cluster-client.js';
import { type ClusterClientOptions, checkOptions, clientNumbers } from '../../../src/client/options.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import type { NodeEndpoint } from '../../../src/transport/index.js';

/** A `ClusterClient` whose connections are counted at the transport, in the same way on real and simulated sockets. */
export class MeteredClient {
  readonly client: ClusterClient;
  /** Resolves when the client has a copy of the registry. */
  readonly ready: Promise<void>;
  /** The highest number of simultaneous connections, including those to directors and those in their handshake. */
  connectionsPeak = 0;
  /** The number of connections that the client has started. */
  handshakes = 0;
  private readonly endpoints: readonly NodeEndpoint[];

  /** Builds the client as `ClusterClient.connect` does, but on the sockets of `runtime`. */
  constructor(options: ClusterClientOptions, runtime: NodeRuntime) {
    this.endpoints = [runtime.endpoint, runtime.bulkEndpoint].filter((endpoint) => endpoint !== undefined);
    for (const endpoint of this.endpoints) this.countConnections(endpoint);
    const { connectTimeoutMs, ...numbers } = clientNumbers(options);
    const parts = commonParts(checkOptions(options), runtime);
    this.client = ClusterClient.assemble(assembleClient({ ...parts, ...numbers, interceptors: [] }));
    this.ready = this.client.begin(connectTimeoutMs);
  }

  get connections(): number {
    return this.endpoints.reduce((count, endpoint) => count + [...endpoint.connections()].length, 0);
  }

  private countConnections(endpoint: NodeEndpoint): void {
    const connect = endpoint.connect.bind(endpoint);
    endpoint.connect = (target, handler) => {
      const connection = connect(target, handler);
      this.handshakes += 1;
      this.connectionsPeak = Math.max(this.connectionsPeak, this.connections);
      return connection;
    };
  }
}
