export { BufferBudget } from './buffer-budget.js';
export type { QuicEndpoint } from './endpoint.js';
export { createQuicEndpoint, type QuicEndpointOptions } from './endpoint.js';
export { loadNative, type NativeConnection, type Quiche } from './native.js';
export type { TransportOptions } from './options.js';
export { PeerCosts } from './peer-costs.js';
export { DatagramSocket } from './socket/datagram-socket.js';
export { ForeignDatagrams } from './socket/foreign-datagrams.js';
export { TlsContext } from './tls-context.js';
