import { type Clock, LivenessTimer, type NodeId, processHealth, type Random, type Timer } from '../../base/index.js';
import type { NodeLivenessView } from '../group/network.js';

export interface NodeLivenessParts {
  readonly clock: Clock;
  readonly random: Random;
  /** The interval between node heartbeats. */
  readonly intervalMs: number;
  /** A node without a node heartbeat for this long is silent. */
  readonly silentAfterMs: number;
  /** Sends a node heartbeat with `epoch` to all other nodes. */
  readonly broadcast: (epoch: number) => void;
  /**
   * The node went silent, started a new epoch, or is live again. During this call, `lastHeartbeatMs` still returns the time of
   * the previous node heartbeat.
   */
  readonly onChange: (node: NodeId) => void;
}

/**
 * Exchanges node heartbeats with the other nodes, once for all groups. The groups rely on them while they are quiesced;
 * see `raft/core/leadership/quiescence.ts`. Compare the store liveness of CockroachDB, and the hibernated regions of TiKV.
 */
export class NodeLiveness implements NodeLivenessView {
  epoch: number;
  private readonly parts: NodeLivenessParts;
  private readonly nodes = new Map<NodeId, NodeHeartbeat>();
  private readonly silenceTimer: LivenessTimer;
  private broadcastTimer: Timer | undefined;

  constructor(parts: NodeLivenessParts) {
    this.parts = parts;
    this.epoch = 1 + parts.random.int(EPOCH_START_MAX); // differs at every start
    this.silenceTimer = new LivenessTimer(parts.clock, (nowMs) => this.findSilent(nowMs));
  }

  /** Starts sending node heartbeats. Idempotent. */
  start(): void {
    if (this.broadcastTimer === undefined) this.broadcastAfter(0);
  }

  stop(): void {
    this.silenceTimer.stop();
    this.broadcastTimer?.cancel();
    this.broadcastTimer = undefined;
  }

  beginEpoch(): void {
    this.epoch += 1;
  }

  /** A node heartbeat arrived from another node. */
  onAlive(node: NodeId, epoch: number): void {
    const last = this.nodes.get(node);
    const isChange = last === undefined || last.isSilent || last.epoch !== epoch;
    if (isChange) this.parts.onChange(node);
    const atMs = this.parts.clock.nowMs();
    this.nodes.set(node, { epoch, atMs, isSilent: false });
    if (isChange) this.silenceTimer.fireBy(atMs + this.parts.silentAfterMs, atMs);
  }

  isAlive(node: NodeId, epoch?: number): boolean {
    const last = this.nodes.get(node);
    return last !== undefined && !last.isSilent && (epoch === undefined || last.epoch === epoch);
  }

  lastHeartbeatMs(node: NodeId): number {
    return this.nodes.get(node)?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  private broadcastAfter(delayMs: number): void {
    this.broadcastTimer = processHealth(this.parts.clock).setTimer(delayMs, () => {
      this.broadcastAfter(this.parts.intervalMs);
      this.parts.broadcast(this.epoch);
    });
  }

  private findSilent(nowMs: number): void {
    for (const [node, last] of this.nodes) {
      if (last.isSilent) continue;
      const silentMs = last.atMs + this.parts.silentAfterMs;
      last.isSilent = nowMs >= silentMs;
      if (last.isSilent) this.parts.onChange(node);
      else this.silenceTimer.fireBy(silentMs, nowMs);
    }
  }
}

interface NodeHeartbeat {
  readonly epoch: number;
  /** When the last node heartbeat arrived. */
  readonly atMs: number;
  isSilent: boolean;
}

/** Epochs begin below this number. `Random.int` allows no larger one. */
const EPOCH_START_MAX = 2 ** 47;
