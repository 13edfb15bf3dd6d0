import type { LoadOptions, LoadResult } from '../../harness/load.js';
import type { BenchKey } from './keys.js';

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

/** The client in a client process. */
export interface RaftClient {
  write(key: BenchKey, value: Uint8Array): Promise<unknown>;
  /** Rejects when the key does not exist. */
  read(key: BenchKey, kind: ReadKind): Promise<unknown>;
  /**
   * Writes while members are being killed. A client that does not find the leader itself derives the member from
   * `attempt`.
   */
  attemptWrite(key: BenchKey, value: Uint8Array, attempt: number): Promise<unknown>;
  /** Reconnects to restarted members, and finds the leader. */
  refresh(): Promise<void>;
}

/** Describes a measurement for a client process. */
export interface RaftJob extends Omit<LoadOptions, 'onMeasuring'> {
  readonly operation: 'write' | ReadKind;
}

export interface RaftSystem {
  /** Says why the system cannot run on this machine, and what to do; `undefined` when it can. `report` hears of its version. */
  missing(report?: (text: string) => void): string | undefined;
  /** @param dir an empty directory on the disk under test */
  start(dir: string): Promise<RaftCluster>;
}
