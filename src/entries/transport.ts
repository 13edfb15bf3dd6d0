/** The export `flotilla-rpc/transport`: endpoints, channels and servers without a cluster, and TLS session stores. */
export { LatencyHistogram, type LatencySummary } from '../base/index.js';
export {
  type ChannelOptions,
  ClassScheduler,
  createQuicEndpoint,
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
  type SchedulerOptions,
  type SessionStore,
} from '../transport/index.js';
