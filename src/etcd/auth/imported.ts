import { type EtcdAccountRecord, type EtcdPermission, etcdAccountKey } from '../../access/index.js';
import { FlotillaError, LIMITS } from '../../base/index.js';
import { isStorableName } from './changes.js';
import { isBcryptHash } from './passwords.js';

/** The users and roles in a snapshot of etcd. */
export interface ImportedAuth {
  readonly isEnabled: boolean;
  /** `passwordHash` is bcrypt, or empty for a user without a password. */
  readonly users: readonly {
    readonly name: string;
    readonly passwordHash: string;
    readonly roles: readonly string[];
  }[];
  readonly roles: readonly { readonly name: string; readonly permissions: readonly EtcdPermission[] }[];
}

/**
 * Returns the reserved keys that give a new cluster these users and roles, in key order, and notes for the operator. The same input
 * gives the same bytes.
 *
 * @throws FlotillaError `IMPORT_UNSUPPORTED` for a user or role that is too large
 */
export function importedAuthRecords({ isEnabled, users, roles }: ImportedAuth): {
  readonly records: readonly { readonly key: string; readonly value: Uint8Array }[];
  readonly notes: readonly string[];
} {
  if (!isEnabled && users.length + roles.length === 0) return { records: [], notes: [] };
  const all: EtcdAccountRecord[] = [{ type: 'state', value: { isEnabled, revision: 1, enabledAt: 0 } }];
  const notes = [`${users.length} users and ${roles.length} roles; authentication is ${isEnabled ? 'on' : 'off'}`];
  for (const { name, passwordHash, roles: granted } of users) {
    all.push({ type: 'user', name, value: { password: passwordHash || undefined, roles: [...granted] } });
    if (passwordHash === '' || isBcryptHash(passwordHash)) continue;
    notes.push(`the password hash of ${JSON.stringify(name)} is not supported; set one with \`etcdctl user passwd\``);
  }
  for (const { name, permissions } of roles) {
    const copied = permissions.map(({ permType, key, range_end }) => ({ permType, key, range_end }));
    all.push({ type: 'role', name, value: { permissions: copied } });
  }
  const records = all.map((record) => {
    const value = Buffer.from(JSON.stringify(record.value));
    if (record.type !== 'state' && (!isStorableName(record.name) || value.length > LIMITS.kvValueBytesMax)) {
      const what = `the ${record.type} ${JSON.stringify(record.name.slice(0, 64))}`;
      throw new FlotillaError('IMPORT_UNSUPPORTED', `${what} is too large to be imported; remove it in etcd first`);
    }
    return { key: etcdAccountKey(record), value };
  });
  return { records: records.sort((a, b) => (a.key < b.key ? -1 : 1)), notes };
}
