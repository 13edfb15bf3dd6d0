import { parseOptions } from '../../../src/config/index.js';
import { leaseFor } from '../../../src/registry/server/handlers.js';

const { lease, raft } = parseOptions({});
/** The time after which QUIC retransmits the first packet of a handshake (RFC 9002, section 6.2.2). */
const HANDSHAKE_MS = 1_000;

/**
 * * The longest time without a write while a majority is healthy: three election timeouts, each of which lasts up to
 * twice as long as the option, and a handshake.
 */
export const WRITE_GAP_MS = 3 * 2 * raft.electionTimeoutMs + HANDSHAKE_MS;

/** A worker that is healthy and connected to a majority is registered after one lease. */
export const REGISTERED_MS = lease.ttlMs;

/** A worker whose timers are late gets a lease of up to this length. */
export const LONGEST_LEASE_MS = leaseFor(lease.ttlMs, Number.POSITIVE_INFINITY);

/**
 * The time for all nodes to learn the new address of a director. Without DNS names, the director that they know must
 * stay this long.
 */
export const KNOWN_MS = 5_000;

/** A client abandons a connection whose other side was lost after `rpc.silenceMs`, which is 5 s. */
export const SILENCE_MS = 6_000;
