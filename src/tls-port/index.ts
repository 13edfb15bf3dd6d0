export type { PortConnection } from './client-trust.js';
export { type AuthorityKind, type PortCredentials, TlsPort } from './tls-port.js';
