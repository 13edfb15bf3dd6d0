import { LIMITS } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { ReceivingStream } from '../messages/flow/receive-windows.js';
import type { ServerLimits } from './options.js';

/**
 * The pool from which a call takes its slot.
 * - `users`: calls to application services and the metadata, which the options limit.
 * - `streams`: server streams of application services, and shared streams of key-value watches. Thousands may stay
 *   open and idle, and must not block calls.
 * - `cluster`: internal calls between nodes, such as registration renewals.
 * - `following`: calls with which clients watch workers and rules, and operators query the cluster's state.
 */
export type CallKind = 'users' | 'streams' | 'cluster' | 'following';

/**
 * Counts in-flight calls and enforces the concurrency limits. Each certificate gets only a share of the slots. Internal
 * calls have dedicated slots, so that the limits on application calls, however low, lock out neither workers nor
 * clients.
 */
export class CallSlots {
  /** Calls with a running handler, including internal ones. */
  total = 0;
  private connections = 0;
  /**
   * Internal calls, but at most the base share of each certificate. The calls beyond it may outlive the connections that
   * allowed them, and must not take the slots of other certificates then.
   */
  private ofCluster = 0;
  private ofUsers = 0;
  private ofStreams = 0;
  private readonly byClass: Record<TrafficClass, number> = { control: 0, data: 0, bulk: 0 };
  private readonly usersByClass: Record<TrafficClass, number> = { control: 0, data: 0, bulk: 0 };
  private readonly byPeer = new Map<string, PeerCalls>();
  private readonly limits: ServerLimits;

  constructor(limits: ServerLimits) {
    this.limits = limits;
  }

  /** Calls of one class with a running handler. */
  of(trafficClass: TrafficClass): number {
    return this.byClass[trafficClass];
  }

  /** The counts of a certificate, which all of its connections share. Call {@link leave} when the connection ends. */
  join(fingerprint: string): PeerCalls {
    const peer = this.peerOf(fingerprint);
    peer.connections += 1;
    this.connections += 1;
    return peer;
  }

  /** The counts of a certificate that has an in-flight call, or is about to take a slot. */
  peerOf(fingerprint: string): PeerCalls {
    let peer = this.byPeer.get(fingerprint);
    if (peer === undefined) {
      peer = {
        fingerprint,
        connections: 0,
        users: 0,
        usersByClass: { control: 0, data: 0, bulk: 0 },
        streams: 0,
        cluster: 0,
        following: 0,
        withoutMessage: 0,
        compressedBytes: 0,
        inputs: new Set(),
      };
      this.byPeer.set(fingerprint, peer);
    }
    return peer;
  }

  leave(peer: PeerCalls): void {
    peer.connections -= 1;
    this.connections -= 1;
    // Handlers may still be running. Their calls also count against the certificate's next connection.
    if (isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }

  /** Returns the limit that blocks another call, or `undefined` if a slot is free. */
  reached(peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): string | undefined {
    const { concurrentCallsMax, callsPerPeerMax, classCallsMax } = this.limits;
    if (kind === 'streams') return this.reachedByStreams(peer);
    if (kind === 'cluster') return this.reachedByCluster(peer);
    if (kind === 'following') {
      const followingMax = LIMITS.followingCallsMax + INTERNAL_CALLS_PER_CONNECTION * (peer.connections - 1);
      if (peer.following < followingMax) return undefined;
      return `its limit of calls that watch the cluster (${followingMax} for this certificate, see followingCallsMax)`;
    }
    if (this.ofUsers >= concurrentCallsMax) {
      return `its limit of in-flight calls, rpc.concurrentCallsMax (${concurrentCallsMax})`;
    }
    if (peer.users >= callsPerPeerMax) return `its limit rpc.callsPerPeerMax (${callsPerPeerMax}) of in-flight calls`;
    const classMax = classCallsMax[trafficClass];
    if (classMax === undefined) return undefined;
    if (this.usersByClass[trafficClass] >= classMax) return `its limit of in-flight ${trafficClass} calls`;
    const share = this.shareOf(peer, trafficClass, classMax);
    if (peer.usersByClass[trafficClass] < share) return undefined;
    return `its limit (${share}) of in-flight ${trafficClass} calls for one certificate`;
  }

  private reachedByCluster(peer: PeerCalls): string | undefined {
    const nodeMax = LIMITS.clusterCallsMax + INTERNAL_CALLS_PER_CONNECTION * (this.connections - 1);
    if (this.ofCluster >= nodeMax) return `its limit of in-flight internal calls (${nodeMax}, see clusterCallsMax)`;
    const share = CLUSTER_CALLS_SHARE + INTERNAL_CALLS_PER_CONNECTION * (peer.connections - 1);
    if (peer.cluster < share) return undefined;
    return `its limit of in-flight internal calls (${share} for this certificate, see clusterCallsMax)`;
  }

  private reachedByStreams(peer: PeerCalls): string | undefined {
    const { serverStreamsMax = 0 } = this.limits;
    if (this.ofStreams >= serverStreamsMax) return `its limit rpc.serverStreamsMax (${serverStreamsMax})`;
    const share = Math.floor(serverStreamsMax / 2);
    return peer.streams < share ? undefined : `its limit (${share}, half of rpc.serverStreamsMax) for one certificate`;
  }

  /**
   * How many slots of a class a certificate may take now: half of what the others leave, but at least one. The 25 %
   * share that applies to all slots would be too small on a node with only 4 slots for large messages and one client.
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

  /** Counts a call that starts (1) or stops (-1) waiting for its first message. */
  countWaiting(by: 1 | -1, peer: PeerCalls): void {
    peer.withoutMessage += by;
    if (by === -1 && isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }

  /** Counts a slot that is taken (1) or released (-1). */
  count(by: 1 | -1, peer: PeerCalls, kind: CallKind, trafficClass: TrafficClass): void {
    peer[kind] += by;
    if (kind === 'users') {
      this.ofUsers += by;
      this.usersByClass[trafficClass] += by;
      peer.usersByClass[trafficClass] += by;
    } else if (kind === 'cluster') {
      this.ofCluster += Math.min(peer.cluster, CLUSTER_CALLS_SHARE) - Math.min(peer.cluster - by, CLUSTER_CALLS_SHARE);
    } else if (kind === 'streams') this.ofStreams += by;
    if (by === -1 && isUnused(peer)) this.byPeer.delete(peer.fingerprint);
  }
}

/** The resource usage of one certificate. */
export interface PeerCalls {
  readonly fingerprint: string;
  connections: number;
  /** In-flight calls to application services and the metadata. */
  users: number;
  /** The parts of `users` by traffic class. */
  readonly usersByClass: Record<TrafficClass, number>;
  /** Open server streams that do not count in `users`. @internal */
  streams: number;
  /** In-flight internal calls between nodes. */
  cluster: number;
  /** In-flight calls with which clients watch the cluster. */
  following: number;
  /** Calls that were opened and whose first message has not arrived. They have no slot yet. */
  withoutMessage: number;
  /** Bytes of large replies that are being compressed in the background. */
  compressedBytes: number;
  /** The input streams of its handlers, which share the certificate's memory. @internal */
  readonly inputs: Set<{ readonly window: ReceivingStream; readonly isEvictable: boolean }>;
}

/**
 * Every process needs a few internal calls, however many share its certificate. A worker watches the access rules,
 * renews its lease, polls for jobs and reports on them. The number of connections is limited, which bounds the total.
 */
const INTERNAL_CALLS_PER_CONNECTION = 4;
const CLUSTER_CALLS_SHARE = LIMITS.clusterCallsMax / 4;

function isUnused({ connections, users, streams, cluster, following, withoutMessage }: PeerCalls): boolean {
  return connections === 0 && users === 0 && streams === 0 && cluster === 0 && following === 0 && withoutMessage === 0;
}
