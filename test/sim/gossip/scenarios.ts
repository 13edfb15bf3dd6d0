/** Scenarios that return their results, so that tests can check both the protocol and its mutants with them. */
import { type NodeId, Prng } from '../../../src/base/index.js';
import { suspicionMinMs } from '../../../src/gossip/core/detection/suspicions.js';
import { pushPullScale } from '../../../src/gossip/core/dissemination.js';
import type { GossipOptions } from '../../../src/gossip/core/options.js';
import { SimulatedGossip, type SimulatedGossipOptions, type SimulatedNode, subjectOf } from './simulated-gossip.js';

export interface IdleFindings {
  /** Healthy members that some node declared dead. */
  readonly failed: number;
  readonly suspected: number;
  /** The longest time that any node suspected a healthy one. */
  readonly longestSuspicionMs: number;
  /** Fraction of those that lasted longer than the shortest suspicion. */
  readonly longSuspicionShare: number;
  /** Every node considers every other alive, now or within the shortest suspicion. */
  readonly isAgreed: boolean;
  /** The fraction of probes that ended in a suspicion. */
  readonly failedProbeShare: number;
  readonly bytesPerNodeS: number;
  readonly laneBytesPerNodeS: number;
  readonly sim: SimulatedGossip;
}

/** Packet loss is the only fault. */
export function runIdle(setup: SimulatedGossipOptions, durationMs: number): IdleFindings {
  const sim = new SimulatedGossip(setup);
  const since = new Map<string, number>();
  const durations: number[] = [];
  sim.onEvent = (by, event) => {
    const key = `${by.id}>${subjectOf(event)}`;
    if (event.type === 'suspected') since.set(key, sim.nowMs);
    const startedMs = since.get(key);
    if (event.type === 'suspected' || startedMs === undefined) return;
    durations.push(sim.nowMs - startedMs);
    since.delete(key);
  };
  sim.run(durationMs);
  for (const startedMs of since.values()) durations.push(sim.nowMs - startedMs);
  const minMs = suspicionMinMs(sim.options, setup.nodes);
  const nodeSeconds = (setup.nodes * durationMs) / 1_000;
  const probes = sumOf(sim, 'probes');
  const laneBytesPerNodeS = sim.traffic.laneBytes / nodeSeconds;
  const bytesPerNodeS = sim.traffic.bytes / nodeSeconds;
  return {
    failed: sim.countOf('failed'),
    suspected: sim.countOf('suspected'),
    longestSuspicionMs: durations.reduce((longest, ms) => Math.max(longest, ms), 0),
    longSuspicionShare: durations.filter((ms) => ms > minMs).length / Math.max(1, durations.length),
    isAgreed: sim.runUntil(() => sim.isAgreed, minMs),
    failedProbeShare: sumOf(sim, 'probesFailed') / probes,
    bytesPerNodeS,
    laneBytesPerNodeS,
    sim,
  };
}

export interface CrashFindings {
  readonly suspectedFirstMs: number;
  readonly failedFirstMs: number;
  /** `Infinity` when not everyone knew within the bound. */
  readonly failedAllMs: number;
  readonly boundMs: number;
}

/** Crashes one node, and measures how long the others take to detect it. */
export function crash(setup: SimulatedGossipOptions, afterMs = 5_000): CrashFindings {
  const sim = new SimulatedGossip(setup);
  sim.run(afterMs);
  const victim = sim.node(0);
  const startMs = sim.nowMs;
  let suspectedFirstMs = Number.POSITIVE_INFINITY;
  let failedFirstMs = Number.POSITIVE_INFINITY;
  const knowing = new Set<NodeId>();
  sim.onEvent = (by, event) => {
    if (subjectOf(event) !== victim.id) return;
    if (event.type === 'suspected') suspectedFirstMs = Math.min(suspectedFirstMs, sim.nowMs - startMs);
    if (event.type !== 'failed') return;
    failedFirstMs = Math.min(failedFirstMs, sim.nowMs - startMs);
    knowing.add(by.id);
  };
  sim.kill(victim);
  const boundMs = crashBoundMs(sim.options, setup.nodes, setup.lossRate ?? 0);
  const isKnown = sim.runUntil(() => knowing.size === setup.nodes - 1, boundMs, 20);
  const failedAllMs = isKnown ? sim.nowMs - startMs : Number.POSITIVE_INFINITY;
  return { suspectedFirstMs, failedFirstMs, failedAllMs, boundMs };
}

/**
 * The time by which all nodes know of a crash, derived from the parameters:
 * - another node probes it within 12 intervals, except with probability e^-12 (it is probed once per interval on
 *   average), and never later than the 2N - 1 of its round (SWIM, section 4.3); the probe takes one more interval;
 * - the suspicion lasts for its maximum when no confirmation arrives;
 * - the update reaches all nodes within 2 * log2(N) rounds, stretched by loss.
 *
 * A node whose own probes are lost lowers its local health and slows down, once per 10 % of loss.
 */
export function crashBoundMs(options: GossipOptions, nodes: number, lossRate: number): number {
  const intervals = Math.min(2 * nodes - 1, 12) + 1;
  const slowness = Math.min(options.awarenessMax, 1 + Math.ceil(lossRate * 10));
  const expected = nodes - 2 < options.suspicionMult - 2 ? 1 : options.suspicionMaxTimeoutMult;
  const suspicionMs = suspicionMinMs(options, nodes) * expected;
  return intervals * options.probeIntervalMs * slowness + suspicionMs + spreadMs(options, nodes, lossRate);
}

/**
 * The time by which all nodes know an update: 2 * log2(N) rounds (SWIM, section 5), stretched by loss, plus one to
 * start.
 */
export function spreadMs(options: GossipOptions, nodes: number, lossRate: number): number {
  return (1 + (2 * Math.ceil(Math.log2(nodes))) / (1 - lossRate) ** 2) * options.gossipIntervalMs;
}

export interface JoinFindings {
  readonly knownByAllMs: number;
  readonly boundMs: number;
}

/**
 * Joins a node through one seed, and measures how long until all others know it. Push-pull is off, so that only gossip
 * counts.
 */
export function joinOne(setup: SimulatedGossipOptions): JoinFindings {
  const options = { ...setup.options, pushPullIntervalMs: Number.POSITIVE_INFINITY };
  const sim = new SimulatedGossip({ ...setup, options });
  sim.run(3_000);
  const startMs = sim.nowMs;
  const newcomer = sim.addNode();
  const knowing = new Set<NodeId>();
  sim.onEvent = (by, event) => {
    if (event.type === 'joined' && event.member.id === newcomer.id) knowing.add(by.id);
  };
  sim.join(newcomer, sim.node(0));
  const boundMs = spreadMs(sim.options, setup.nodes, setup.lossRate ?? 0) + 100;
  const isKnown = sim.runUntil(() => knowing.size === setup.nodes, boundMs, 20);
  return { knownByAllMs: isKnown ? sim.nowMs - startMs : Number.POSITIVE_INFINITY, boundMs };
}

/** Cuts the direct link between two nodes, and counts the resulting suspicions. */
export function cutPair(setup: SimulatedGossipOptions, isOneWay: boolean, durationMs: number): number {
  const sim = new SimulatedGossip(setup);
  const [a, b] = [sim.node(0), sim.node(1)];
  sim.isCut = (from, to) => (from === a && to === b) || (!isOneWay && from === b && to === a);
  sim.run(durationMs);
  return sim.countOf('suspected');
}

/** Splits the nodes into two halves for a while, then returns how long they take to converge. */
export function partition(
  sim: SimulatedGossip,
  splitMs: number,
  inSecond: (node: SimulatedNode) => boolean,
): { readonly healedMs: number; readonly boundMs: number } {
  for (const node of sim.nodes) node.group = inSecond(node) ? 1 : 0;
  sim.run(splitMs);
  for (const node of sim.nodes) node.group = 0;
  const startMs = sim.nowMs;
  const nodes = sim.nodes.length;
  const { reconnectIntervalMs, pushPullIntervalMs } = sim.options;
  // Attempts to reach lost members are random: eight intervals without one have a chance of e^-8 per half.
  const rounds = 8 * reconnectIntervalMs + 2 * pushPullIntervalMs * pushPullScale(nodes);
  const boundMs = rounds + 10 * spreadMs(sim.options, nodes, sim.lossRate);
  const isHealed = sim.runUntil(() => sim.isAgreed, boundMs, 250);
  return { healedMs: isHealed ? sim.nowMs - startMs : Number.POSITIVE_INFINITY, boundMs };
}

export function sumOf(sim: SimulatedGossip, counter: keyof SimulatedNode['core']['counters']): number {
  let sum = 0;
  for (const node of sim.nodes) sum += node.core.counters[counter];
  return sum;
}

/** Cluster sizes of a test: small ones always, larger ones named by `FLOTILLA_SIM_NODES=1000,10000`. */
export function sizes(...always: number[]): number[] {
  const more = (process.env.FLOTILLA_SIM_NODES ?? '').split(',').filter((text) => text !== '');
  return [...always, ...more.map(Number)];
}

/** The seed of a simulation; printed in test names, replaced by `FLOTILLA_SIM_SEED`. */
export const SEED = process.env.FLOTILLA_SIM_SEED ?? 'gossip';

export interface StarvedFindings {
  /** How often a node suspected a member that was never starved. */
  readonly healthySuspected: number;
  readonly healthyFailed: number;
  /** The same, counting each member once per incarnation, however many nodes suspected it. */
  readonly falselySuspected: number;
  readonly falselyFailed: number;
}

/** 10 % of the nodes get the CPU only for an occasional millisecond, so acks wait while their deadlines pass. */
export function starve(setup: SimulatedGossipOptions, durationMs: number): StarvedFindings {
  const sim = new SimulatedGossip(setup);
  const random = new Prng(`starve/${setup.seed}`);
  const starved = sim.nodes.slice(0, Math.ceil(setup.nodes / 10));
  for (const node of starved) {
    const sleep = () => {
      sim.pause(node);
      sim.at(500 + random.float() * 3_000, wake);
    };
    const wake = () => {
      sim.resume(node);
      sim.at(0.3 + random.float() * 1.5, sleep);
    };
    sim.at(random.float() * 5_000, sleep);
  }
  sim.run(durationMs);
  const starvedIds = new Set(starved.map((node) => node.id));
  const aboutHealthy = (type: 'suspected' | 'failed') =>
    sim.events.flatMap(({ event }) =>
      event.type === type && !starvedIds.has(event.member.id) ? [`${event.member.id} ${event.member.incarnation}`] : [],
    );
  const [suspected, failed] = [aboutHealthy('suspected'), aboutHealthy('failed')];
  return {
    healthySuspected: suspected.length,
    healthyFailed: failed.length,
    falselySuspected: new Set(suspected).size,
    falselyFailed: new Set(failed).size,
  };
}
