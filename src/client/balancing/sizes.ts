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
}

/** @param warmMax the option `warmConnections` */
export function clientSizes(
  { balancing, transport }: Pick<ClientSettings, 'balancing' | 'transport'>,
  warmMax: number,
): ClientSizes {
  const { subsetSize = SUBSET_SIZE } = balancing;
  const connectedMax = Math.max(1, Math.floor(transport.connectionsMax * WORKERS_SHARE));
  // Queued calls occupy the connections of a whole subset, and must leave some to other calls.
  const sizeMax = Math.ceil(connectedMax * SUBSET_SHARE);
  const meshMax = subsetSize === 0 ? connectedMax : Math.min(connectedMax, Math.max(2 * subsetSize, warmMax));
  return { connectedMax, meshMax, sizeMin: subsetSize === 0 ? sizeMax : subsetSize, sizeMax };
}

/** The default of `balancing.subsetSize`. */
const SUBSET_SIZE = 16;
/** The rest is for directors, for connections that are being replaced, and for the callers of a worker's own socket. */
const WORKERS_SHARE = 3 / 4;
const SUBSET_SHARE = 3 / 4;
