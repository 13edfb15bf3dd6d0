export { type BufferAccount, BufferBudget } from './buffer-budget.js';
export type { CloseReason } from './close-reasons.js';
export {
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  type DatagramSize,
  type SendObserver,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from './connection.js';
export {
  type ConnectTarget,
  type DatagramChannel,
  type Endpoint,
  isQuicByte,
  type NodeEndpoint,
  type StreamEndpoint,
  type TransportStatus,
} from './endpoint.js';
export { EndpointCounters } from './endpoint-counters.js';
export { HeapBudget } from './heap-budget.js';
export type { SchedulerOptions } from './scheduling/class-scheduler.js';
export { TrafficClassScheduler } from './scheduling/class-scheduler.js';
export { TransferGate } from './scheduling/transfer-gate.js';
export type { SessionStore } from './session-store.js';
export { chainOf, PeerChain } from './tls/certificate-chain.js';
export { FileChanges } from './tls/file-changes.js';
export { createFileSessionStore } from './tls/file-session-store.js';
export { loadTlsMaterial, type TlsFiles, type TlsOptions, type TlsPem } from './tls/key-material.js';
export { createMemorySessionStore, SESSION_AGE_MS_MAX } from './tls/memory-session-store.js';
export { readPeerCertificate, whyRejected } from './tls/peer-certificate.js';
export { isSessionWith } from './tls/session-cache.js';
