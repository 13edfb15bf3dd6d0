import { LIMITS, RpcError } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { ServerLimits } from './options.js';

/**
 * The owner of the places that a call takes. `users` are calls of their services and of the metadata, which the options limit.
 * `cluster` are calls by which nodes work together, such as renewals of registrations. `following` are calls by which clients learn of
 * workers and rules, and operators of the state of the cluster.
 */
export type CallKind = 'users' | 'cluster' | 'following';

/**
 * Counts the calls in progress and says whether there is a place for another one. The holder of one certificate gets only
 * some of the places. What the cluster needs has places of its own, so that neither workers nor clients are kept out by the
 * limits of users' calls, however low these are.
 */
export class CallPlaces {
  /** Calls whose handlers run, those of the cluster included. */
  total = 0;
  private ofCluster = 0;
  private ofUsers = 0;
  private readonly byClass: Record<TrafficClass, number> = { control: 0, data: 0, bulk: 0 };
  private readonly usersByClass: Record<TrafficClass, number> = { control: 0, data: 0, bulk: 0 };
  private readonly byPeer = new Map<string, PeerCalls>();
  private readonly limits: ServerLimits;

  constructor(limits: ServerLimits) {
    this.limits = limits;
  }

  /** Calls of one class whose handlers run. */
  of(trafficClass: TrafficClass): number {
    return this.byClass[trafficClass];
  }

  /** The counts of a certificate, which all of its connections share. Call {@link leave} when the connection ends. */
  join(fingerprint: string): PeerCalls {
    let peer = this.byPeer.get(fingerprint);
    if (peer === undefined) {
      peer = {
        fingerprint,
        connections: 0,
        users: 0,
        usersByClass: { control: 0, data: 0, bulk: 0 },
        cluster: 0,
        following: 0,
        withoutMessage: 0,
        compressedBytes: 0,
      };
      this.byPeer.set(fingerprint, peer);
    }
    peer.connections += 1;
    return peer;
  }

  /** The counts of a certificate that has an in-flight call. */
  peerOf(fingerprint: string): PeerCalls {
    return this.byPeer.get(fingerprint) as PeerCalls;
  }

  leave(peer: PeerCalls): void {
    peer.connections -= 1;
    // Handlers may still run. Their calls go on counting for the next connection of the same certificate.
    if (isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }

  /** The limit that keeps another call from starting, or `undefined` when there is a place for it. */
  reached(peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): string | undefined {
    const { concurrentCallsMax, callsPerPeerMax, classCallsMax } = this.limits;
    if (kind === 'cluster') {
      const isFull = this.ofCluster >= LIMITS.clusterCallsMax || peer.cluster >= LIMITS.clusterCallsMax / 4;
      return isFull ? 'its limit of in-flight internal calls' : undefined;
    }
    if (kind === 'following') {
      // A client needs two of them for each connection. The number of connections is limited, and so the sum is.
      const isFull = peer.following >= LIMITS.followingCallsMax + FOLLOWING_PER_CONNECTION * (peer.connections - 1);
      return isFull ? 'its limit of calls that watch the cluster' : undefined;
    }
    if (this.ofUsers >= concurrentCallsMax) return 'its limit of in-flight calls';
    if (peer.users >= callsPerPeerMax) return `its limit rpc.callsPerPeerMax (${callsPerPeerMax}) of in-flight calls`;
    const classMax = classCallsMax[trafficClass];
    if (classMax === undefined) return undefined;
    if (this.usersByClass[trafficClass] >= classMax) return `its limit of in-flight ${trafficClass} calls`;
    const share = this.shareOf(peer, trafficClass, classMax);
    if (peer.usersByClass[trafficClass] < share) return undefined;
    return `its limit (${share}) of in-flight ${trafficClass} calls for one certificate`;
  }

  /**
   * How many of the places of a class a certificate may take now: half of what the others leave, but at least one. A quarter, as
   * of all places, would be too little where a node has only four places for long messages and one client.
   */
  private shareOf(peer: PeerCalls, trafficClass: TrafficClass, classMax: number): number {
    const { concurrentCallsMax, callsPerPeerMax } = this.limits;
    if (callsPerPeerMax >= concurrentCallsMax) return classMax;
    const ofOthers = this.usersByClass[trafficClass] - peer.usersByClass[trafficClass];
    return Math.max(1, Math.floor((classMax - ofOthers) / 2));
  }

  /** Counts a handler that starts (1) or ends (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void {
    this.total += by;
    this.byClass[trafficClass] += by;
  }

  /** Counts a call that waits for its first message (1), or does so no longer (-1). */
  countWaiting(by: 1 | -1, peer: PeerCalls): void {
    peer.withoutMessage += by;
    if (by === -1 && isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }

  /** Counts a place that is taken (1) or left (-1). */
  count(by: 1 | -1, peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): void {
    peer[kind] += by;
    if (kind === 'users') {
      this.ofUsers += by;
      this.usersByClass[trafficClass] += by;
      peer.usersByClass[trafficClass] += by;
    } else if (kind === 'cluster') this.ofCluster += by;
    if (by === -1 && isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }
}

/** What the holder of one certificate uses. */
export interface PeerCalls {
  readonly fingerprint: string;
  connections: number;
  /** Calls in progress of users' services and of the metadata. */
  users: number;
  /** The parts of `users` by traffic class. */
  readonly usersByClass: Record<TrafficClass, number>;
  /** Calls in progress by which the cluster works. */
  cluster: number;
  /** Calls in progress by which clients follow the cluster. */
  following: number;
  /** Calls that were opened and whose first message has not arrived. They have no place yet. */
  withoutMessage: number;
  /** Bytes of long replies that are being compressed in the background. */
  compressedBytes: number;
}

const FOLLOWING_PER_CONNECTION = 4;

function isUnused({ connections, users, cluster, following, withoutMessage }: PeerCalls): boolean {
  return connections === 0 && users === 0 && cluster === 0 && following === 0 && withoutMessage === 0;
}

/**
 * Creates the error of a call for which there is no place. Only the caller gets it, without its stack. So it has none, which
 * makes it three times as fast to refuse calls: a server that has to do so has no time to spare.
 */
export function overloaded(message: string, retryAfterMs: number, details?: unknown): RpcError {
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 0;
  try {
    return RpcError.of('OVERLOADED', message, { retryAfterMs, details });
  } finally {
    Error.stackTraceLimit = stackTraceLimit;
  }
}
