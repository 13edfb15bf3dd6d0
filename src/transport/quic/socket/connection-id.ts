import type { Random } from '../../../base/index.js';

export const CONNECTION_ID_BYTES = 20;

/**
 * Creates a connection id for this node. It is random, and ends with a marker if the node requests long packets. Both
 * sides thus know of the request from the first packet, when they must choose their packet size, and the handshake
 * authenticates it (RFC 9000, section 7.3).
 */
export function newConnectionId(random: Random, supportsFragments: boolean): Buffer {
  const id = Buffer.from(random.bytes(CONNECTION_ID_BYTES));
  if (supportsFragments) MARK.copy(id, MARK_AT);
  return id;
}

/** Whether the peer that chose this id requests long packets. */
export function supportsFragments(id: Uint8Array): boolean {
  return id.length === CONNECTION_ID_BYTES && MARK.equals(id.subarray(MARK_AT));
}

/** The last byte is the version of the fragment format. */
const MARK = Buffer.from('frag\x01', 'latin1');
const MARK_AT = CONNECTION_ID_BYTES - MARK.length;
