import type { SocketAddress } from '../../../src/base/index.js';
import type { MemoryNetwork } from '../../../src/transport/memory/index.js';
import { BULK_PORT, type Machine, PORT } from './machine.js';

/** A one-way partition from one machine to another. The machine may have moved since. */
interface Cut {
  readonly way: string;
  readonly fromHost: string;
  readonly toHost: string;
}

/** The partitions between machines. Several cuts may affect the same machines, and each ends independently. */
export class Cuts {
  private readonly network: MemoryNetwork;
  private readonly nowMs: () => number;
  private readonly cuts = new Set<Cut>();
  /** The number of cuts for each directed pair of machines. */
  private readonly counts = new Map<string, number>();
  /** When packets began to be lost between two machines. */
  private readonly cutMs = new Map<string, number>();
  /** When QUIC has retransmitted the lost data. With exponential backoff, that takes as long as the cut lasted. */
  private readonly resentMs = new Map<string, number>();
  /** When the last cut between two machines ended. */
  private readonly healedMs = new Map<string, number>();

  constructor(network: MemoryNetwork, nowMs: () => number) {
    this.network = network;
    this.nowMs = nowMs;
  }

  /** Drops all packets from one machine to another. Returns a function that ends this cut. */
  cut(from: Machine, to: Machine): () => void {
    const cut: Cut = { way: wayOf(from, to), fromHost: from.host, toHost: to.host };
    this.cuts.add(cut);
    const count = this.counts.get(cut.way) ?? 0;
    if (count === 0) this.cutMs.set(cut.way, this.nowMs());
    this.counts.set(cut.way, count + 1);
    eachPair(cut, (a, b) => this.network.cutOneWay(a, b));
    return () => this.end(cut);
  }

  endAll(): void {
    for (const cut of [...this.cuts]) this.end(cut);
  }

  /** Records that connections between two machines were lost, as after a cut that has ended. */
  noteLoss(from: Machine, to: Machine): void {
    this.healedMs.set(wayOf(from, to), this.nowMs());
  }

  /** The time since which packets pass between two machines in both directions; `Infinity` while they do not. */
  connectedSinceMs(a: Machine, b: Machine): number {
    const ways = [wayOf(a, b), wayOf(b, a)];
    if (ways.some((way) => this.counts.has(way))) return Number.POSITIVE_INFINITY;
    return Math.max(0, ...ways.map((way) => this.healedMs.get(way) ?? 0));
  }

  /** The time by which everything sent between two machines during the last cut has arrived. */
  arrivedMs(a: Machine, b: Machine): number {
    return Math.max(this.resentMs.get(wayOf(a, b)) ?? 0, this.resentMs.get(wayOf(b, a)) ?? 0);
  }

  private end(cut: Cut): void {
    if (!this.cuts.delete(cut)) return;
    const left = (this.counts.get(cut.way) ?? 0) - 1;
    if (left > 0) this.counts.set(cut.way, left);
    else {
      this.counts.delete(cut.way);
      const nowMs = this.nowMs();
      this.healedMs.set(cut.way, nowMs);
      this.resentMs.set(cut.way, 2 * nowMs - (this.cutMs.get(cut.way) ?? nowMs));
    }
    for (const { fromHost, toHost } of this.cuts) if (fromHost === cut.fromHost && toHost === cut.toHost) return;
    eachPair(cut, (a, b) => this.network.healOneWay(a, b));
  }
}

function wayOf(from: Machine, to: Machine): string {
  return `${from.id}>${to.id}`;
}

function eachPair({ fromHost, toHost }: Cut, act: (from: SocketAddress, to: SocketAddress) => void): void {
  for (const port of PORTS) for (const other of PORTS) act({ host: fromHost, port }, { host: toHost, port: other });
}

const PORTS = [PORT, BULK_PORT];
