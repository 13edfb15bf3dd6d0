import { type Clock, formatAddress, type NodeId } from '../../base/index.js';
import type { CallContext } from '../../rpc/index.js';
import type { ClientReport } from '../messages.js';
import { QueueReports } from './queue-reports.js';

/** A method that clients call although no worker serves it. */
export interface MissedMethod {
  readonly method: string;
  /** Calls that clients have reported since the first one. */
  readonly calls: number;
}

/** A client sends no calls to a worker for a while, because several in a row have failed there. */
export interface Ejection {
  readonly worker: NodeId;
  readonly client: string;
  /** Time by the wall clock of the director. */
  readonly atMs: number;
}

/** Client reports about calls that fail or wait on the client side, which no worker can observe. */
export class ClientReports {
  /** The last ejections, the newest at the end. */
  ejections: readonly Ejection[] = [];
  readonly queues: QueueReports;
  private readonly clock: Pick<Clock, 'nowMs' | 'wallMs'>;
  private readonly missed = new Map<string, { calls: number; lastMs: number }>();

  constructor(clock: Pick<Clock, 'nowMs' | 'wallMs'>) {
    this.clock = clock;
    this.queues = new QueueReports(clock);
  }

  /** The methods that were reported within the last minute. Those that are served by now are forgotten. */
  missing(isServed: (method: string) => boolean = () => false): readonly MissedMethod[] {
    for (const method of this.missed.keys()) if (isServed(method)) this.missed.delete(method);
    const nowMs = this.clock.nowMs();
    return [...this.missed].flatMap(([method, { calls, lastMs }]) => {
      return nowMs - lastMs > RECENT_MS ? [] : [{ method, calls }];
    });
  }

  /** @param sender distinguishes the processes that share a certificate */
  add({ missing, ejected, queues }: ClientReport, client: string, sender?: Pick<CallContext, 'peer' | 'remote'>): void {
    if (queues !== undefined && sender !== undefined) {
      this.queues.set(`${client} ${formatAddress(sender.remote)}`, sender.peer.role === 'director', queues);
    }
    const nowMs = this.clock.nowMs();
    for (const { method, calls } of missing) {
      const before = this.missed.get(method);
      const isRecent = before !== undefined && nowMs - before.lastMs <= RECENT_MS;
      this.missed.delete(method);
      this.missed.set(method, { calls: calls + (isRecent ? before.calls : 0), lastMs: nowMs });
    }
    for (const oldest of this.missed.keys()) {
      if (this.missed.size <= METHODS_MAX) break;
      this.missed.delete(oldest);
    }
    if (ejected.length === 0) return;
    const atMs = this.clock.wallMs();
    this.ejections = [...this.ejections, ...ejected.map((worker) => ({ worker, client, atMs }))].slice(-EJECTIONS_MAX);
  }
}

/** Clients repeat their reports every ten seconds while calls fail. */
const RECENT_MS = 60_000;
const METHODS_MAX = 256;
const EJECTIONS_MAX = 32;
