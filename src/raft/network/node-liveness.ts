import {
  type Clock,
  DeadlineTimer,
  LIVENESS_TIMER,
  type NodeId,
  type Random,
  READ_GRACE_MS,
  STALL_MS,
} from '../../base/index.js';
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
  private readonly timer: DeadlineTimer;
  private broadcastMs = Number.POSITIVE_INFINITY;
  /** When the timer should have fired. */
  private dueMs = Number.POSITIVE_INFINITY;

  constructor(parts: NodeLivenessParts) {
    this.parts = parts;
    this.epoch = 1 + parts.random.int(EPOCH_START_MAX); // differs at every start
    this.timer = new DeadlineTimer(parts.clock, this.onDue, LIVENESS_TIMER);
  }

  /** Starts sending node heartbeats. Idempotent. */
  start(): void {
    if (this.broadcastMs < Number.POSITIVE_INFINITY) return;
    this.broadcastMs = this.parts.clock.nowMs();
    this.arm();
  }

  stop(): void {
    this.timer.stop();
    this.broadcastMs = Number.POSITIVE_INFINITY;
  }

  beginEpoch(): void {
    this.epoch += 1;
  }

  /** A node heartbeat arrived from another node. */
  onAlive(node: NodeId, epoch: number): void {
    const last = this.nodes.get(node);
    const isChange = last === undefined || last.isSilent || last.epoch !== epoch;
    if (isChange) this.parts.onChange(node);
    this.nodes.set(node, { epoch, atMs: this.parts.clock.nowMs(), isSilent: false });
    if (isChange) this.arm();
  }

  isAlive(node: NodeId, epoch?: number): boolean {
    const last = this.nodes.get(node);
    return last !== undefined && !last.isSilent && (epoch === undefined || last.epoch === epoch);
  }

  lastHeartbeatMs(node: NodeId): number {
    return this.nodes.get(node)?.atMs ?? Number.NEGATIVE_INFINITY;
  }

  private readonly onDue = (nowMs: number): void => {
    const isLate = nowMs - this.dueMs > STALL_MS;
    if (nowMs >= this.broadcastMs) {
      this.broadcastMs = nowMs + this.parts.intervalMs;
      this.parts.broadcast(this.epoch);
    }
    if (isLate) {
      // This process was paused. Node heartbeats that arrived in the meantime are still unread.
      this.dueMs = nowMs + READ_GRACE_MS;
      this.timer.fireBy(this.dueMs, nowMs);
      return;
    }
    for (const [node, last] of this.nodes) {
      if (last.isSilent || nowMs < last.atMs + this.parts.silentAfterMs) continue;
      last.isSilent = true;
      this.parts.onChange(node);
    }
    this.arm();
  };

  private arm(): void {
    let dueMs = this.broadcastMs;
    for (const { atMs, isSilent } of this.nodes.values()) {
      if (!isSilent) dueMs = Math.min(dueMs, atMs + this.parts.silentAfterMs);
    }
    this.dueMs = dueMs;
    this.timer.fireBy(dueMs);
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
