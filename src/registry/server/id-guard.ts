import { formatAddress, type Logger, RpcError, sameAddress } from '../../base/index.js';
import type { MetadataStore } from '../../metadata/index.js';
import type { WorkerRecord, WorkerRegistration } from '../worker-record.js';
import { compareCertificates } from './certificate-share.js';
import type { LeasedWorker } from './worker-codec.js';

export interface IdGuardDependencies {
  readonly metadata: Pick<MetadataStore, 'machine'>;
  /**
   * Calls a worker at its registered address. Resolves to the instance that answers, to an empty string when it does
   * not report its instance, and to `undefined` when there is no answer within `timeoutMs`.
   */
  readonly probeInstance: (worker: WorkerRecord, timeoutMs: number) => Promise<string | undefined>;
  readonly logger: Logger;
}

/**
 * Rejects a worker whose id belongs to another worker that is still running. Otherwise the two would take the
 * registration from each other forever, and calls would fail each time.
 *
 * A new process at the registered address is the same worker after a restart, because two processes cannot listen
 * there. At another address it may be a restart too, for example with port 0. Then the earlier process is gone, so it
 * neither answers nor renews its lease.
 *
 * A certificate that was issued for the worker takes precedence over a shared one; see `compareCertificates`.
 */
export class IdGuard {
  private readonly deps: IdGuardDependencies;
  /** The process that was last rejected. It keeps retrying, but one warning is enough. */
  private lastRejected = '';

  constructor(deps: IdGuardDependencies) {
    this.deps = deps;
  }

  /**
   * @param ownsAddress whether `claimant` is known to be at the address that it claims. Two workers behind NAT may both
   * claim one by mistake.
   * @throws RpcError `WORKER_ID_IN_USE` when another process with the id of `claimant` runs
   */
  async check({ record, lease }: LeasedWorker, claimant: WorkerRegistration, ownsAddress: boolean): Promise<void> {
    const rank = compareCertificates(claimant, record);
    if (rank > 0) return;
    if (rank < 0) {
      const message = `the id ${record.id} belongs to a worker with a dedicated certificate: start this one with another id`;
      throw RpcError.of('WORKER_ID_IN_USE', message);
    }
    const isSameAddress = sameAddress(record.address, claimant.address);
    if (record.instance === claimant.instance || (isSameAddress && ownsAddress)) return;
    const { metadata, probeInstance, logger } = this.deps;
    const { machine } = metadata;
    const expiryMs = machine.leaseExpiryMs(lease) ?? Number.POSITIVE_INFINITY;
    // A worker that cannot be reached from here may still renew at another director. It does so several times per
    // lease.
    const timeoutMs = Math.min(record.leaseMs / 2, ANSWER_MS_MAX);
    // If this director is paused during the first probe, the reply is still unread in its socket at the timeout.
    const first = await probeInstance(record, timeoutMs * FIRST_PROBE_SHARE);
    const instance = first ?? (await probeInstance(record, timeoutMs * (1 - FIRST_PROBE_SHARE)));
    const isAnswering = instance === record.instance || (instance === '' && !isSameAddress);
    if (!isAnswering && (machine.leaseExpiryMs(lease) ?? 0) <= expiryMs) return;
    const [holder, other] = [formatAddress(record.address), formatAddress(claimant.address)];
    if (this.lastRejected !== claimant.instance) {
      logger.warn(
        { worker: record.id, address: holder, refused: other },
        'a second worker with the same id was rejected',
      );
    }
    this.lastRejected = claimant.instance;
    const advice = 'stop that one, or start this one with another id';
    throw RpcError.of('WORKER_ID_IN_USE', `a worker with the id ${record.id} already runs at ${holder}: ${advice}`);
  }
}

/** Workers wait two seconds for the answer to their first registration. */
const ANSWER_MS_MAX = 1_500;
/** The fraction of that time that the first probe gets. */
const FIRST_PROBE_SHARE = 0.8;
