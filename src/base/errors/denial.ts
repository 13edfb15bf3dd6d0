import type { NodeRole } from '../identity.js';

/**
 * The role of the denied certificate that has ended a connection, if one has. A close code does not distinguish a denied
 * certificate from an invalid one, so only the message shows it.
 */
export function deniedRoleIn(message: string): NodeRole | undefined {
  return /the certificate of (client|worker|director) \S+ is on the deny list/.exec(message)?.[1] as
    | NodeRole
    | undefined;
}
