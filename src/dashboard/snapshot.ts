/**
 * The dashboard's data. The director builds it and the browser page uses the same types, so this file must not import
 * anything that browsers lack.
 */

export interface ClusterSnapshot {
  /** The wall clock of the director, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The director that sent this. */
  readonly director: string;
  readonly version: string;
  /** Missing while the director bootstraps or joins its cluster. */
  readonly clusterId?: string | undefined;
  readonly verdict: Verdict;
  /** Which nodes use which QUIC engine, in one line. */
  readonly transports?: string | undefined;
  /** Where TLS over TCP replaces QUIC. */
  readonly fallbacks: readonly { readonly what: string; readonly todo: string }[];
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
  /** Whether the director has an action token, with which a viewer can change jobs. */
  readonly hasActions: boolean;
}

export type MetadataAccess = 'none' | 'read' | 'write';

/** Whether the cluster is healthy and, if not, what to do. */
export interface Verdict {
  readonly state: 'well' | 'degraded' | 'down';
  /** One line without the state: the worst problem, or the number of nodes. */
  readonly summary: string;
  /** The worst first. */
  readonly problems: readonly ProblemView[];
  readonly warnings: readonly Omit<ProblemView, 'state'>[];
}

/** The fields are those of `Problem`. */
export interface ProblemView {
  readonly state: 'down' | 'degraded';
  readonly what: string;
  readonly todo: string;
  readonly sinceMs?: number | undefined;
  readonly calls?: FailingCallsView | undefined;
}

/** The fields are those of `FailingCalls`. */
export interface FailingCallsView {
  readonly method: string;
  readonly workers: readonly string[];
  readonly failed: number;
  readonly total: number;
  readonly codes: readonly { readonly code: string; readonly count: number }[];
  readonly latest: {
    readonly worker: string;
    readonly code: string;
    readonly atMs: number;
    readonly message?: string | undefined;
    readonly failureId?: string | undefined;
  };
}

export interface NodeView {
  readonly id: string;
  readonly role: 'director' | 'worker';
  readonly address: string;
  readonly version?: string | undefined;
  readonly tags: Readonly<Record<string, string>>;
  /**
   * `well` means healthy; `silent` that it did not answer this director; `starved` that its event-loop delay is high.
   * The other states come from the directors and the failure detector.
   */
  readonly state: 'well' | 'draining' | 'unready' | 'starved' | 'suspected' | 'failed' | 'silent';
  /** Why a worker takes no new work. */
  readonly unready?: string | undefined;
  /** Whether it is the leader of the metadata group. */
  readonly isLeader: boolean;
  readonly uptimeMs?: number | undefined;
  /** Calls of the classes `data` and `bulk`. Missing before the second answer of the node. */
  readonly callsPerS?: number | undefined;
  readonly failuresPerS?: number | undefined;
  readonly inFlight?: number | undefined;
  readonly p50Ms?: number | undefined;
  readonly p99Ms?: number | undefined;
  /** Event-loop utilization over the last 15 seconds. */
  readonly load?: number | undefined;
  /** The maximum event-loop delay in the last few seconds. */
  readonly delayMs?: number | undefined;
  readonly certificateNotAfterMs?: number | undefined;
}

/** The path between two nodes. Each pair appears once. */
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
  /** Calls in the last few minutes, across all workers. */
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
  readonly isUnlimited?: boolean;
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
  /** Entries of the leader's log that the member does not have yet. Missing if unknown. */
  readonly lag?: number | undefined;
  readonly isDiskFull: boolean;
  /** Latencies over the last few minutes, by kind of work: `write`, `proposal`, `apply`, `snapshot`. */
  readonly durations: Readonly<Record<string, { readonly p50Ms: number; readonly p99Ms: number }>>;
}

export interface EventView {
  /** Unique among events. */
  readonly id: string;
  readonly atMs: number;
  /** An {@link EventType}, or one that a newer director has written. */
  readonly type: string;
  /** A sentence without its full stop. */
  readonly text: string;
}

export type EventType =
  | 'joined'
  | 'left'
  | 'suspected'
  | 'failed'
  | 'restarted'
  | 'unready'
  | 'recovered'
  | 'elected'
  | 'leaderless'
  | 'outage'
  | 'ejected'
  | 'rotated'
  | 'partition';

/** The last hour, as columns for charts. The same index means the same time in every column. */
export interface ClusterHistory {
  readonly stepMs: number;
  /** The wall-clock time of the last values. The steps of nodes end at different times, and this is the latest. */
  readonly endMs: number;
  readonly steps: number;
  /** Calls and bytes per second in each traffic class. */
  readonly classes: Readonly<Record<TrafficColumn, readonly number[]>>;
  readonly workers: Readonly<Record<string, WorkerHistory>>;
}

export type TrafficColumn = 'control' | 'data' | 'bulk' | 'controlBytes' | 'dataBytes' | 'bulkBytes';

/** Missing values are `null`: the worker was not running, or has measured nothing. */
export interface WorkerHistory {
  /** The wall-clock time of this worker's last values. */
  readonly endMs: number;
  readonly callsPerS: readonly (number | null)[];
  readonly failuresPerS: readonly (number | null)[];
  readonly p99Ms: readonly (number | null)[];
  readonly load: readonly (number | null)[];
}

/** One page of keys. */
export interface KeysPage {
  readonly revision: number;
  readonly keys: readonly KeyView[];
  /** Whether more keys follow the last one. */
  readonly more: boolean;
}

/** What the key-value store says about jobs, actors, partitions and schedules. */
export interface StoredWork {
  readonly jobs: readonly {
    readonly method: string;
    readonly paused: boolean;
    readonly counts: Readonly<Record<string, number>>;
    readonly backlog: readonly (JobWaitView & { readonly jobs: number })[];
    readonly failures: readonly {
      readonly id: string;
      readonly state: string;
      readonly atMs: number;
      readonly error?: { readonly message: string; readonly cause?: string | undefined } | undefined;
    }[];
  }[];
  readonly actors: readonly {
    readonly name: string;
    readonly storedActors: number;
    readonly unownedShards: number;
    readonly owners: readonly { readonly version: number }[];
  }[];
  readonly partitions: readonly {
    readonly name: string;
    readonly count: number;
    readonly owners: readonly { readonly worker: string; readonly partitions: readonly number[] }[];
    readonly opening: readonly number[];
    readonly unowned: readonly number[];
    readonly problems: Verdict['problems'];
  }[];
  readonly schedules: readonly {
    readonly name: string;
    readonly timetable: string;
    readonly nextAtMs?: number | undefined;
    readonly paused?: boolean | undefined;
    readonly lastRun?: { readonly startedAtMs: number; readonly outcome: string } | undefined;
    readonly lastError?: { readonly scheduledAtMs: number; readonly message: string } | undefined;
  }[];
}

export interface JobName {
  readonly method: string;
  readonly id: string;
}

/**
 * A change that a viewer requests. The times are those of the job that the page has shown, so that an outdated page neither
 * retries a later failure nor cancels a later job with the same id.
 */
export type JobAction =
  | (JobName & { readonly action: 'retry'; readonly atMs: number })
  | (JobName & { readonly action: 'cancel'; readonly submittedAtMs: number })
  | { readonly action: 'pause' | 'resume'; readonly method: string };

export interface JobsPage {
  readonly jobs: readonly JobSummary[];
  /** Whether more jobs follow the last one. */
  readonly more: boolean;
}

/** The fields are those of `JobStatus`. */
export interface JobSummary extends JobName {
  readonly sequence: number;
  readonly state: string;
  readonly atMs: number;
  readonly failedAttempts: number;
  readonly fairnessKey: string | undefined;
  readonly wait: JobWaitView | undefined;
}

/** Why a job does not start. */
export interface JobWaitView {
  readonly text: string;
  readonly sinceMs: number;
  readonly untilMs: number | undefined;
}

export interface JobDetails extends JobSummary {
  readonly submitter: string;
  readonly submittedAtMs: number;
  readonly user: string | undefined;
  readonly priority: string;
  readonly filter: string | undefined;
  readonly worker: string | undefined;
  readonly parent: JobName | undefined;
  readonly error: JobErrorView | undefined;
  /** A job that has succeeded no longer has its input. */
  readonly input: JobValueView | undefined;
  /** The result, or the latest message of a running stream. */
  readonly output: JobValueView | undefined;
  /** Oldest first. Empty if the viewer may not read them. */
  readonly attempts: readonly {
    readonly startedAtMs: number;
    readonly endedAtMs: number;
    readonly worker: string;
    readonly outcome: string;
    readonly error: JobErrorView | undefined;
  }[];
}

/** A value, or why it is not shown. */
export type JobValueView = { readonly json: string } | { readonly omitted: string };

export interface JobErrorView {
  readonly code: string;
  readonly reason: string;
  readonly message: string;
  /** The child whose error has failed this job. */
  readonly child?: JobName | undefined;
  readonly detailsJson?: string | undefined;
  readonly stack?: string | undefined;
}

export interface KeyView {
  readonly key: string;
  /** The value as text, or in base64 if it is not UTF-8. Truncated at 64 KiB. */
  readonly value: string;
  readonly encoding: 'text' | 'base64';
  readonly sizeBytes: number;
  readonly isTruncated: boolean;
  /** Why the page cannot edit the value without damaging it. */
  readonly whyReadOnly?: string | undefined;
  readonly revision: number;
  /** It is deleted when its lease ends. */
  readonly hasLease: boolean;
}
