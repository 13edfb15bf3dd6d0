import { Listeners, type PeerIdentity } from '../base/index.js';
import type { AccessPolicy, ForbiddenCall } from '../rpc/index.js';
import { type AccessRule, AccessRules } from './rules.js';

/** The access rules and the deny list of a cluster. */
export interface AccessState {
  readonly rules: readonly AccessRule[];
  /** SHA-256 fingerprints of the certificates that no node accepts. */
  readonly denied: readonly string[];
}

/** An `Endpoint`, as far as it enforces the deny list. */
export interface DenyListEnforcer {
  denyCertificates(fingerprints: readonly string[]): void;
}

/** One node's current view of the access rules, shared by all its connections. */
export class AccessControl implements AccessPolicy {
  version = 0;
  private current: AccessState | undefined;
  private rules: AccessRules | undefined;
  private readonly listeners = new Listeners();

  private readonly noteDenied: ((call: ForbiddenCall) => void) | undefined;

  /** @param noteDenied receives each denied call */
  constructor(noteDenied?: (call: ForbiddenCall) => void) {
    this.noteDenied = noteDenied;
  }

  /** `undefined` until the first {@link replace}. */
  get state(): AccessState | undefined {
    return this.current;
  }

  may(peer: PeerIdentity, permission: string): boolean | undefined {
    return peer.role === 'director' ? true : this.rules?.may(peer, permission);
  }

  onForbidden(call: ForbiddenCall): void {
    this.noteDenied?.(call);
  }

  replace(state: AccessState): void {
    this.current = state;
    this.rules = new AccessRules(state.rules);
    this.version += 1;
    this.listeners.emit();
  }

  /** Applies the deny list to these endpoints, now and after each change. */
  denyAt(endpoints: readonly (DenyListEnforcer | undefined)[]): void {
    const apply = (): void => {
      for (const endpoint of endpoints) endpoint?.denyCertificates(this.current?.denied ?? []);
    };
    this.onChange(apply);
    if (this.current !== undefined) apply();
  }

  /** Calls `listener`, which must not throw, after each change. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    return this.listeners.add(listener);
  }
}
