import {
  type Clock,
  FairTable,
  formatAddress,
  LIMITS,
  type NodeId,
  type PeerIdentity,
  roundRobin,
} from '../../base/index.js';
import { CallingPeer } from '../../rpc/index.js';
import { recordBytes } from '../record-bytes.js';
import type { LapsedWorker, WorkerRecord } from '../worker-record.js';
import type { RegistryStore } from './registry-store.js';

/** A worker that has not renewed its lease, so that it was removed. */
export interface LostWorker {
  readonly id: NodeId;
  readonly address: string;
  /** How long ago it was removed. */
  readonly agoMs: number;
}

interface Loss {
  readonly worker: WorkerRecord;
  readonly sinceMs: number;
  /** The removal was replayed from the log, so it may be much older than `sinceMs`. */
  readonly isReplayed: boolean;
}

/**
 * Remembers the workers whose leases have expired, for as long as clients may use them. The registry has no other trace of
 * them. They have exited or hung without deregistering, or cannot reach the directors.
 */
export class LostWorkers {
  private readonly clock: Pick<Clock, 'nowMs'>;
  private readonly records = new Map<NodeId, WorkerRecord>();
  private readonly lost = new FairTable<NodeId, Loss>(LIMITS.lapsedWorkersBytesMax, ({ worker }) =>
    recordBytes(worker),
  );

  constructor(
    registry: Pick<RegistryStore, 'snapshot' | 'revision' | 'watch'>,
    clock: Pick<Clock, 'nowMs'>,
    group: { readonly hasCaughtUp: boolean },
  ) {
    this.clock = clock;
    for (const worker of registry.snapshot().workers) this.records.set(worker.id, worker);
    registry.watch(registry.revision, (change) => {
      if (change.type === 'put') {
        this.records.set(change.worker.id, change.worker);
        this.lost.delete(change.worker.id);
      } else this.removed(change.id, change.cause === 'expired', !group.hasCaughtUp);
    });
  }

  /** A fair selection of the latest workers that did not come back, the last one at the end. */
  list(): LostWorker[] {
    const all = this.all().filter(({ worker }) => this.lost.get(worker.id)?.isReplayed === false);
    const newestFirst = [...roundRobin(all.toReversed(), ({ worker }) => ownerOf(worker))];
    const shown = new Set(newestFirst.slice(0, SHOWN_MAX));
    return all
      .filter((lapsed) => shown.has(lapsed))
      .map(({ worker, agoMs }) => ({ id: worker.id, address: formatAddress(worker.address), agoMs }));
  }

  /** The workers that may still accept calls. */
  lapsed(): LapsedWorker[] {
    return this.all().filter(({ worker }) => worker.state === 'active');
  }

  private all(): LapsedWorker[] {
    const nowMs = this.clock.nowMs();
    for (const [id, { sinceMs }] of this.lost.entries()) {
      if (nowMs - sinceMs > LIMITS.lapsedWorkerMsMax) this.lost.delete(id);
    }
    return this.lost.entries().map(([, { worker, sinceMs }]) => ({ worker, agoMs: nowMs - sinceMs }));
  }

  private removed(id: NodeId, isLost: boolean, isReplayed: boolean): void {
    const worker = this.records.get(id);
    this.records.delete(id);
    if (!isLost || worker === undefined) return;
    this.lost.set(ownerOf(worker), id, { worker, sinceMs: this.clock.nowMs(), isReplayed });
  }
}

function ownerOf({ certificate, id }: WorkerRecord): NodeId {
  return certificate ?? id;
}

/**
 * Remembers the certificates of workers. A worker whose certificate is no longer accepted cannot connect to
 * report that, so its registration simply ends; this records why.
 */
export class WorkerCertificates {
  private readonly clock: Pick<Clock, 'wallMs'>;
  private readonly last = new FairTable<NodeId, { readonly peer: PeerIdentity; readonly seenMs: number }>(
    CERTIFICATES_MAX,
  );

  constructor(clock: Pick<Clock, 'wallMs'>) {
    this.clock = clock;
  }

  /** Called whenever a worker registers or renews its lease at this director. */
  seen(worker: NodeId, peer: PeerIdentity): void {
    this.last.set(peer.id, worker, { peer: CallingPeer.identityOf(peer), seenMs: this.clock.wallMs() });
  }

  /** The certificate of a lost worker, unless it has long used another director and may have replaced it since. */
  recent(worker: NodeId): PeerIdentity | undefined {
    const { peer, seenMs = 0 } = this.last.get(worker) ?? {};
    return this.clock.wallMs() - seenMs < 2 * LIMITS.lapsedWorkerMsMax ? peer : undefined;
  }

  /** Called when a worker leaves. */
  forget(worker: NodeId): void {
    this.last.delete(worker);
  }

  /** Workers that are not registered any more, and whose certificates expired within the last day without being revoked. */
  expired(registered: readonly { readonly id: NodeId }[], denied: ReadonlySet<string>): NodeId[] {
    const wallMs = this.clock.wallMs();
    const isPast = (endMs: number): boolean => endMs <= wallMs && endMs > wallMs - EXPIRY_SHOWN_MS;
    const workers = this.last
      .entries()
      .filter(([, { peer }]) => isPast(peer.notAfterMs) && !denied.has(peer.fingerprint))
      .map(([worker]) => worker);
    const ids = new Set(registered.map(({ id }) => id));
    return workers.filter((worker) => !ids.has(worker));
  }
}

const SHOWN_MAX = 100;
const CERTIFICATES_MAX = 10_000;
const EXPIRY_SHOWN_MS = 24 * 3_600_000;
