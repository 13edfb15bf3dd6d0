import type { NodeId } from '../../../src/base/index.js';
import { SimulatedGossip } from './simulated-gossip.js';

export interface DeploySetup {
  readonly workers: number;
  /** How many of the workers are replaced, each by one with a new id. */
  readonly replaced: number;
  readonly replacedPerS: number;
  readonly seed: string | number;
}

export interface DeployOutcome {
  /** Nodes that count too many or too few live members `AFTERMATH_MS` after the last departure. */
  readonly miscounting: number;
  /** Running workers that some node suspected. */
  readonly falselySuspected: number;
  /** Workers that announced their departure, but that some node declared dead. */
  readonly leftButFailed: number;
  /** The totals from the start until `AFTERMATH_MS` after the last departure. */
  readonly traffic: SimulatedGossip['traffic'];
}

/** Replaces workers at a constant rate. The new ones join at three directors, and the old ones leave gracefully. */
export function rollingDeploy({ workers, replaced, replacedPerS, seed }: DeploySetup): DeployOutcome {
  const nodes = DIRECTORS + workers;
  const sim = new SimulatedGossip({ nodes, seed, idPrefix: POD_PREFIX, encoded: false, keepEvents: false });
  const directors = sim.nodes.slice(0, DIRECTORS);
  const left = new Set<NodeId>();
  const falselySuspected = new Set<NodeId>();
  const leftButFailed = new Set<NodeId>();
  sim.onEvent = (_, event) => {
    if (event.type === 'suspected' && !left.has(event.member.id)) falselySuspected.add(event.member.id);
    if (event.type === 'failed' && left.has(event.member.id)) leftButFailed.add(event.member.id);
  };
  for (const old of sim.nodes.slice(DIRECTORS, DIRECTORS + replaced)) {
    sim.join(sim.addNode(), ...directors);
    left.add(old.id);
    sim.do(old, (core, nowMs) => core.leave(nowMs));
    sim.at(LEAVE_MS, () => sim.kill(old));
    sim.run(1_000 / replacedPerS);
  }
  sim.run(AFTERMATH_MS);
  const miscounting = sim.up.filter(({ core }) => core.liveCount !== nodes).length;
  return {
    miscounting,
    falselySuspected: falselySuspected.size,
    leftButFailed: leftButFailed.size,
    traffic: sim.traffic,
  };
}

const DIRECTORS = 3;
/** Ids are as long as the names of Kubernetes pods, because their size limits the updates per datagram. */
const POD_PREFIX = 'thumbs-7c9d8f6b54-x';
/** How long a worker announces its departure. */
const LEAVE_MS = 1_500;
const AFTERMATH_MS = 90_000;
