/**
 * What the dashboard shows. The director builds it, and the page in the browser uses the same types, so this file must not import
 * anything that a browser does not have.
 */

export interface ClusterSnapshot {
  /** The wall clock of the director, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The director that sent this. */
  readonly director: string;
  readonly version: string;
  /** Missing while the director founds or joins its cluster. */
  readonly clusterId?: string | undefined;
  readonly verdict: Verdict;
  /** Which nodes use which QUIC engine, in one line. */
  readonly transports?: string | undefined;
  /** Where TLS over TCP replaces QUIC. */
  readonly fallbacks?: readonly { readonly what: string; readonly todo: string }[] | undefined;
  /** Directors first, then workers, each by id. At most 200; `nodesLeftOut` counts the others. */
  readonly nodes: readonly NodeView[];
  readonly nodesLeftOut: number;
  readonly paths: readonly PathView[];
  readonly methods: readonly MethodView[];
  readonly queues: readonly QueueView[];
  readonly groups: readonly GroupView[];
  /** The newest first. */
  readonly events: readonly EventView[];
  /** What this connection may do with the metadata. */
  readonly metadata: MetadataAccess;
}

export type MetadataAccess = 'none' | 'read' | 'write';

/** The answer to the first question: is the cluster well and, if not, what is to be done? */
export interface Verdict {
  readonly state: 'well' | 'degraded' | 'down';
  /** One line without the state: the worst problem, or the number of nodes. */
  readonly summary: string;
  /** The worst first. */
  readonly problems: readonly { readonly state: 'down' | 'degraded'; readonly what: string; readonly todo: string }[];
}

export interface NodeView {
  readonly id: string;
  readonly role: 'director' | 'worker';
  readonly address: string;
  readonly version?: string | undefined;
  readonly tags: Readonly<Record<string, string>>;
  /** `silent` when it did not answer this director; `starved` when its event loop is late; the others are what the directors and the failure detector say. */
  readonly state: 'well' | 'draining' | 'starved' | 'suspected' | 'failed' | 'silent';
  /** Leads the metadata group. */
  readonly isLeader: boolean;
  readonly uptimeMs?: number | undefined;
  /** Calls of the classes `data` and `bulk`. Missing before the second answer of the node. */
  readonly callsPerS?: number | undefined;
  readonly failuresPerS?: number | undefined;
  readonly inFlight?: number | undefined;
  readonly p50Ms?: number | undefined;
  readonly p99Ms?: number | undefined;
  /** The share of the last 15 seconds in which the event loop was busy. */
  readonly load?: number | undefined;
  /** The longest delay of the event loop in the last seconds. */
  readonly delayMs?: number | undefined;
  readonly certificateNotAfterMs?: number | undefined;
}

/** The path between two nodes. Each pair is there once. */
export interface PathView {
  readonly from: string;
  readonly to: string;
  readonly roundTripMs?: number | undefined;
  /** Datagrams do not get through, although both nodes are alive. */
  readonly isCut: boolean;
}

export interface MethodView {
  readonly name: string;
  /** The number of active workers that serve it. */
  readonly workers: number;
  /** Calls of the last minutes, at all workers. */
  readonly calls: number;
  readonly failed: number;
  readonly p50Ms?: number | undefined;
  readonly p99Ms?: number | undefined;
  /** Calls that clients have reported because no worker serves the method. */
  readonly missed: number;
}

/** The queue of a method in the whole cluster. */
export interface QueueView {
  readonly method: string;
  readonly waiting: number;
  readonly oldestWaitMs: number;
  readonly busySlots: number;
  readonly slots: number;
}

export interface GroupView {
  readonly id: number;
  readonly name: string;
  readonly term: number;
  readonly leader?: string | undefined;
  readonly commitIndex: number;
  readonly members: readonly GroupMemberView[];
}

export interface GroupMemberView {
  readonly node: string;
  readonly role: string;
  /** Entries of the leader's log that the member does not have yet. Missing while nobody knows. */
  readonly lag?: number | undefined;
  readonly isDiskFull: boolean;
  /** How long its work took in the last minutes, by kind: `write`, `proposal`, `apply`, `snapshot`. */
  readonly durations: Readonly<Record<string, { readonly p50Ms: number; readonly p99Ms: number }>>;
}

export interface EventView {
  /** Differs from that of every other event. */
  readonly id: string;
  readonly atMs: number;
  readonly type: EventType;
  /** A sentence without its full stop. */
  readonly text: string;
}

export type EventType =
  | 'joined'
  | 'left'
  | 'suspected'
  | 'failed'
  | 'recovered'
  | 'elected'
  | 'leaderless'
  | 'ejected'
  | 'rotated'
  | 'partition';

/** The last hour, as columns for charts. Values of the same place belong to the same time at all nodes. */
export interface ClusterHistory {
  readonly stepMs: number;
  /** The wall-clock time of the last values. */
  readonly endMs: number;
  readonly steps: number;
  /** Calls and bytes per second in each traffic class. */
  readonly classes: Readonly<Record<TrafficColumn, readonly number[]>>;
  readonly workers: Readonly<Record<string, WorkerHistory>>;
}

export type TrafficColumn = 'control' | 'data' | 'bulk' | 'controlBytes' | 'dataBytes' | 'bulkBytes';

/** Missing values are `null`: the worker did not run yet. */
export interface WorkerHistory {
  readonly callsPerS: readonly (number | null)[];
  readonly failuresPerS: readonly (number | null)[];
  readonly p99Ms: readonly (number | null)[];
  readonly load: readonly (number | null)[];
}

/** One page of keys. */
export interface KeysPage {
  readonly revision: number;
  readonly keys: readonly KeyView[];
  /** Continue behind the last key. */
  readonly more: boolean;
}

export interface KeyView {
  readonly key: string;
  /** The value as text, or its bytes in base64 when they are no text. Cut after 64 KiB. */
  readonly value: string;
  readonly encoding: 'text' | 'base64';
  readonly sizeBytes: number;
  readonly revision: number;
  /** It is deleted when its lease ends. */
  readonly hasLease: boolean;
}
