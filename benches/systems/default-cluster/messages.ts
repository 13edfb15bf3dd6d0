/** What the benchmark and the processes of a cluster with default options exchange. */
import type { TlsMaterial } from '../types.js';

export interface DirectorRequest {
  readonly id: string;
  readonly tls: TlsMaterial;
  readonly listen: string;
  readonly peers: Readonly<Record<string, string>>;
  readonly dataDir: string;
}

export interface ClientRequest {
  readonly tls: TlsMaterial;
  readonly directors: readonly string[];
}

export interface WorkerRequest extends ClientRequest {
  readonly id: string;
  readonly tags: Readonly<Record<string, string>>;
  readonly methods: readonly string[];
}

export interface DirectorState {
  /** Why the director is not ready. */
  readonly problem: string | undefined;
  readonly isLeader: boolean;
  readonly term: number;
  readonly registeredWorkers: number;
}

/** The handshakes are those of the main socket, whose counters are cheap to read. */
export interface WorkerState extends Pick<NodeCounts, 'handshakes' | 'failedHandshakes' | 'lostLeases'> {
  readonly isRegistered: boolean;
  /** Failed attempts to register or to renew the lease. */
  readonly failedRenewals: number;
}

export interface ClientState {
  readonly knownWorkers: number;
  /** The workers that have a longer lease, because they were starved. */
  readonly extendedLeases: number;
  readonly calls: ProbeState;
  readonly writes: ProbeState;
}

export interface ProbeState {
  readonly failures: number;
  /** The latest request that has ended. Its time is that of `machineMs`. */
  readonly latest?: { readonly startedAtMs: number; readonly error?: string };
}

/** The totals of a node since its start, over all its sockets. */
export interface NodeCounts {
  /** Completed handshakes that this node has initiated. */
  readonly handshakes: number;
  /** Incoming and outgoing. */
  readonly failedHandshakes: number;
  readonly lostLeases: number;
}
