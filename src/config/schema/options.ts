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
import { choice } from './field.js';
import { type GossipSettings, gossipSchema } from './gossip.js';
import { metadataSchema } from './metadata.js';
import { networkSchema } from './network.js';
import { raftSchema } from './raft.js';
import { type TransportSettings, transportSchema } from './transport.js';

export const COMPATIBILITIES = ['0.3', '0.4', '0.5', '0.6'] as const;

/** A release whose defaults a program can select. */
export type Compatibility = (typeof COMPATIBILITIES)[number];

export const optionsSchema = v.strictObject({
  compatibility: v.optional(
    choice(COMPATIBILITIES, {
      what: 'Selects the defaults of an earlier release, also for the actors, pools and schedules of a worker and the jobs and gateway of a client.',
      defaultText: '0.6, or `FLOTILLA_COMPATIBILITY` if set',
    }),
  ),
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
export interface WorkerGroups extends Omit<Options, 'raft' | 'metadata' | 'backup'> {
  /** @deprecated Only directors read this group. It is validated and has no effect. */
  raft?: Options['raft'];
}

/** The groups that a `ClusterClient` accepts in code. */
export interface ClientGroups extends Omit<WorkerGroups, 'lease' | 'gossip'> {
  /** @deprecated Only directors and workers read this group. It is validated and has no effect. */
  lease?: Options['lease'];
  /** @deprecated Only directors and workers read this group. It is validated and has no effect. */
  gossip?: Options['gossip'];
}

/** The part of a valibot object schema that is needed to visit all options. */
export interface GroupSchema {
  readonly entries: Readonly<Record<string, v.OptionalSchema<v.GenericSchema, unknown>>>;
}

export function isGroup(schema: object): schema is GroupSchema {
  return 'entries' in schema;
}
