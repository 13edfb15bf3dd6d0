import type { ImportedAuth } from '../auth/imported.js';
import { flag, integer, key, message, repeated, text } from '../protobuf/schema.js';
import { type BoltReader, damaged, decodeEntry } from './bolt-reader.js';

/** Reads etcd's users and roles, and whether authentication is on. @throws MalformedBytes */
export function readAccounts(database: BoltReader): ImportedAuth {
  const isEnabled = [...database.entries('auth')].some(
    (entry) => entry.key.toString() === 'authEnabled' && entry.value[0] === 1,
  );
  const users = Array.from(database.entries('authUsers'), (entry) => {
    const { name, password, roles, options } = decodeEntry(USER, entry, 'a user');
    return { name, passwordHash: options?.no_password === true ? '' : password, roles };
  });
  const roles = Array.from(database.entries('authRoles'), (entry) => {
    const { name, keyPermission } = decodeEntry(ROLE, entry, 'a role');
    const permissions = keyPermission.map(({ permType, key, range_end }) => {
      if (permType !== 0 && permType !== 1 && permType !== 2) throw damaged('a permission has an unknown type');
      return { permType, key, range_end } as const;
    });
    return { name, permissions };
  });
  return { isEnabled, users, roles };
}

/** From `api/authpb/auth.proto`. */
const OPTIONS = { no_password: flag(1) } as const;
const PERMISSION = { permType: integer(1), key: key(2), range_end: key(3) } as const;
export const USER = {
  name: text(1),
  password: text(2),
  roles: repeated(text(3)),
  options: message(4, () => OPTIONS),
} as const;
export const ROLE = { name: text(1), keyPermission: repeated(message(2, () => PERMISSION)) } as const;
