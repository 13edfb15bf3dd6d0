import { parseOptions } from '../../../src/config/index.js';
import { leaseFor } from '../../../src/registry/server/handlers.js';

const { lease, raft } = parseOptions({});
/** The time after which QUIC sends the first packet of a handshake again (RFC 9002, section 6.2.2). */
const HANDSHAKE_MS = 1_000;

/**
 * The longest time without a write while a majority is well: three election timeouts, each of which lasts up to twice as long as the
 * option, and a handshake.
 */
export const WRITE_GAP_MS = 3 * 2 * raft.electionTimeoutMs + HANDSHAKE_MS;

/** A worker that is well and connected with a majority is registered after one lease. */
export const REGISTERED_MS = lease.ttlMs;

/** A worker whose timers are late gets a lease of up to this length. */
export const LONGEST_LEASE_MS = leaseFor(lease.ttlMs, Number.POSITIVE_INFINITY);

/** The time in which all nodes learn where a director is that has moved. Without names, the one that they know must stay so long. */
export const KNOWN_MS = 5_000;
