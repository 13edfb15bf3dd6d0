import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { Prng } from '../../../src/base/index.js';
import type { ProxyPath } from '../../../src/testing/index.js';
import type { ChaosCluster } from './chaos-cluster.js';
import { losePower } from './disk/lose-power.js';
import type { Health, Touches } from './health.js';
import { CLIENTS } from './network.js';
import type { ChaosNode } from './node.js';
import type { FaultTarget } from './schedule.js';

/**
 * The kinds of faults. A process is killed, terminated, paused or starved of CPU. One director loses power, or all do
 * together, and only synced bytes remain. Links are cut, drop datagrams or delay them. A director's disk is full.
 * For 3 to 20 s, the clients are cut off from all workers (`outage`), or can reach them only over TCP (`udp`).
 */
export const FAULT_KINDS = [
  'kill',
  'terminate',
  'power',
  'blackout',
  'pause',
  'starve',
  'cut',
  'loss',
  'delay',
  'full',
  'outage',
  'udp',
] as const;

export type FaultKind = (typeof FAULT_KINDS)[number];

/** Injects faults into a cluster, and ends them. */
export class Faults implements FaultTarget<FaultKind> {
  readonly counts = new Map<FaultKind, number>();
  private readonly cluster: ChaosCluster;
  private readonly health: Health;
  /** Nodes whose process or disk has a fault. They do not get another one. */
  private readonly busy = new Set<ChaosNode>();
  private readonly running = new Set<Promise<void>>();
  private outageEndMs = 0;
  private ending = new AbortController();

  constructor(cluster: ChaosCluster, health: Health) {
    this.cluster = cluster;
    this.health = health;
  }

  get total(): number {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }

  nowMs(): number {
    return performance.now();
  }

  sleep(ms: number): Promise<void> {
    return sleep(ms);
  }

  /** Ends all faults. Resolves when the processes run again, which they may never do. */
  async heal(): Promise<void> {
    this.ending.abort();
    this.ending = new AbortController();
    this.outageEndMs = 0;
    await Promise.all(this.running);
  }

  begin(kind: FaultKind, random: Prng, lastsMsMin: number): boolean {
    const fault = this.faultOf(kind, random);
    const { nodes = [], touches, begin, end } = fault;
    if (nodes.some((node) => this.busy.has(node) || !node.isReady)) return false;
    // Overlapping outages would last for the whole storm.
    if (fault.lastsMs !== undefined && performance.now() < this.outageEndMs) return false;
    if (fault.lastsMs !== undefined) this.outageEndMs = performance.now() + fault.lastsMs;
    this.counts.set(kind, (this.counts.get(kind) ?? 0) + 1);
    const lastsMs = Math.max(lastsMsMin, fault.lastsMs ?? 300 + random.float() ** 2 * 12_000);
    const { signal } = this.ending;
    setMaxListeners(0, signal);
    const run = async (): Promise<void> => {
      for (const node of nodes) this.busy.add(node);
      const isOver = this.health.begin(touches ?? ((names) => nodes.some(({ id }) => names.includes(id))));
      await begin();
      await sleep(lastsMs, signal);
      await end();
      isOver();
      for (const node of nodes) this.busy.delete(node);
    };
    const running = run().finally(() => this.running.delete(running));
    this.running.add(running);
    return true;
  }

  private faultOf(kind: FaultKind, random: Prng): Fault {
    const { nodes, directors } = this.cluster;
    const any = pick(nodes, random);
    const director = pick(directors, random);
    const restart = async (...some: readonly ChaosNode[]): Promise<void> => {
      for (const node of some) node.start();
      await Promise.all(some.map((node) => node.ready()));
    };
    switch (kind) {
      case 'kill':
        return { nodes: [any], begin: () => any.kill(), end: () => restart(any) };
      case 'terminate':
        return { nodes: [any], begin: () => any.terminate(), end: () => restart(any) };
      case 'power':
        return { nodes: [director], begin: () => cutPower([director], random), end: () => restart(director) };
      case 'blackout':
        return { nodes: directors, begin: () => cutPower(directors, random), end: () => restart(...directors) };
      case 'pause':
        return { nodes: [any], begin: () => any.pause(), end: () => any.resume() };
      case 'starve':
        return { nodes: [any], begin: () => any.starve(200 + random.float() * 4_000), end: () => any.resume() };
      case 'full': {
        const freeBytes = random.int(100_000);
        return {
          nodes: [director],
          begin: () => director.setFreeSpace(freeBytes),
          end: () => director.setFreeSpace(undefined),
        };
      }
      case 'cut':
        return this.linkFault({ lossRate: 1 }, this.drawLinks(random));
      case 'outage':
      case 'udp': {
        const fault = this.linkFault({ lossRate: 1 }, this.drawOutage(random), kind === 'udp');
        return { ...fault, lastsMs: 3_000 + random.float() * 17_000 };
      }
      case 'loss':
        return this.linkFault({ lossRate: 0.02 + random.float() * 0.4 }, this.drawLinks(random));
      case 'delay': {
        const delayMs = random.float() * 200;
        return this.linkFault({ delayMs, jitterMs: delayMs * random.float() }, this.drawLinks(random));
      }
    }
  }

  private linkFault(path: Partial<ProxyPath>, affects: Affects, isUdpOnly = false): Fault {
    const { faults } = this.cluster.network;
    const fault = { path, affects, isUdpOnly };
    return {
      touches: (names) => names.some((from) => names.some((to) => from !== to && affects(from, to))),
      begin: () => void faults.add(fault),
      end: () => void faults.delete(fault),
    };
  }

  /** Between the clients and the workers, around the clients, or around the workers. */
  private drawOutage(random: Prng): Affects {
    const isWorker = (name: string): boolean => this.cluster.workers.some(({ id }) => id === name);
    const isAroundClients: Affects = (from, to) => (from === CLIENTS) !== (to === CLIENTS);
    const isAroundWorkers: Affects = (from, to) => isWorker(from) !== isWorker(to);
    const isBetween: Affects = (from, to) => isAroundClients(from, to) && isAroundWorkers(from, to);
    return pick([isBetween, isAroundClients, isAroundWorkers], random);
  }

  /** Between two halves, in one direction between them, between them except for one node, or around one node. */
  private drawLinks(random: Prng): Affects {
    const names = [...this.cluster.nodes.map(({ id }) => id), CLIENTS];
    const half = new Set(names.filter(() => random.chance(0.5)));
    const isApart = (from: string, to: string): boolean => half.has(from) !== half.has(to);
    const pivot = pick(random.chance(0.7) ? this.cluster.directors : this.cluster.nodes, random).id;
    const kinds: Affects[] = [
      isApart,
      (from, to) => isApart(from, to) && half.has(from),
      (from, to) => isApart(from, to) && from !== pivot && to !== pivot,
      (from, to) => (from === pivot) !== (to === pivot),
    ];
    return pick(kinds, random);
  }
}

interface Fault {
  /** The nodes whose process or disk it affects. */
  readonly nodes?: readonly ChaosNode[];
  /** Default: it affects `nodes`. */
  readonly touches?: Touches;
  /** Default: up to 12 s, mostly short. */
  readonly lastsMs?: number;
  begin(): Promise<void> | void;
  end(): Promise<void> | void;
}

type Affects = (from: string, to: string) => boolean;

async function cutPower(directors: readonly ChaosNode[], random: Prng): Promise<void> {
  await Promise.all(directors.map((director) => director.kill()));
  // If a lying disk kept random pages, it might lose nothing, or leave a damaged log that the director rejects.
  for (const { dataDir, hasLyingDisk } of directors) losePower(dataDir, hasLyingDisk ? undefined : random);
}

export function pick<T>(items: readonly T[], random: Prng): T {
  return items[random.int(items.length)] as T;
}

/** Ends early when the signal is aborted. */
async function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  await delay(Math.max(0, ms), undefined, { signal }).catch(() => undefined);
}
