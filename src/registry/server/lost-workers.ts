import { type Clock, formatAddress, type NodeId } from '../../base/index.js';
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
  private readonly addresses = new Map<NodeId, string>();
  private readonly lost = new Map<NodeId, { readonly address: string; readonly sinceMs: number }>();

  constructor(registry: Pick<RegistryStore, 'snapshot' | 'revision' | 'watch'>, clock: Pick<Clock, 'nowMs'>) {
    this.clock = clock;
    for (const { id, address } of registry.snapshot().workers) this.addresses.set(id, formatAddress(address));
    registry.watch(registry.revision, (change) => {
      if (change.type === 'put') {
        this.addresses.set(change.worker.id, formatAddress(change.worker.address));
        this.lost.delete(change.worker.id);
      } else this.removed(change.id, change.cause === 'expired');
    });
  }

  /** The workers that did not come back, the last one at the end. */
  list(): LostWorker[] {
    const nowMs = this.clock.nowMs();
    for (const [id, { sinceMs }] of this.lost) if (nowMs - sinceMs > SHOWN_MS) this.lost.delete(id);
    return [...this.lost].map(([id, { address, sinceMs }]) => ({ id, address, agoMs: nowMs - sinceMs }));
  }

  private removed(id: NodeId, isLost: boolean): void {
    const address = this.addresses.get(id);
    this.addresses.delete(id);
    if (!isLost || address === undefined) return;
    this.lost.set(id, { address, sinceMs: this.clock.nowMs() });
    for (const oldest of this.lost.keys()) {
      if (this.lost.size <= WORKERS_MAX) break;
      this.lost.delete(oldest);
    }
  }
}

/**
 * Remembers when the certificates of workers expire. A worker whose certificate has expired cannot connect any more to
 * report that, so its registration simply ends; this records why.
 */
export class WorkerCertificates {
  private readonly clock: Pick<Clock, 'wallMs'>;
  private readonly ends = new Map<NodeId, number>();

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.clock = clock;
  }

  /** Called whenever a worker registers or renews its lease at this director. */
  seen(worker: NodeId, notAfterMs: number): void {
    this.ends.delete(worker);
    this.ends.set(worker, notAfterMs);
    for (const oldest of this.ends.keys()) {
      if (this.ends.size <= CERTIFICATES_MAX) break;
      this.ends.delete(oldest);
    }
  }

  /** Called when a worker leaves. */
  forget(worker: NodeId): void {
    this.ends.delete(worker);
  }

  /** Workers that are not registered any more, and whose certificates expired within the last day. */
  expired(registered: readonly { readonly id: NodeId }[]): NodeId[] {
    const wallMs = this.clock.wallMs();
    const isPast = (endMs: number): boolean => endMs <= wallMs && endMs > wallMs - EXPIRY_SHOWN_MS;
    const workers = [...this.ends].filter(([, endMs]) => isPast(endMs)).map(([worker]) => worker);
    return workers.filter((worker) => !registered.some(({ id }) => id === worker));
  }
}

const SHOWN_MS = 600_000;
const WORKERS_MAX = 100;
const CERTIFICATES_MAX = 10_000;
const EXPIRY_SHOWN_MS = 24 * 3_600_000;
