import { type NodeId, nodeId } from '../../../src/base/index.js';
import type { MemberId } from '../../../src/raft/index.js';
import { NodeLiveness } from '../../../src/raft/network/node-liveness.js';
import { MemberClock } from './member-clock.js';
import type { EngineParts } from './sim-engine.js';

/**
 * Liveness signals between member processes, using the production code. A machine may run a member that was removed and
 * another that was added later, so members are identified by id here.
 */
export class SimLiveness {
  private readonly parts: EngineParts;
  private readonly nodes: NodeLiveness;

  /** @param onChange called with a member whose process went silent, restarted or became reachable again */
  constructor(parts: EngineParts, onChange: (member: MemberId) => void) {
    const { host, id, random, isAlive } = parts;
    this.parts = parts;
    this.nodes = new NodeLiveness({
      clock: new MemberClock(parts),
      random: random.fork('liveness'),
      intervalMs: host.options.heartbeatIntervalMs,
      silentAfterMs: host.options.electionTimeoutMs,
      broadcast: (epoch) => {
        if (isAlive()) host.sendNodeHeartbeat(id, epoch);
      },
      onChange: (node) => {
        if (isAlive() && host.faults.sleepsOn !== true) onChange(Number(node) as MemberId);
      },
    });
    if (host.options.quietAfterMs < Number.POSITIVE_INFINITY) this.nodes.start();
  }

  get epoch(): number {
    return this.nodes.epoch;
  }

  beginEpoch(): void {
    this.nodes.beginEpoch();
  }

  onAlive(from: MemberId, epoch: number): void {
    this.nodes.onAlive(keyOf(from), epoch);
  }

  isAlive(member: MemberId, epoch?: number): boolean {
    return this.nodes.isAlive(keyOf(member), epoch);
  }

  heardMs(member: MemberId): number {
    return this.nodes.lastHeartbeatMs(keyOf(member));
  }

  /** The members whose processes run or ran on a machine. */
  on(node: NodeId): MemberId[] {
    return this.parts.host.membersOn(node);
  }
}

function keyOf(member: MemberId): NodeId {
  return nodeId(String(member));
}
