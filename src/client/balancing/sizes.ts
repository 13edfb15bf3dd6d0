import type { ClientSettings } from '../../config/index.js';

/** The numbers of workers that a client uses. */
export interface ClientSizes {
  /** How many it may be connected to at a time. */
  readonly connectedMax: number;
  /** Up to this many, it uses all of them and keeps its connections. */
  readonly meshMax: number;
  /** The bounds on the size of a subset. */
  readonly sizeMin: number;
  readonly sizeMax: number;
  /** How many workers outside a subset it asks for slots at a time. */
  readonly searchSize: number;
}

/** @param warmMax the option `warmConnections` */
export function clientSizes(
  { balancing, transport }: Pick<ClientSettings, 'balancing' | 'transport'>,
  warmMax: number,
): ClientSizes {
  const { subsetSize } = balancing;
  const reserved = Math.max(RESERVED_MIN, Math.ceil(transport.connectionsMax * RESERVED_SHARE));
  const connectedMax = Math.max(1, transport.connectionsMax - reserved);
  // Queued calls occupy the connections of a whole subset, and must leave some to other calls.
  const sizeMax = Math.ceil(connectedMax * SUBSET_SHARE);
  const searchSize = Math.max(1, Math.min(SEARCH_SIZE, Math.floor((connectedMax - sizeMax) / 2)));
  const meshMax = subsetSize === 0 ? connectedMax : Math.min(connectedMax, Math.max(2 * subsetSize, warmMax));
  return { connectedMax, meshMax, sizeMin: subsetSize === 0 ? sizeMax : subsetSize, sizeMax, searchSize };
}

/** The workers that one step of a search for a free slot asks. Each may cost a handshake. */
const SEARCH_SIZE = 5;
/** For directors, for connections that are being replaced, and for the callers of a worker's own socket. */
const RESERVED_SHARE = 1 / 8;
const RESERVED_MIN = 2;
const SUBSET_SHARE = 3 / 4;
