import { type NodeRole, parseRangePermission } from '../base/index.js';
import { coverKeys, isForGuardedKeys, namingOwnKeys } from './key-ranges.js';
import { withEncodedNames } from './lock-names.js';

/** The permissions of a set of certificates. */
export interface AccessRule {
  /**
   * `ROLE:ID` of clients or workers. A trailing `*` matches every id with this prefix: `client:web-*`. `client:O=shop` stands for
   * clients whose certificates have the organization (O) `shop` in their subject. `client:etcd:NAME` is an etcd user.
   */
  readonly who: string;
  /** See `covers` for their form. An empty list grants nothing. */
  readonly rights: readonly string[];
}

export interface Holder {
  readonly role: NodeRole;
  readonly id: string;
  readonly organizations?: readonly string[];
}

/**
 * A set of rules. At most one applies to each certificate: the rule for its id, else the rule for its organization, else the
 * longest matching prefix. A rule therefore replaces more general ones, and order does not matter. Directors have all permissions,
 * because they hold all data anyway.
 */
export class AccessRules {
  readonly all: readonly AccessRule[];
  private readonly exact = new Map<string, AccessRule>();
  /** The rules that end with `*`, the longest ones first. */
  private readonly patterns: readonly AccessRule[];

  /** @param rules if two have the same `who`, the later one wins */
  constructor(rules: readonly AccessRule[]) {
    const byWho = new Map(rules.map((rule) => [rule.who, rule]));
    this.all = [...byWho.values()].sort((a, b) => (a.who < b.who ? -1 : 1));
    for (const rule of this.all) if (!rule.who.endsWith('*')) this.exact.set(rule.who, rule);
    this.patterns = this.all.filter(({ who }) => who.endsWith('*')).sort((a, b) => b.who.length - a.who.length);
  }

  /** If several organizations in the certificate have a rule, the first one applies. */
  ruleFor({ role, id, organizations = [] }: Holder): AccessRule | undefined {
    const who = `${role}:${id}`;
    for (const name of [who, ...organizations.map((organization) => `${role}:O=${organization}`)]) {
      const rule = this.exact.get(name);
      if (rule !== undefined) return rule;
    }
    const pattern = this.patterns.find((rule) => who.startsWith(rule.who.slice(0, -1)));
    // An etcd user without a rule never has more than a client without credentials.
    if (who.startsWith(ETCD_USERS) && !pattern?.who.startsWith(ETCD_USERS)) return this.ruleFor({ role, id: 'etcd' });
    return pattern;
  }

  may(holder: Holder, permission: string): boolean {
    if (holder.role === 'director') return true;
    const rule = this.ruleFor(holder);
    if (rule === undefined) return false;
    const all = withEncodedNames(rule.rights);
    const rights = isForGuardedKeys(permission) && !this.isTrusted(holder) ? namingOwnKeys(all) : all;
    // Compared as a string, a range could be covered by a custom permission such as `read-*`.
    const isRange = parseRangePermission(permission) !== undefined;
    return (!isRange && rights.some((granted) => covers(granted, permission))) || coverKeys(rights, permission);
  }

  /** Whether wider permissions cover Flotilla's own keys: workers keep them, and administrators can grant themselves anything. */
  private isTrusted(holder: Holder): boolean {
    return holder.role === 'worker' || this.may(holder, ADMINISTER);
  }
}

/** Whether a rule is for etcd clients without a certificate of the cluster. */
export function isEtcdWho(who: string): boolean {
  return who === ETCD_CLIENT || who.startsWith(ETCD_USERS);
}

/**
 * The rules of a new cluster: clients use keys and services, workers only serve, and the operators do everything.
 *
 * @param operators ids of clients
 * @param workersMayCall allows nested calls, in a cluster for development
 */
export function installedRules(operators: readonly string[] = [OPERATOR], workersMayCall = false): AccessRule[] {
  return [
    { who: 'client:*', rights: CLIENT_PERMISSIONS },
    { who: 'worker:*', rights: workersMayCall ? ['call:*'] : [] },
    ...operators.map((id) => ({ who: `client:${id}`, rights: ['*'] })),
  ];
}

/**
 * A permission is a string:
 *
 * ```
 *   read:KEY · write:KEY · watch:KEY     keys of the metadata
 *   read-range:FROM..TO                  keys from FROM to before TO; the same for write and watch (`coverKeys`)
 *   call:SERVICE.METHOD                  methods of workers, and of services that you add to directors
 *   configure:SERVICE.METHOD             pausing a method's jobs, and setting their rate and retention
 *   administer                           members, keys, backups, rules, the deny list
 *   anything else                        a custom permission, which a handler checks with `context.peer.may`
 * ```
 *
 * A trailing `*` matches every target with this prefix: `read:shop/*`, `call:*`, `*`.
 *
 * @returns whether the permission `granted` implies `wanted`. A `wanted` without a target, such as `write`, is implied by any
 * permission of that kind
 */
export function covers(granted: string, wanted: string): boolean {
  if (granted.endsWith('*') && wanted.startsWith(granted.slice(0, -1))) return true;
  if (granted === wanted || wanted.includes(':')) return granted === wanted;
  return granted.startsWith(`${wanted}:`) || parseRangePermission(granted)?.kind === wanted;
}

/** The id of the client certificate that administers a new cluster. */
export const OPERATOR = 'operator';
/** What every client of a new cluster may do. */
export const CLIENT_PERMISSIONS: readonly string[] = ['read:*', 'write:*', 'watch:*', 'call:*'];
/** etcd clients without credentials. */
export const ETCD_CLIENT = 'client:etcd';
/** The prefix of the rules for etcd users. */
export const ETCD_USERS = 'client:etcd:';
export const ADMINISTER = 'administer';
