import type { Options } from './schema/options.js';

export const PRESET_NAMES = ['local', 'lan', 'cloud', 'wan', 'development'] as const;

export type PresetName = (typeof PRESET_NAMES)[number];

/** The purpose of each preset, for the book. */
export const PRESET_TEXTS: Readonly<Record<PresetName, string>> = {
  local: 'All processes run on one machine. Failures are detected within about a second.',
  lan: 'One datacentre or office network. The defaults, plus limits per traffic class.',
  cloud:
    'Several zones of one provider. Connections survive short stalls and load balancers; large messages are compressed.',
  wan: 'Several regions. Windows and timeouts suit high latency, congestion control is BBR, and messages above 1 KiB are compressed.',
  development: 'A debugger may pause a process for minutes before others treat it as failed.',
};

/**
 * The options that each preset sets; all others keep their defaults. Control has a small window because its messages
 * are small. The data window holds batches, and the bulk window whole snapshots: with a window below 1.2 times the
 * largest payload, the sender must wait for round trips.
 */
export const PRESETS: Readonly<Record<PresetName, Options>> = {
  local: {
    transport: { idleTimeoutMs: '5s', keepAliveMs: '1s', handshakeTimeoutMs: '3s' },
    network: { isolation: 'streams' },
    rpc: { timeoutMs: '10s' },
    reconnect: { baseMs: 20, maxMs: '1s' },
    lease: { ttlMs: '1s' },
    raft: { electionTimeoutMs: 300, heartbeatIntervalMs: 75 },
    gossip: { profile: 'local' },
  },
  lan: {
    network: {
      control: { windowBytes: '2MiB', streamsMax: 500 },
      data: { windowBytes: '6MiB' },
      bulk: { windowBytes: '32MiB', concurrentCallsMax: 16 },
    },
  },
  cloud: {
    transport: { idleTimeoutMs: '1m', keepAliveMs: '15s' },
    network: {
      control: { windowBytes: '2MiB', streamsMax: 500 },
      data: { windowBytes: '12MiB' },
      bulk: { windowBytes: '64MiB', concurrentCallsMax: 8 },
    },
    reconnect: { baseMs: 100, maxMs: '10s' },
    lease: { ttlMs: '6s' },
    raft: { electionTimeoutMs: '1s', heartbeatIntervalMs: 250, read: { timeThresholdMs: 50 } },
    gossip: { suspicionMult: 5 },
    compression: { requests: 'auto', responses: 'auto', streams: 'auto' },
  },
  wan: {
    transport: {
      congestionControl: 'bbr',
      longPackets: 'bulk',
      idleTimeoutMs: '2m',
      keepAliveMs: '20s',
      handshakeTimeoutMs: '15s',
      streamWindowBytes: '16MiB',
      connectionWindowBytes: '64MiB',
    },
    network: {
      control: { windowBytes: '4MiB', streamsMax: 500 },
      data: { windowBytes: '60MiB' },
      bulk: { windowBytes: '128MiB', timeoutMs: '5m', concurrentCallsMax: 4 },
    },
    rpc: { timeoutMs: '1m', silenceMs: '15s' },
    retry: { backoff: { baseMs: 100, maxMs: '5s' } },
    reconnect: { baseMs: 200, maxMs: '30s' },
    lease: { ttlMs: '15s' },
    raft: {
      electionTimeoutMs: '3s',
      heartbeatIntervalMs: 500,
      diskStallMs: '10s',
      appendBytesMax: '1MiB',
      inFlightBytesMax: '32MiB',
      inFlightEntriesMax: 8_192,
      batch: { sizeThreshold: 512, timeThresholdMs: 5 },
      read: { timeThresholdMs: 100 },
    },
    gossip: { profile: 'wan' },
    outlier: { ejectionBaseMs: '5s', ejectionMaxMs: '2m' },
    compression: { aboveBytes: '1KiB', requests: 'auto', responses: 'auto', streams: 'auto', replication: 'auto' },
  },
  development: {
    transport: { idleTimeoutMs: '10m', keepAliveMs: '30s', handshakeTimeoutMs: '1m' },
    network: { isolation: 'streams' },
    rpc: { timeoutMs: '10m', silenceMs: '10m' },
    reconnect: { maxMs: '1s' },
    lease: { ttlMs: '5m' },
    raft: { electionTimeoutMs: '30s', heartbeatIntervalMs: '1s', diskStallMs: '5m' },
    gossip: { probeIntervalMs: '5s', suspicionMult: 60 },
    outlier: { consecutiveFailures: 0 },
  },
};
