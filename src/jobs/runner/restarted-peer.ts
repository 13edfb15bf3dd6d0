import type { PeerIdentity } from '../../base/index.js';
import { type AccessPolicy, CallingPeer } from '../../rpc/index.js';

/** The submitter of a job that another client has retried, as its handler sees it. It has only the permissions that both have. */
export class RestartedPeer extends CallingPeer {
  readonly #restarter: CallingPeer;

  constructor(submitter: PeerIdentity, restarter: PeerIdentity, policy: AccessPolicy) {
    super(submitter, policy);
    this.#restarter = new CallingPeer(restarter, policy);
  }

  override may(permission: string): boolean {
    return super.may(permission) && this.#restarter.may(permission);
  }

  override demand(permission: string): void {
    this.#restarter.demand(permission);
    super.demand(permission);
  }
}
