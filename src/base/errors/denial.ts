import type { NodeId, NodeRole } from '../identity.js';

/**
 * The identity in the denied certificate that has ended a connection, if one has. A close code does not distinguish a denied
 * certificate from an invalid one, so only the message shows it.
 */
export function deniedIn(message: string): { readonly role: NodeRole; readonly id: NodeId } | undefined {
  const [, role, id] = /the certificate of (client|worker|director) (\S+) is on the deny list/.exec(message) ?? [];
  return role === undefined ? undefined : { role: role as NodeRole, id: id as NodeId };
}
