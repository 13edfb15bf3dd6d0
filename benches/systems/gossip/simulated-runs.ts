/**
 * The measurements of the gossip suite. They use a simulated clock, so that only the CPU times depend on the machine.
 */
import { type NodeId, Prng } from '../../../src/base/index.js';
import { gossipNodeOptions, parseOptions } from '../../../src/config/index.js';
import type { GossipOptions } from '../../../src/gossip/index.js';
import { starve } from '../../../test/sim/gossip/scenarios.js';
import { SimulatedGossip, subjectOf } from '../../../test/sim/gossip/simulated-gossip.js';

export interface RunSetup {
  readonly nodes: number;
  readonly seed: string;
  readonly options: Partial<GossipOptions>;
}

/** Creates a cluster whose nodes all know each other. */
export function clusterOf({ nodes, seed, options }: RunSetup): SimulatedGossip {
  const sim = new SimulatedGossip({ nodes, seed, options, encoded: false, keepEvents: false });
  sim.run(2_000);
  return sim;
}

export interface CrashTimes {
  readonly firstMs: number[];
  readonly allMs: number[];
}

/** Measures `count` crashes. Only a few happen in the same cluster, so that their updates do not delay each other. */
export function crashes(setup: RunSetup, count: number): CrashTimes {
  const found: CrashTimes = { firstMs: [], allMs: [] };
  const perRun = Math.max(1, Math.min(CRASHES_PER_RUN_MAX, count, Math.floor(setup.nodes / 50)));
  for (let done = 0; done < count; done += perRun) {
    const seed = `${setup.seed}/${done}`;
    crashesIn(clusterOf({ ...setup, seed }), perRun, seed, found);
  }
  return found;
}

/**
 * Crashes the first `count` nodes. Measures when each is first suspected, and when all others have declared it dead.
 */
export function crashesIn(sim: SimulatedGossip, count: number, seed: string, found: CrashTimes): void {
  const random = new Prng(seed);
  const staying = sim.nodes.length - count;
  const crashed = new Map<NodeId, { readonly atMs: number; isSuspected: boolean; known: number }>();
  sim.onEvent = (by, event) => {
    const id = subjectOf(event);
    const victim = id === undefined || by.index < count ? undefined : crashed.get(id);
    if (victim === undefined) return;
    if (event.type === 'suspected' && !victim.isSuspected) {
      victim.isSuspected = true;
      found.firstMs.push(sim.nowMs - victim.atMs);
    }
    if (event.type !== 'failed') return;
    victim.known += 1;
    if (victim.known === staying) found.allMs.push(sim.nowMs - victim.atMs);
  };
  for (const victim of sim.nodes.slice(0, count)) {
    sim.at(random.float() * Math.max(1_000, count * 250), () => {
      sim.kill(victim);
      crashed.set(victim.id, { atMs: sim.nowMs, isSuspected: false, known: 0 });
    });
  }
  const target = found.allMs.length + count;
  sim.runUntil(() => found.allMs.length >= target, 200_000);
}

/** Adds `count` nodes sequentially. Measures the time until all other nodes know each new one. */
export function joinsIn(sim: SimulatedGossip, count: number): number[] {
  const times: number[] = [];
  let newcomer: NodeId | undefined;
  let known = 0;
  sim.onEvent = (_, event) => {
    if (event.type === 'joined' && event.member.id === newcomer) known += 1;
  };
  for (let i = 0; i < count; i += 1) {
    const others = sim.nodes.length;
    const node = sim.addNode();
    const startMs = sim.nowMs;
    newcomer = node.id;
    known = 0;
    sim.join(node, sim.node(i));
    if (sim.runUntil(() => known === others, 60_000, 10)) times.push(sim.nowMs - startMs);
  }
  return times;
}

export interface FalseVerdicts {
  /** Healthy members that some node declared dead, counted once for each incarnation. */
  readonly failed: number;
  /** Healthy members that some node suspected, counted in the same way. */
  readonly suspected: number;
}

/** Counts the false verdicts in a cluster in which nothing happens but packet loss. */
export function lossyIn(sim: SimulatedGossip, lossRate: number, seconds: number): FalseVerdicts {
  const seen = { failed: new Set<string>(), suspected: new Set<string>() };
  sim.onEvent = (_, event) => {
    if (event.type === 'failed' || event.type === 'suspected') {
      seen[event.type].add(`${event.member.id} ${event.member.incarnation}`);
    }
  };
  sim.lossRate = lossRate;
  sim.run(seconds * 1_000);
  return { failed: seen.failed.size, suspected: seen.suspected.size };
}

/** Counts the false verdicts about healthy nodes while 10 % of the nodes are stalled most of the time. */
export function stalling({ nodes, seed, options }: RunSetup, seconds: number): FalseVerdicts {
  const { falselyFailed, falselySuspected } = starve({ nodes, seed, options, encoded: false }, seconds * 1_000);
  return { failed: falselyFailed, suspected: falselySuspected };
}

export interface Cost {
  readonly bytesPerNodeS: number;
  /** Includes the CPU time of the simulation. */
  readonly cpuUsPerNodeS: number;
}

/** Measures the cost of a cluster without changes. Every datagram is encoded, encrypted, decrypted and decoded. */
export function costIn(sim: SimulatedGossip, seconds: number): Cost {
  sim.isSealed = true;
  sim.run(1_000); // Each node sets up its encryption.
  const before = { ...sim.traffic };
  const cpu = process.cpuUsage();
  sim.run(seconds * 1_000);
  const { user, system } = process.cpuUsage(cpu);
  sim.isSealed = false;
  const bytes = sim.traffic.bytes + sim.traffic.laneBytes - before.bytes - before.laneBytes;
  const nodeSeconds = sim.nodes.length * seconds;
  return { bytesPerNodeS: bytes / nodeSeconds, cpuUsPerNodeS: (user + system) / nodeSeconds };
}

/** Options for the protocol of the SWIM paper, without the extensions of Lifeguard. */
export const WITHOUT_LIFEGUARD: Partial<GossipOptions> = {
  awarenessMax: 1,
  nacks: false,
  suspicionMaxTimeoutMult: 1,
  stallToleranceMs: Number.POSITIVE_INFINITY,
};

/** With more simultaneous crashes, updates about one would delay those about others. */
const CRASHES_PER_RUN_MAX = 40;

export const LAN: GossipOptions = gossipNodeOptions(parseOptions().gossip).options;
