import { LIMITS, type PeerIdentity, RpcError } from '../../base/index.js';
import { recordBytes } from '../record-bytes.js';
import type { WorkerKey, WorkerRegistration } from '../worker-record.js';

type WorkerDescription = Pick<WorkerRegistration, 'id' | 'methods' | 'tags'>;

/**
 * Limits the share of the registry that workers with one certificate can fill, because all directors and clients keep a
 * copy of it in memory. Methods and tags are what makes a record large.
 */
export class CertificateShares {
  /** By every certificate id that is valid for a registered worker. */
  private readonly shares = new Map<string, Share>();

  add(worker: WorkerDescription): void {
    this.count(worker, 1);
  }

  delete(worker: WorkerDescription): void {
    this.count(worker, -1);
  }

  /**
   * @param worker the worker that is registering, for which the peer's certificate is valid
   * @param replaced the registered worker with the same id
   * @throws RpcError `OVERLOADED`
   */
  check(peer: Pick<PeerIdentity, 'id'>, worker: WorkerDescription, replaced: WorkerDescription | undefined): void {
    if (peer.id === worker.id) return;
    const share = this.shares.get(peer.id) ?? EMPTY;
    const others = replaced === undefined ? share : adjusted(share, replaced, -1);
    checkLimits(peer, adjusted(others, worker, 1));
  }

  private count(worker: WorkerDescription, sign: 1 | -1): void {
    for (const certificate of certificatesFor(worker.id)) {
      const share = adjusted(this.shares.get(certificate) ?? EMPTY, worker, sign);
      if (share.workers === 0) this.shares.delete(certificate);
      else this.shares.set(certificate, share);
    }
  }
}

interface Share {
  readonly workers: number;
  /** The number of methods and tags. */
  readonly size: number;
  readonly bytes: number;
}

const EMPTY: Share = { workers: 0, size: 0, bytes: 0 };

function adjusted({ workers, size, bytes }: Share, worker: WorkerDescription, sign: 1 | -1): Share {
  return {
    workers: workers + sign,
    size: size + sign * (worker.methods.length + Object.keys(worker.tags).length),
    bytes: bytes + sign * recordBytes(worker),
  };
}

/** The inverse of `certifies`: `a`, `a-b` and `a-b-c` for the worker `a-b-c`. */
function certificatesFor(id: string): string[] {
  const parts = id.split('-');
  return parts.map((_, index) => parts.slice(0, index + 1).join('-'));
}

function checkLimits(peer: Pick<PeerIdentity, 'id'>, { workers, size, bytes }: Share): void {
  const totals = [
    ['sharedCertificateWorkersMax', workers, 'workers'],
    ['sharedCertificateMethodsMax', size, 'methods and tags'],
    ['sharedCertificateBytesMax', bytes, 'bytes of records'],
  ] as const;
  for (const [limit, total, unit] of totals) {
    if (total <= LIMITS[limit]) continue;
    const message = `the certificate of ${peer.id} is limited to ${LIMITS[limit]} ${unit} (${limit}), and this registration would make ${total}; give some workers another certificate`;
    throw RpcError.of('OVERLOADED', message);
  }
}

/**
 * Compares the certificates of two processes that claim the same id. Those of `thumbs` and `thumbs-1` are both valid
 * for the id `thumbs-1`, and then the longer one wins, because it was issued for this worker.
 *
 * @returns above 0 when that of `one` takes precedence, 0 when both are the same, or one is not known
 */
export function compareCertificates(one: WorkerKey, other: WorkerKey): number {
  if (one.certificate === undefined || other.certificate === undefined) return 0;
  return one.certificate.length - other.certificate.length;
}
