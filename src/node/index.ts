export {
  decodeNodeActivity,
  FAULT_SHARE_MIN,
  FAULT_WINDOW_MS,
  type NodeActivity,
  type NodeHistory,
  type NodeTransport,
  type RecentCalls,
} from './activity.js';
export type { GroupWork } from './activity-log.js';
export { checkAdvertisedAddress, listenAddress } from './addresses.js';
export { type AuditEntry, AuditLog } from './audit-log.js';
export { BusyReporter } from './busy-reporter.js';
export { certificateProblem } from './certificate-expiry.js';
export { type HttpOption, serveHttp } from './http.js';
export { callDurations, commonMetrics } from './metrics.js';
export { NodeReporter } from './reporter.js';
export {
  advertisedBulkPort,
  channelOpener,
  channelPool,
  closeSockets,
  datagramStatus,
  type LongPacketsStatus,
  type NodeOptions,
  type NodeRuntime,
  openNode,
} from './runtime.js';
export { serverMetrics } from './server-metrics.js';
export {
  implementNodeService,
  NodeService,
} from './service.js';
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
} from './standalone.js';
export { decodeNodeStats, type NodeStats, userCalls } from './stats.js';
export { TicketRenewal } from './ticket-renewal.js';
export { unclosedClients } from './unclosed-clients.js';
export { VERSION } from './version.js';
