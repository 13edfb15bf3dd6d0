import { type NodeRole, nodeId, type PeerIdentity, Prng } from '../../base/index.js';
import { parseOptions, schedulerSettings } from '../../config/index.js';
import { systemClock } from '../../system/index.js';
import { TrafficClassScheduler } from '../../transport/index.js';
import { MemoryNetwork, type MemoryNetworkOptions } from '../../transport/memory/index.js';

/**
 * Creates a `MemoryNetwork` with defaults: the system clock, a generator with a fixed seed, no latency or loss, and the
 * send scheduler, limits and timeouts that a node has by default. Pass a `SimulatedClock` to run in virtual time.
 */
export function createMemoryNetwork(options: Partial<MemoryNetworkOptions> = {}): MemoryNetwork {
  const settings = parseOptions();
  const { streamsMax, idleTimeoutMs, handshakeTimeoutMs, earlyData } = settings.transport;
  const scheduling = schedulerSettings(settings);
  return new MemoryNetwork({
    clock: systemClock,
    random: new Prng('memory network'),
    scheduler: () => new TrafficClassScheduler(scheduling),
    latencyMs: 0,
    windowBytes: WINDOW_BYTES,
    streamWindowBytes: WINDOW_BYTES,
    datagramLossRate: 0,
    streamsMax,
    idleTimeoutMs,
    handshakeTimeoutMs,
    earlyData,
    ...options,
  });
}

/**
 * Creates an identity without a certificate, for the endpoints of a `MemoryNetwork`. The fingerprint depends only on
 * role and id.
 *
 * @throws FlotillaError `ID_INVALID`
 */
export function testIdentity(role: NodeRole, id: string, notAfterMs = Number.MAX_SAFE_INTEGER): PeerIdentity {
  const fingerprint = Buffer.from(`${role}/${id}`).toString('hex').padEnd(64, '0').slice(0, 64);
  return { id: nodeId(id), role, notAfterMs, fingerprint };
}

const WINDOW_BYTES = 256 * 1_024;
