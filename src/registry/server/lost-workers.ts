import { type Clock, FairTable, formatAddress, type NodeId, type PeerIdentity } from '../../base/index.js';
import type { WorkerRecord } from '../worker-record.js';
import type { RegistryStore } from './registry-store.js';

/** A worker that has not renewed its lease, so that it was removed. */
export interface LostWorker {
  readonly id: NodeId;
  readonly address: string;
  /** How long ago it was removed. */
  readonly agoMs: number;
}

/**
 * Remembers for ten minutes which workers exited or hung without deregistering. Once their leases expire, the registry
 * has no other trace of them.
 */
export class LostWorkers {
  private readonly clock: Pick<Clock, 'nowMs'>;
  private readonly records = new Map<NodeId, WorkerRecord>();
  private readonly lost = new FairTable<NodeId, { readonly address: string; readonly sinceMs: number }>(WORKERS_MAX);

  constructor(registry: Pick<RegistryStore, 'snapshot' | 'revision' | 'watch'>, clock: Pick<Clock, 'nowMs'>) {
    this.clock = clock;
    for (const worker of registry.snapshot().workers) this.records.set(worker.id, worker);
    registry.watch(registry.revision, (change) => {
      if (change.type === 'put') {
        this.records.set(change.worker.id, change.worker);
        this.lost.delete(change.worker.id);
      } else this.removed(change.id, change.cause === 'expired');
    });
  }

  /** The workers that did not come back, the last one at the end. */
  list(): LostWorker[] {
    const nowMs = this.clock.nowMs();
    for (const [id, { sinceMs }] of this.lost.entries()) if (nowMs - sinceMs > SHOWN_MS) this.lost.delete(id);
    return this.lost.entries().map(([id, { address, sinceMs }]) => ({ id, address, agoMs: nowMs - sinceMs }));
  }

  private removed(id: NodeId, isLost: boolean): void {
    const record = this.records.get(id);
    this.records.delete(id);
    if (!isLost || record === undefined) return;
    this.lost.set(record.certificate ?? id, id, {
      address: formatAddress(record.address),
      sinceMs: this.clock.nowMs(),
    });
  }
}

/**
 * Remembers when the certificates of workers expire. A worker whose certificate has expired cannot connect any more to
 * report that, so its registration simply ends; this records why.
 */
export class WorkerCertificates {
  private readonly clock: Pick<Clock, 'wallMs'>;
  private readonly ends = new FairTable<NodeId, number>(CERTIFICATES_MAX);

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.clock = clock;
  }

  /** Called whenever a worker registers or renews its lease at this director. */
  seen(worker: NodeId, { id, notAfterMs }: Pick<PeerIdentity, 'id' | 'notAfterMs'>): void {
    this.ends.set(id, worker, notAfterMs);
  }

  /** Called when a worker leaves. */
  forget(worker: NodeId): void {
    this.ends.delete(worker);
  }

  /** Workers that are not registered any more, and whose certificates expired within the last day. */
  expired(registered: readonly { readonly id: NodeId }[]): NodeId[] {
    const wallMs = this.clock.wallMs();
    const isPast = (endMs: number): boolean => endMs <= wallMs && endMs > wallMs - EXPIRY_SHOWN_MS;
    const workers = this.ends
      .entries()
      .filter(([, endMs]) => isPast(endMs))
      .map(([worker]) => worker);
    return workers.filter((worker) => !registered.some(({ id }) => id === worker));
  }
}

const SHOWN_MS = 600_000;
const WORKERS_MAX = 100;
const CERTIFICATES_MAX = 10_000;
const EXPIRY_SHOWN_MS = 24 * 3_600_000;
