import type { PeerIdentity } from '../../base/index.js';
import { type AccessPolicy, CallingPeer } from '../../rpc/index.js';
import { UNLISTED_PERMISSIONS, withPermissions } from '../protocol/permissions.js';

/** The submitter of a job, as its handler sees it. The permissions that the handler checks then protect the job. */
export class JobPeer extends CallingPeer {
  readonly #restarter: CallingPeer | undefined;
  readonly #onGrant: () => void;
  #granted: readonly string[] | undefined;
  #wasDenied = false;

  /**
   * @param restarter another client that has retried the job. A permission is only granted if it has it too.
   * @param onGrant called when {@link granted} has changed
   */
  constructor(submitter: PeerIdentity, restarter: PeerIdentity | undefined, policy: AccessPolicy, onGrant: () => void) {
    super(submitter, policy);
    this.#restarter = restarter && new CallingPeer(restarter, policy);
    this.#onGrant = onGrant;
  }

  /** The permissions that were checked and granted. */
  get granted(): readonly string[] | undefined {
    return this.#granted;
  }

  /** Whether a permission was checked and not granted. */
  get wasDenied(): boolean {
    return this.#wasDenied;
  }

  override may(permission: string): boolean {
    if (!super.may(permission) || this.#restarter?.may(permission) === false) {
      this.#wasDenied = true;
      return false;
    }
    if (this.#granted?.includes(permission) || this.#granted?.includes(UNLISTED_PERMISSIONS)) return true;
    this.#granted = withPermissions(this.#granted, [permission]);
    this.#onGrant();
    return true;
  }

  override demand(permission: string): void {
    this.#restarter?.demand(permission);
    super.demand(permission);
  }
}
