/**
 * The users and roles of etcd's Auth service: how they are stored, and the access rules that follow from them. Every director
 * derives these rules, also one that serves no etcd clients, so that all report the same rules.
 */
import * as v from 'valibot';
import type { KeyAccess, NodeId } from '../base/index.js';
import { keyPermission } from './key-ranges.js';
import { type AccessRule, ADMINISTER, ETCD_CLIENT, ETCD_USERS, isEtcdWho } from './rules.js';

const stateSchema = v.object({ isEnabled: v.boolean(), revision: v.number(), enabledAt: v.number() });
const userSchema = v.object({ password: v.optional(v.string()), roles: v.array(v.string()) });
const permissionSchema = v.object({ permType: v.number(), key: v.string(), range_end: v.string() });
const roleSchema = v.object({ permissions: v.array(permissionSchema) });

/** `revision` is etcd's count of changes to users and roles. `enabledAt` is the one at which authentication was last enabled. */
export type EtcdAuthState = v.InferOutput<typeof stateSchema>;
/** `password` is a hash. A user without one can authenticate only with a certificate. */
export type EtcdUser = v.InferOutput<typeof userSchema>;
/** As in etcd's API, with one character per byte of a key. */
export type EtcdPermission = v.InferOutput<typeof permissionSchema>;
export type EtcdRole = v.InferOutput<typeof roleSchema>;

/** One stored record. As a change, a user or role without `value` is removed. */
export type EtcdAccountRecord =
  | { readonly type: 'state'; readonly value: EtcdAuthState }
  | { readonly type: 'user'; readonly name: string; readonly value?: EtcdUser }
  | { readonly type: 'role'; readonly name: string; readonly value?: EtcdRole };

export interface EtcdAccounts extends EtcdAuthState {
  /** By name, in byte order. */
  readonly users: ReadonlyMap<string, EtcdUser>;
  readonly roles: ReadonlyMap<string, EtcdRole>;
}

/** The reserved key of a record, whose value is `record.value` as JSON. */
export function etcdAccountKey(record: EtcdAccountRecord): string {
  const name = record.type === 'state' ? '' : `/${Buffer.from(record.name).toString('latin1')}`;
  return `${ETCD_ACCOUNT_KEYS.from}${record.type}${name}`;
}

/** Fails closed: an unreadable user or role does not exist, and an unreadable state means that authentication is enabled. */
export function decodeEtcdAccount(key: string, json: unknown): EtcdAccountRecord | undefined {
  const text = Buffer.from(key.slice(ETCD_ACCOUNT_KEYS.from.length), 'latin1').toString();
  const [, type, name = ''] = /^(state$|user(?=\/)|role(?=\/)).?(.*)$/s.exec(text) ?? [];
  if (type === 'state') return { type, value: v.is(stateSchema, json) ? json : { ...INITIAL, isEnabled: true } };
  if (type === 'user' && v.is(userSchema, json)) return { type, name, value: json };
  return type === 'role' && v.is(roleSchema, json) ? { type, name, value: json } : undefined;
}

export function etcdAccountsOf(records: Iterable<EtcdAccountRecord>): EtcdAccounts {
  let state = INITIAL;
  const [users, roles] = [new Map<string, EtcdUser>(), new Map<string, EtcdRole>()];
  for (const record of records) {
    if (record.type === 'state') state = record.value;
    else if (record.type === 'user' && record.value !== undefined) users.set(record.name, record.value);
    else if (record.type === 'role' && record.value !== undefined) roles.set(record.name, record.value);
  }
  return { ...state, users, roles };
}

/**
 * The rules that apply with these accounts. While authentication is enabled, only roles determine the permissions of etcd users,
 * and clients without credentials may do nothing.
 */
export function withEtcdAccounts(rules: readonly AccessRule[], accounts: EtcdAccounts): readonly AccessRule[] {
  if (!accounts.isEnabled) return rules;
  const byRoles = new Map<string, readonly string[]>();
  const derived = [...accounts.users].map(([name, { roles }]) => {
    const key = JSON.stringify(roles);
    const rights = byRoles.getOrInsertComputed(key, () => permissionsOfRoles(roles, accounts));
    return { who: `client:${etcdUserId(name)}`, rights };
  });
  return [...rules.filter(({ who }) => !isEtcdWho(who)), { who: ETCD_CLIENT, rights: [] }, ...derived];
}

/** The id of an etcd user, such as `etcd:alice`. No certificate of a node can have it, and no name turns it into a pattern. */
export function etcdUserId(name: string): NodeId {
  const escaped = name.replace(/[%*,\s\p{Cc}]/gu, (char) => (char === '*' ? '%2A' : encodeURIComponent(char)));
  return `${ETCD_USERS.slice('client:'.length)}${escaped}` as NodeId;
}

function permissionsOfRoles(names: readonly string[], { roles }: EtcdAccounts): readonly string[] {
  if (names.includes(ETCD_ROOT)) return ROOT_PERMISSIONS;
  return [...new Set(names.flatMap((name) => permissionsOfRole(roles.get(name) ?? NO_ROLE)))];
}

function permissionsOfRole(role: EtcdRole): readonly string[] {
  return byRole.getOrInsertComputed(role, () => role.permissions.flatMap(convertPermission));
}

function convertPermission({ permType, key, range_end: end }: EtcdPermission): string[] {
  const range = { from: key, to: end === '\0' ? undefined : end || `${key}\0` };
  return (KINDS[permType] ?? []).map((kind) => keyPermission(kind, range));
}

/** The user that has to exist while authentication is enabled, and the role that allows everything. */
export const ETCD_ROOT = 'root';
/** The reserved keys of the records. */
export const ETCD_ACCOUNT_KEYS = { from: '\0etcd-auth/', to: '\0etcd-auth0' } as const;
const INITIAL: EtcdAuthState = { isEnabled: false, revision: 1, enabledAt: 0 };
const NO_ROLE: EtcdRole = { permissions: [] };
const ROOT_PERMISSIONS = ['read:*', 'write:*', 'watch:*', ADMINISTER];
/** For etcd's READ, WRITE and READWRITE. */
const KINDS: readonly (readonly KeyAccess[])[] = [['read', 'watch'], ['write'], ['read', 'write', 'watch']];
const byRole = new WeakMap<EtcdRole, readonly string[]>();
