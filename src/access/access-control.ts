import { Listeners, type PeerIdentity } from '../base/index.js';
import type { AccessPolicy, ForbiddenCall } from '../rpc/index.js';
import { type AccessRule, AccessRules } from './rules.js';
import { SeenCertificates } from './seen-certificates.js';

/** The access rules and the deny list of a cluster. */
export interface AccessState {
  readonly rules: readonly AccessRule[];
  /** SHA-256 fingerprints of the certificates and keys that no node accepts. */
  readonly denied: readonly string[];
  /** Identifies the stored rules and deny list, so that workers can compare theirs. @internal */
  readonly digest?: string | undefined;
}

/** An `Endpoint`, as far as it enforces the deny list. */
export interface DenyListEnforcer {
  denyCertificates(fingerprints: readonly string[]): void;
}

/** One node's current view of the access rules, shared by all its connections. */
export class AccessControl implements AccessPolicy {
  version = 0;
  /** @internal */
  expired: string | undefined;
  /** Only directors fill it. @internal */
  readonly seen = new SeenCertificates();
  private readonly expiries = new Map<object, string>();
  private current: AccessState | undefined;
  private rules: AccessRules | undefined;
  private denied: ReadonlySet<string> = new Set();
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

  /** @internal */
  isDenied(fingerprint: string): boolean {
    return this.denied.has(fingerprint);
  }

  onForbidden(call: ForbiddenCall): void {
    this.noteDenied?.(call);
  }

  replace(state: AccessState): void {
    this.current = state;
    this.rules = new AccessRules(state.rules);
    this.denied = new Set(state.denied);
    this.changed();
  }

  /** Adds certificates to the deny list until the next {@link replace}. Returns whether any of them is new. @internal */
  denyAlso(fingerprints: readonly string[]): boolean {
    const denied = new Set([...this.denied, ...fingerprints]);
    if (denied.size === this.denied.size) return false;
    this.denied = denied;
    this.changed();
    return true;
  }

  /** @param reason why `owner` finds the rules too old to admit calls; `undefined` if it does not @internal */
  setExpired(owner: object, reason: string | undefined): void {
    if (reason === undefined) this.expiries.delete(owner);
    else this.expiries.set(owner, reason);
    const [first] = this.expiries.values();
    if (first === this.expired) return;
    this.expired = first;
    this.changed();
  }

  /** Applies the deny list to these endpoints, now and after each change. */
  denyAt(endpoints: readonly (DenyListEnforcer | undefined)[]): void {
    const apply = (): void => {
      for (const endpoint of endpoints) endpoint?.denyCertificates([...this.denied]);
    };
    this.onChange(apply);
    if (this.current !== undefined) apply();
  }

  /** Calls `listener`, which must not throw, after each change. Returns a function that removes the listener. */
  onChange(listener: () => void): () => void {
    return this.listeners.add(listener);
  }

  private changed(): void {
    this.version += 1;
    this.listeners.emit();
  }
}
