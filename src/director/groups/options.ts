/**
 * Creates the complete options of Raft groups and of the network between directors. They combine user settings with
 * fixed limits.
 */
import { LIMITS } from '../../base/index.js';
import type { CompressionSettings, RaftSettings } from '../../config/index.js';
import type { PeerNetworkOptions, RaftGroupOptions } from '../../raft/index.js';

export function groupOptions(settings: RaftSettings): RaftGroupOptions {
  const { persistence, batch, read, snapshot } = settings;
  const { flushPolicy, flushThreshold, flushIntervalMs } = persistence;
  return {
    raft: {
      electionTimeoutMs: settings.electionTimeoutMs,
      heartbeatIntervalMs: settings.heartbeatIntervalMs,
      quietAfterMs: settings.quietAfterMs === 0 ? Number.POSITIVE_INFINITY : settings.quietAfterMs,
      clockDriftMax: settings.clockDriftMax,
      diskStallMs: settings.diskStallMs,
      appendBytesMax: settings.appendBytesMax,
      inFlightEntriesMax: settings.inFlightEntriesMax,
      inFlightBytesMax: settings.inFlightBytesMax,
      uncommittedBytesMax: settings.uncommittedBytesMax,
      applyBytesMax: 4 * MiB,
      readsPendingMax: 65_536,
    },
    persistence: persistence.strategy,
    flush:
      flushPolicy === 'immediate'
        ? { type: 'immediate' }
        : { type: 'batch', threshold: flushThreshold, intervalMs: flushIntervalMs },
    batch,
    read: { sizeThreshold: read.sizeThreshold, timeThresholdMs: read.timeThresholdMs },
    snapshot: {
      logBytes: snapshot.logBytes,
      logEntries: snapshot.logEntries,
      keepEntries: snapshot.keepEntries,
      keepBytes: 16 * MiB,
    },
    commandBytesMax: LIMITS.kvCommandBytesMax,
    queueBytesMax: 64 * MiB,
    readsMax: 65_536,
    proposeTimeoutMs: settings.proposeTimeoutMs,
    applySliceMs: 8,
  };
}

export function peerNetworkOptions(
  { snapshot, electionTimeoutMs, heartbeatIntervalMs, heartbeatWindowMs }: RaftSettings,
  compression: CompressionSettings,
): PeerNetworkOptions {
  return {
    // Four times the in-flight byte limit of one group.
    peerBytesMax: 16 * MiB,
    processBytesMax: 64 * MiB,
    // A leader needs answers within an election timeout anyway.
    connectMsMax: Math.max(1_000, electionTimeoutMs),
    pingAfterMs: 500,
    silenceMsMax: 2_000,
    aliveIntervalMs: heartbeatIntervalMs,
    aliveTimeoutMs: electionTimeoutMs,
    heartbeatWindowMs,
    compressAboveBytes: compression.replication,
    snapshot: {
      bytesPerSecond: snapshot.bytesPerSecond === 0 ? Number.POSITIVE_INFINITY : snapshot.bytesPerSecond,
      chunkBytes: snapshot.chunkBytes,
      compressAboveBytes: compression.snapshots,
      receiversMax: 4,
      stallMs: 10_000,
      attemptsMax: 8,
    },
  };
}

const MiB = 2 ** 20;
