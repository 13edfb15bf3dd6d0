import type { ClusterClient, ClusterClientOptions } from '../../../src/index.js';
import type { NodeRuntime } from '../../../src/node/index.js';
import type { Connection, ConnectionHandler, NodeEndpoint, StreamHandler } from '../../../src/transport/index.js';
import { startClientOn } from '../../../test/sim/cluster/assemble-nodes.js';
import { sumOf } from './totals.js';

/** A `ClusterClient` whose connections are counted at the transport, in the same way on real and simulated sockets. */
export class MeteredClient {
  readonly client: ClusterClient;
  readonly router: ReturnType<typeof startClientOn>['router'];
  /** Resolves when the client has a copy of the registry. */
  readonly ready: Promise<void>;
  /** The highest number of simultaneous connections, including those to directors and those in their handshake. */
  connectionsPeak = 0;
  /** The number of connections that the client has started. */
  handshakes = 0;
  /** The stream bytes received from directors, without the overhead of packets. */
  registryBytes = 0;
  private readonly endpoints: readonly NodeEndpoint[];

  /** Builds the client as `ClusterClient.connect` does, but on the sockets of `runtime`. */
  constructor(options: ClusterClientOptions, runtime: NodeRuntime) {
    this.endpoints = [runtime.endpoint, runtime.bulkEndpoint].filter((endpoint) => endpoint !== undefined);
    for (const endpoint of this.endpoints) this.countConnections(endpoint);
    const { client, router, ready } = startClientOn(runtime, options);
    this.client = client;
    this.router = router;
    this.ready = ready;
  }

  get connections(): number {
    return sumOf(this.endpoints, (endpoint) => [...endpoint.connections()].length);
  }

  /** The packets that the client has sent and received. */
  get packets(): number {
    return sumOf(this.endpoints, ({ counters }) => counters.datagramsSent + counters.datagramsReceived);
  }

  private countConnections(endpoint: NodeEndpoint): void {
    const connect = endpoint.connect.bind(endpoint);
    endpoint.connect = (target, handler) => {
      const connection = connect(target, target.role === 'director' ? this.directorHandler(handler) : handler);
      this.handshakes += 1;
      this.connectionsPeak = Math.max(this.connectionsPeak, this.connections);
      return connection;
    };
  }

  /** `connect` may return a placeholder. `onOpen` receives the real connection, and with 0-RTT data does so twice. */
  private directorHandler(handler: ConnectionHandler): ConnectionHandler {
    let counted: Connection | undefined;
    return {
      onOpen: (connection) => {
        if (connection !== counted) this.countRegistryBytes(connection);
        counted = connection;
        handler.onOpen(connection);
      },
      onStream: (connection, stream) => handler.onStream(connection, stream),
      onClosed: (connection, reason) => handler.onClosed(connection, reason),
      onWornOut: (connection) => handler.onWornOut?.(connection),
    };
  }

  private countRegistryBytes(connection: Connection): void {
    const openStream = connection.openStream.bind(connection);
    connection.openStream = (trafficClass, handler, options) => {
      const stream = openStream(trafficClass, this.counting(handler), options);
      if (stream === undefined) return undefined;
      const setHandler = stream.setHandler.bind(stream);
      stream.setHandler = (next) => setHandler(this.counting(next));
      const putBack = stream.putBack?.bind(stream);
      if (putBack === undefined) return stream;
      stream.putBack = (rest, fin) => {
        // These bytes will be delivered again.
        this.registryBytes -= rest.length;
        putBack(rest, fin);
      };
      return stream;
    };
  }

  private counting(handler: StreamHandler): StreamHandler {
    return {
      onData: (data, fin) => {
        this.registryBytes += data.length;
        handler.onData(data, fin);
      },
      onReset: (code) => handler.onReset(code),
      onStopped: (code) => handler.onStopped(code),
      onDrained: () => handler.onDrained(),
    };
  }
}
