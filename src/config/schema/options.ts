/** The schema of all options. Each role uses only some of the groups, but accepts all of them. */
import * as v from 'valibot';
import { backupSchema } from './backup.js';
import {
  balancingSchema,
  type CompressionSettings,
  compressionSchema,
  leaseSchema,
  outlierSchema,
  reconnectSchema,
  retrySchema,
  rpcSchema,
} from './calls.js';
import { type GossipSettings, gossipSchema } from './gossip.js';
import { metadataSchema } from './metadata.js';
import { networkSchema } from './network.js';
import { raftSchema } from './raft.js';
import { type TransportSettings, transportSchema } from './transport.js';

export const optionsSchema = v.strictObject({
  transport: v.optional(transportSchema, {}),
  network: v.optional(networkSchema, {}),
  rpc: v.optional(rpcSchema, {}),
  retry: v.optional(retrySchema, {}),
  reconnect: v.optional(reconnectSchema, {}),
  lease: v.optional(leaseSchema, {}),
  balancing: v.optional(balancingSchema, {}),
  outlier: v.optional(outlierSchema, {}),
  compression: v.optional(compressionSchema, {}),
  raft: v.optional(raftSchema, {}),
  gossip: v.optional(gossipSchema, {}),
  metadata: v.optional(metadataSchema, {}),
  backup: v.optional(backupSchema, {}),
});

/** Options as users write them. All are optional; durations and sizes may be strings with a unit. */
export type Options = v.InferInput<typeof optionsSchema>;

/** Options after validation. Defaults that depend on other options are still missing. */
export type ParsedOptions = v.InferOutput<typeof optionsSchema>;

/** All options with their defaults filled in. Durations are numbers of milliseconds, sizes numbers of bytes. */
export interface Settings extends Readonly<Omit<ParsedOptions, 'transport' | 'compression' | 'gossip'>> {
  readonly transport: TransportSettings;
  readonly compression: CompressionSettings;
  readonly gossip: GossipSettings;
}
export type BackoffSettings = Settings['reconnect'];
export type BalancingSettings = Settings['balancing'];

/** The groups that a worker accepts in code. */
export type WorkerGroups = Omit<Options, 'raft' | 'metadata' | 'backup'>;

/** The groups that a `ClusterClient` accepts in code. */
export type ClientGroups = Omit<WorkerGroups, 'lease' | 'gossip'>;

/** The part of a valibot object schema that is needed to visit all options. */
export interface GroupSchema {
  readonly entries: Readonly<Record<string, v.OptionalSchema<v.GenericSchema, unknown>>>;
}

export function isGroup(schema: object): schema is GroupSchema {
  return 'entries' in schema;
}
