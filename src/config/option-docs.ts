import * as v from 'valibot';
import { snakeCase } from './camel-case.js';
import { PRESET_NAMES, PRESETS, type PresetName } from './presets.js';
import type { FieldMetadata } from './schema/field.js';
import { type GroupSchema, isGroup, optionsSchema } from './schema/options.js';

/** The documentation of one option. The options reference is generated from these. */
export interface OptionDoc {
  /** The option's name in code: `network.bulk.windowBytes`. */
  readonly key: string;
  /** The option's name in a configuration file: `network.bulk.window_bytes`. */
  readonly fileKey: string;
  readonly kind: FieldMetadata['kind'];
  readonly what: string;
  /** The nodes that read the option. */
  readonly readers: readonly OptionRole[];
  readonly default: string;
  /** The allowed values, in the same words as in error messages. */
  readonly allowed: string;
  /** The effect of a larger value, if it is not obvious. */
  readonly larger?: string;
  /** The effect of a smaller value, if it is not obvious. */
  readonly smaller?: string;
  /** The value in each preset that sets this option. */
  readonly presets: Readonly<Partial<Record<PresetName, string>>>;
}

/** The kinds of nodes that have options. */
export type OptionRole = 'director' | 'worker' | 'client';

const ALL: readonly OptionRole[] = ['director', 'worker', 'client'];
const SERVERS: readonly OptionRole[] = ['director', 'worker'];

/**
 * Which nodes read a group or an option. The longest matching key applies. Nodes ignore the rest, so that a whole
 * cluster can share a file. Workers and directors read the client options for `context.client`.
 */
const READERS: Readonly<Record<string, readonly OptionRole[]>> = {
  transport: ALL,
  'transport.halfOpenMax': SERVERS,
  'transport.retryAboveHalfOpen': SERVERS,
  network: ALL,
  'network.control.concurrentCallsMax': SERVERS,
  'network.data.concurrentCallsMax': SERVERS,
  'network.bulk.concurrentCallsMax': SERVERS,
  rpc: ALL,
  'rpc.concurrentCallsMax': SERVERS,
  'rpc.callsPerPeerMax': SERVERS,
  'rpc.serverStreamsMax': SERVERS,
  'rpc.propagateHeaders': SERVERS,
  'rpc.connectionsPerPeerMax': SERVERS,
  retry: ALL,
  reconnect: ALL,
  lease: ['director'],
  'lease.busyMsMax': ['worker'],
  'lease.renewRatio': ['worker'],
  'lease.staleRulesMsMax': ['worker'],
  'lease.ttlMs': ['director', 'worker'],
  balancing: ALL,
  outlier: ALL,
  compression: ALL,
  'compression.responses': SERVERS,
  'compression.registry': ['director'],
  'compression.metadata': ['director'],
  'compression.replication': ['director'],
  'compression.snapshots': ['director'],
  raft: ['director'],
  gossip: SERVERS,
  metadata: ['director'],
  backup: ['director'],
};

function readersOf(path: readonly string[]): readonly OptionRole[] {
  for (let length = path.length; length > 0; length -= 1) {
    const readers = READERS[path.slice(0, length).join('.')];
    if (readers !== undefined) return readers;
  }
  return ALL;
}

/** All options, in the order of the schema. */
export const OPTION_DOCS: readonly OptionDoc[] = rows(optionsSchema, []);

function rows(group: GroupSchema, path: readonly string[]): OptionDoc[] {
  return Object.entries(group.entries).flatMap(([name, schema]) => {
    const here = [...path, name];
    return isGroup(schema.wrapped) ? rows(schema.wrapped, here) : [row(here, schema)];
  });
}

function row(path: readonly string[], schema: v.OptionalSchema<v.GenericSchema, unknown>): OptionDoc {
  const text = v.getMetadata(schema.wrapped) as unknown as FieldMetadata;
  return {
    key: path.join('.'),
    fileKey: path.map(snakeCase).join('.'),
    kind: text.kind,
    what: text.what,
    readers: readersOf(path),
    default: text.defaultText ?? String(schema.default),
    allowed: text.allowed,
    ...(text.larger === undefined ? {} : { larger: text.larger }),
    ...(text.smaller === undefined ? {} : { smaller: text.smaller }),
    presets: presetValues(path),
  };
}

function presetValues(path: readonly string[]): Partial<Record<PresetName, string>> {
  const values: Partial<Record<PresetName, string>> = {};
  for (const preset of PRESET_NAMES) {
    let value: unknown = PRESETS[preset];
    for (const key of path) value = (value as Readonly<Record<string, unknown>> | undefined)?.[key];
    if (value !== undefined) values[preset] = String(value);
  }
  return values;
}
