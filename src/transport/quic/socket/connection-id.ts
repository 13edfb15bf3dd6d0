import type { Random } from '../../../base/index.js';

export const CONNECTION_ID_BYTES = 20;

/**
 * Makes a connection id of this node. It is random, and ends with a mark if the node wants long packets in fragments. So both
 * sides know it from the first packet on, when they have to choose their packet size, and the handshake authenticates it (RFC 9000,
 * section 7.3).
 */
export function newConnectionId(random: Random, takesFragments: boolean): Buffer {
  const id = Buffer.from(random.bytes(CONNECTION_ID_BYTES));
  if (takesFragments) MARK.copy(id, MARK_AT);
  return id;
}

/** Whether the peer that has chosen this id wants long packets in fragments. */
export function takesFragments(id: Uint8Array): boolean {
  return id.length === CONNECTION_ID_BYTES && MARK.equals(id.subarray(MARK_AT));
}

/** The last byte is the version of the fragments' format. */
const MARK = Buffer.from('frag\x01', 'latin1');
const MARK_AT = CONNECTION_ID_BYTES - MARK.length;
