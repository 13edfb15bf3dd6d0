export type { EtcdHost } from './context.js';
export { EtcdGateway, type EtcdGatewayOptions } from './gateway.js';
export type { FileBytes } from './import/bolt-reader.js';
export { type ImportedSnapshot, importSnapshot } from './import/import-snapshot.js';
export type { EtcdMember } from './members.js';
export type { EtcdTlsOptions } from './tls.js';
