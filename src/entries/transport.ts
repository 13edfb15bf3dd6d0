/** The export `flotilla-rpc/transport`: endpoints, channels and servers without a cluster, and TLS session stores. */
export { LatencyHistogram, type LatencySummary } from '../base/index.js';
export {
  type ChannelOptions,
  ClassScheduler,
  createEndpoint,
  createQuicEndpoint,
  type EndpointOptions,
  type QuicEndpointOptions,
  RpcChannel,
  RpcServer,
  type ServerOptions,
  type TransportOptions,
} from '../node/index.js';
export {
  type ChannelCounters,
  type ChannelState,
  ClassLatency,
  type ClassLatencySummary,
  type ServerCounters,
  type ServerLimits,
} from '../rpc/index.js';
export {
  type Connection,
  createFileSessionStore,
  createMemorySessionStore,
  type Endpoint,
  type NodeEndpoint,
  type SchedulerOptions,
  type SessionStore,
  type TransportStatus,
} from '../transport/index.js';
