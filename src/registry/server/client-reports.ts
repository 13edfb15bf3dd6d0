import { type Clock, FairTable, formatAddress, Listeners, type NodeId, roundRobin } from '../../base/index.js';
import type { CallContext, CallPeer } from '../../rpc/index.js';
import type { ClientReport } from '../messages.js';
import { type CertificateQueue, QueueReports } from './queue-reports.js';
import type { RegistryStore } from './registry-store.js';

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
}

export interface ClientReportsDependencies {
  readonly clock: Pick<Clock, 'nowMs'>;
  readonly registry: Pick<RegistryStore, 'get'>;
  /** The option `rpc.queuedCallsMax`. */
  readonly queuedCallsMax: number;
}

/**
 * Client reports about calls that fail or wait on the client side, which no worker can observe. A report counts only for
 * methods that its sender may call, and each certificate has a share of every table.
 */
export class ClientReports {
  readonly queues: QueueReports;
  /** Separate, so that many tags cannot displace the totals of a method. */
  readonly tagQueues: QueueReports;
  private readonly deps: ClientReportsDependencies;
  /** By certificate and method. */
  private readonly missed = new FairTable<string, MissedRow>(MISSED_ROWS_MAX);
  /** By client and worker. */
  private readonly ejected = new FairTable<string, Ejection>(EJECTIONS_MAX);
  private readonly ejectionListeners = new Listeners<[]>();

  constructor(deps: ClientReportsDependencies) {
    this.deps = deps;
    this.queues = new QueueReports(deps.clock, deps.queuedCallsMax);
    this.tagQueues = new QueueReports(deps.clock, deps.queuedCallsMax);
  }

  /** Calls `listener` after each report with ejections. Returns a function that removes it. */
  onEjections(listener: () => void): () => void {
    return this.ejectionListeners.add(listener);
  }

  /** The ejections since the last call, taking clients round-robin. */
  takeEjections(): Ejection[] {
    const entries = this.ejected.entries();
    for (const [key] of entries) this.ejected.delete(key);
    return Array.from(
      roundRobin(entries, ([, { client }]) => client),
      ([, ejection]) => ejection,
    );
  }

  /** The methods that were reported within the last minute. Those that are served by now are forgotten. */
  missing(isServed: (method: string) => boolean = () => false): readonly MissedMethod[] {
    const nowMs = this.deps.clock.nowMs();
    for (const [key, { method, lastMs }] of this.missed.entries()) {
      if (nowMs - lastMs > RECENT_MS || isServed(method)) this.missed.delete(key);
    }
    const sums = new Map<string, number>();
    for (const [, { method, calls }] of roundRobin(this.missed.entries(), ([, row]) => row.certificate)) {
      if (sums.has(method) || sums.size < METHODS_MAX) sums.set(method, calls + (sums.get(method) ?? 0));
    }
    return Array.from(sums, ([method, calls]) => ({ method, calls }));
  }

  add(
    { missing, ejected, queues, tagQueues = [] }: ClientReport,
    { peer, remote }: Pick<CallContext, 'peer' | 'remote'>,
  ): void {
    const { registry } = this.deps;
    const mayCall = (method: string): boolean => peer.may(`call:${method}`);
    if (queues !== undefined) {
      const isAllowed = ({ method }: { readonly method: string }): boolean => mayCall(method);
      // The address distinguishes the processes that share a certificate.
      this.queues.set(peer, formatAddress(remote), queues.filter(isAllowed));
      this.tagQueues.set(peer, formatAddress(remote), tagQueues.filter(isAllowed));
    }
    for (const row of missing) if (mayCall(row.method)) this.addMissed(peer, row);
    for (const worker of new Set(peer.may('call') ? ejected : [])) {
      if (registry.get(worker)?.methods.some(({ name }) => mayCall(name)) !== true) continue;
      this.ejected.set(peer.fingerprint, `${peer.id} ${worker}`, { worker, client: peer.id });
    }
    if (ejected.length > 0) this.ejectionListeners.emit();
  }

  /** Replaces the leader's durable jobs in the gauges. `tags` are those that a row's filter requires. */
  setJobs(rows: readonly (CertificateQueue & { readonly tags: readonly string[] })[]): void {
    this.tagQueues.setOwn(rows.flatMap((row) => row.tags.map((tag) => ({ ...row, tag }))));
    this.queues.setOwn(rows);
  }

  private addMissed({ fingerprint: certificate }: CallPeer, { method, calls }: MissedMethod): void {
    const nowMs = this.deps.clock.nowMs();
    const key = `${certificate} ${method}`;
    const before = this.missed.get(key);
    const earlier = before !== undefined && nowMs - before.lastMs <= RECENT_MS ? before.calls : 0;
    const total = earlier + Math.min(calls, REPORTED_CALLS_MAX);
    this.missed.set(certificate, key, { certificate, method, calls: total, lastMs: nowMs });
  }
}

interface MissedRow extends MissedMethod {
  readonly certificate: string;
  readonly lastMs: number;
}

/** Clients repeat their reports every ten seconds while calls fail. */
const RECENT_MS = 60_000;
/** More than a process can make between two reports. */
const REPORTED_CALLS_MAX = 10_000_000;
const METHODS_MAX = 256;
const MISSED_ROWS_MAX = 1_024;
const EJECTIONS_MAX = 32;
