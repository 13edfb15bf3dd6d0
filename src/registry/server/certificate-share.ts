import { certifies, LIMITS, type PeerIdentity, RpcError } from '../../base/index.js';
import { recordBytes } from '../record-bytes.js';
import type { WorkerKey, WorkerRegistration } from '../worker-record.js';

type WorkerDescription = Pick<WorkerRegistration, 'id' | 'methods' | 'tags'>;

/**
 * Limits the share of the registry that workers with one certificate can fill, because all directors and clients keep a
 * copy of it in memory. Methods and tags are what makes a record large.
 *
 * @param worker the worker that is registering
 * @param registered all registered workers
 * @throws RpcError `OVERLOADED`
 */
export function checkShare(
  peer: Pick<PeerIdentity, 'role' | 'id'>,
  worker: WorkerDescription,
  registered: readonly WorkerDescription[],
): void {
  if (peer.id === worker.id) return;
  const others = registered.filter(({ id }) => id !== worker.id && certifies(peer, id));
  const size = [worker, ...others].reduce(
    (sum, { methods, tags }) => sum + methods.length + Object.keys(tags).length,
    0,
  );
  const { sharedCertificateWorkersMax: workersMax, sharedCertificateMethodsMax: methodsMax } = LIMITS;
  const bytes = others.reduce((sum, other) => sum + recordBytes(other), recordBytes(worker));
  if (others.length < workersMax && size <= methodsMax && bytes <= LIMITS.sharedCertificateBytesMax) return;
  const message = `the certificate of ${peer.id} is limited to ${workersMax} workers, ${methodsMax} methods and tags, and ${LIMITS.sharedCertificateBytesMax} bytes in total; this registration would make ${others.length + 1}, ${size} and ${bytes}`;
  throw RpcError.of('OVERLOADED', message);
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
