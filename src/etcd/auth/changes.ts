/** etcd's rules for changing users and roles. Each function returns the records to write, or throws etcd's error. */
import {
  ETCD_ROOT,
  type EtcdAccountRecord,
  type EtcdAccounts,
  type EtcdPermission,
  type EtcdRole,
  type EtcdUser,
} from '../../access/index.js';
import { etcdError } from '../errors.js';
import { GrpcError, STATUS } from '../grpc/status.js';

/** If they are written in parts, the state after each part is valid. */
export type Changes = readonly EtcdAccountRecord[];

export function enable({ isEnabled, revision, users }: EtcdAccounts): Changes {
  if (isEnabled) return [];
  const root = users.get(ETCD_ROOT);
  if (root === undefined) throw etcdError('rootUserMissing');
  if (!root.roles.includes(ETCD_ROOT)) throw etcdError('rootRoleMissing');
  return [{ type: 'state', value: { isEnabled: true, revision, enabledAt: revision } }];
}

export function disable({ isEnabled, revision, enabledAt }: EtcdAccounts): Changes {
  return isEnabled ? [{ type: 'state', value: { isEnabled: false, revision: revision + 1, enabledAt } }] : [];
}

/** @param password its hash */
export function addUser(accounts: EtcdAccounts, name: string, password: string | undefined): Changes {
  if (name === '') throw etcdError('userEmpty');
  if (accounts.users.has(name)) throw etcdError('userExists');
  checkNew(accounts, name);
  return [{ type: 'user', name, value: { password, roles: [] } }];
}

export function deleteUser(accounts: EtcdAccounts, name: string): Changes {
  if (accounts.isEnabled && name === ETCD_ROOT) throw etcdError('invalidAuthManagement');
  userOf(accounts, name);
  return [{ type: 'user', name }];
}

/** A user that was added without a password stays without one. @param password its hash */
export function changePassword(accounts: EtcdAccounts, name: string, password: string): Changes {
  const user = userOf(accounts, name);
  return [{ type: 'user', name, value: user.password === undefined ? user : { ...user, password } }];
}

export function grantRole(accounts: EtcdAccounts, name: string, role: string): Changes {
  const user = userOf(accounts, name);
  if (role !== ETCD_ROOT) roleOf(accounts, role);
  if (user.roles.includes(role)) return [];
  const roles = [...user.roles, role].sort((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)));
  return [{ type: 'user', name, value: { ...user, roles } }];
}

export function revokeRole(accounts: EtcdAccounts, name: string, role: string): Changes {
  if (accounts.isEnabled && name === ETCD_ROOT && role === ETCD_ROOT) throw etcdError('invalidAuthManagement');
  const user = userOf(accounts, name);
  if (!user.roles.includes(role)) throw etcdError('roleNotGranted');
  return [{ type: 'user', name, value: { ...user, roles: user.roles.filter((other) => other !== role) } }];
}

export function addRole(accounts: EtcdAccounts, name: string): Changes {
  if (name === '') throw etcdError('roleEmpty');
  if (accounts.roles.has(name)) throw etcdError('roleExists');
  checkNew(accounts, name);
  return [{ type: 'role', name, value: { permissions: [] } }];
}

export function deleteRole(accounts: EtcdAccounts, name: string): Changes {
  if (accounts.isEnabled && name === ETCD_ROOT) throw etcdError('invalidAuthManagement');
  roleOf(accounts, name);
  const holders = [...accounts.users].filter(([, { roles }]) => roles.includes(name));
  return [...holders.flatMap(([user]) => revokeRole(accounts, user, name)), { type: 'role', name }];
}

export function grantPermission(accounts: EtcdAccounts, name: string, permission: EtcdPermission | undefined): Changes {
  if (permission === undefined) throw etcdError('permissionNotGiven');
  const { key, range_end: end } = permission;
  if (key === '' || (end !== '' && end !== '\0' && end <= key)) throw etcdError('invalidAuthManagement');
  const old = roleOf(accounts, name).permissions;
  const at = old.findIndex((other) => other.key === key && other.range_end === end);
  if (at === -1 && old.length >= PERMISSIONS_MAX) throw limitError(`a role has at most ${PERMISSIONS_MAX} permissions`);
  const permissions = at === -1 ? [...old, permission] : old.map((other, i) => (i === at ? permission : other));
  permissions.sort((a, b) => Number(a.key > b.key) - Number(a.key < b.key));
  return [{ type: 'role', name, value: { permissions } }];
}

export function revokePermission(accounts: EtcdAccounts, name: string, key: string, end: string): Changes {
  const old = roleOf(accounts, name).permissions;
  const permissions = old.filter((other) => other.key !== key || other.range_end !== end);
  if (permissions.length === old.length) throw etcdError('permissionNotGranted');
  return [{ type: 'role', name, value: { permissions } }];
}

export function userOf({ users }: EtcdAccounts, name: string): EtcdUser {
  const user = users.get(name);
  if (user === undefined) throw etcdError('userNotFound');
  return user;
}

export function roleOf({ roles }: EtcdAccounts, name: string): EtcdRole {
  const role = roles.get(name);
  if (role === undefined) throw etcdError('roleNotFound');
  return role;
}

function checkNew({ users, roles }: EtcdAccounts, name: string): void {
  if (!isStorableName(name)) {
    throw new GrpcError(STATUS.invalidArgument, `flotilla: a name is UTF-8 of at most ${NAME_BYTES_MAX} bytes`);
  }
  if (users.size + roles.size >= ACCOUNTS_MAX) throw limitError(`there are at most ${ACCOUNTS_MAX} users and roles`);
}

export function isStorableName(name: string): boolean {
  return Buffer.byteLength(name) <= NAME_BYTES_MAX && name.isWellFormed();
}

function limitError(limit: string): GrpcError {
  return new GrpcError(STATUS.resourceExhausted, `flotilla: ${limit}`);
}

/** A token contains the name, and has to fit into a header. */
const NAME_BYTES_MAX = 512;
/** Each change makes every director derive all rules again. */
const ACCOUNTS_MAX = 5_000;
const PERMISSIONS_MAX = 1_000;
