import type { Child } from '../../harness/child.js';
import type { LoadOptions, LoadResult } from '../../harness/load.js';

/**
 * The consistency of a read, in Flotilla's terms. For etcd, `eventual` is a serializable read, and there is no `lease`.
 */
export type ReadKind = 'linearizable' | 'lease' | 'eventual';

/** A replicated store under test, with three local members. */
export interface RaftCluster {
  /** The data that a client process needs to connect. It must be serializable. */
  readonly target: unknown;
  /** The unit in which the time without a leader is reported. */
  readonly electionTimeoutMs: number;
  /** Process ids of the members. */
  pids(): readonly number[];
  /** Waits until all members know the same leader, and resolves to its index in `pids`. */
  settled(): Promise<number>;
  /** Restarts a member that was killed. */
  restart(member: number): Promise<void>;
  /** Measures writes that the leader's process makes itself; missing when the system cannot do that. */
  readonly writeEmbedded?: (job: RaftJob, onMeasuring: () => void) => Promise<LoadResult>;
  stop(): Promise<void>;
}

/** Describes a measurement for a client process. */
export interface RaftJob extends Omit<LoadOptions, 'onMeasuring'> {
  /** With `watch`, which only etcd clients have, `concurrency` watches receive each write of one caller. */
  readonly operation: 'write' | 'watch' | ReadKind;
  /** Whether all callers use one client, or each has its own. Default: one client in each client process. */
  readonly clients?: 'one' | 'separate';
  /** Replaces the small values with one random value of this size for each client process. Not for JetStream. */
  readonly largeBytes?: number;
}

export interface RaftSystem {
  /** The kinds of reads that the system has. */
  readonly reads: readonly ReadKind[];
  /** @param dir an empty directory on the disk under test */
  start(dir: string): Promise<RaftCluster>;
  /** Starts a process that answers the requests of `load-process.ts` with the system's native client. */
  startClient(name: string, number: number): Child;
}
