/** The timeouts of the nodes that process tests start. The watchdog needs none here, because it counts CPU time. */
import { mergeOptions, type Options } from '../../../src/config/index.js';

/** For tests of failure detection, or of the defaults. */
export const PRODUCTION_TIMEOUTS = {} satisfies Options;

/**
 * For tests that kill or restart directors. Elections and connections keep their defaults, because those tests wait for them.
 * Every release must accept these options, for the upgrade tests.
 */
export const FAILOVER_TIMEOUTS = {
  lease: { ttlMs: 60_000 },
  gossip: { suspicionMult: 60 },
  raft: { diskStallMs: 60_000, proposeTimeoutMs: 60_000 },
} satisfies Options;

/** The patient timeouts that apply to a client. */
export const PATIENT_CLIENT_TIMEOUTS = {
  transport: { handshakeTimeoutMs: 30_000, idleTimeoutMs: 120_000 },
  rpc: { timeoutMs: 120_000, silenceMs: 60_000 },
} satisfies Options;

/** The default: a CPU-starved node does not count as failed. */
export const PATIENT_TIMEOUTS = mergeOptions(undefined, FAILOVER_TIMEOUTS, {
  ...PATIENT_CLIENT_TIMEOUTS,
  // A new cluster waits this long if its first campaign fails, so a larger value would slow tests down.
  raft: { electionTimeoutMs: 2_000 },
});
