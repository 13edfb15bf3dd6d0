import type { Child, Launcher } from '../../harness/child.js';
import type { TlsMaterial } from '../types.js';

/** A replicated store of the suites `snapshot` and `links`. */
export interface Store {
  /** Systems with the same format share their prepared data directories. */
  readonly format: string;
  /** Does as much as is possible without contacting other members. */
  create(place: MemberPlace): Promise<Member>;
}

export interface MemberPlace {
  /** An index of `HOSTS`. */
  readonly index: number;
  readonly dataDir: string;
  readonly launcher: Launcher;
  readonly tls: TlsMaterial;
  /** The paths of the same certificates. */
  readonly files: TlsMaterial;
  /** Whether the member only prepares a data directory. Otherwise it has default options. */
  readonly isPreparing: boolean;
}

export interface Member {
  /** Resolves when the member belongs to a cluster with a leader. */
  start(): Promise<void>;
  state(): Promise<MemberState>;
  /** On the leader: makes the member with this name the leader. */
  handOver(name: string): Promise<void>;
  /** On the leader: writes `count` values of `valueBytes` random bytes. */
  fill(job: { readonly count: number; readonly valueBytes: number }): Promise<void>;
  /** Takes a snapshot, so that after a restart the log no longer has what `fill` wrote. */
  compact(): Promise<void>;
  /**
   * On the leader: makes sequential calls, at most one per interval. etcd confirms one batch of reads at a time, so
   * overlapping reads would take up to two heartbeats.
   */
  beginProbes(job: ProbeJob): Promise<void>;
  /** Waits for the call in flight, and returns all calls. */
  endProbes(): Promise<Probe[]>;
  /** Starts a client of this member on its side of the link. It answers `repeat` with the `Outcome`s of a `RepeatJob`. */
  startClient(tls: TlsMaterial): Promise<Child>;
  /** Kills the member, and resolves when it has exited. */
  kill(): Promise<void>;
}

export interface MemberState {
  readonly isLeader: boolean;
  readonly term: number;
  /** The size of the snapshot that this member has sent and the receiver has stored; 0 until then. */
  readonly sentSnapshotBytes: number;
}

export interface ProbeJob {
  /** A read is linearizable. */
  readonly operation: 'read' | 'write';
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

export interface Probe {
  /** Unix time, which all processes share. */
  readonly startMs: number;
  /** The timeout, if the call failed. */
  readonly latencyMs: number;
}

export interface RepeatJob {
  /** `renew` renews one lease. Small writes and renewals overlap; a large write waits for the previous one, and then for the interval. */
  readonly operation: 'write' | 'renew' | 'writeLarge';
  readonly valueBytes: number;
  readonly intervalMs: number;
  /** How long calls are started. */
  readonly durationMs: number;
  readonly timeoutMs: number;
}

export interface Outcome {
  /** Until the call has succeeded or failed. */
  readonly latencyMs: number;
  readonly hasFailed: boolean;
}
