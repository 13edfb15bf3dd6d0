import { FlotillaError } from '../base/index.js';
import type { Settings } from './schema/options.js';

/**
 * Checks constraints between options. The range of a single option is in its schema.
 *
 * @throws FlotillaError `OPTION_INVALID`: `option raft.heartbeatIntervalMs is 400; allowed: up to half of
 * raft.electionTimeoutMs (600)`
 */
export function checkContradictions(settings: Settings): void {
  const broken = rulesOf(settings).filter(({ holds }) => !holds);
  if (broken.length === 0) return;
  const messages = broken.map(({ key, value, allowed }) => `option ${key} is ${value}; allowed: ${allowed}`);
  throw new FlotillaError('OPTION_INVALID', messages.join('; '));
}

/** A constraint that one option puts on another. */
interface Rule {
  readonly key: string;
  readonly value: number | undefined;
  readonly holds: boolean;
  readonly allowed: string;
}

function rulesOf({ transport, network, raft, gossip }: Settings): readonly Rule[] {
  const { idleTimeoutMs, connectionWindowBytes, streamWindowBytes } = transport;
  const keepAlive = (key: string, value: number | undefined): Rule => ({
    key,
    value,
    holds: value === undefined || value < idleTimeoutMs,
    allowed: `0 (off) or less than transport.idleTimeoutMs (${idleTimeoutMs})`,
  });
  return [
    keepAlive('transport.keepAliveMs', transport.keepAliveMs),
    keepAlive('network.control.keepAliveMs', network.control.keepAliveMs),
    keepAlive('network.data.keepAliveMs', network.data.keepAliveMs),
    keepAlive('network.bulk.keepAliveMs', network.bulk.keepAliveMs),
    {
      key: 'transport.streamWindowBytes',
      value: streamWindowBytes,
      holds: streamWindowBytes <= connectionWindowBytes,
      allowed: `up to transport.connectionWindowBytes (${connectionWindowBytes})`,
    },
    {
      key: 'raft.heartbeatIntervalMs',
      value: raft.heartbeatIntervalMs,
      holds: raft.heartbeatIntervalMs * 2 <= raft.electionTimeoutMs,
      allowed: `up to half of raft.electionTimeoutMs (${raft.electionTimeoutMs})`,
    },
    {
      key: 'raft.inFlightBytesMax',
      value: raft.inFlightBytesMax,
      holds: raft.inFlightBytesMax >= raft.appendBytesMax,
      allowed: `at least raft.appendBytesMax (${raft.appendBytesMax})`,
    },
    {
      key: 'gossip.probeTimeoutMs',
      value: gossip.probeTimeoutMs,
      holds: gossip.probeTimeoutMs <= gossip.probeIntervalMs,
      allowed: `up to gossip.probeIntervalMs (${gossip.probeIntervalMs})`,
    },
  ];
}

/**
 * Returns warnings about option combinations that are valid but probably unintended. A director logs them at startup.
 */
export function optionWarnings({ raft }: Pick<Settings, 'raft'>): string[] {
  const { strategy, flushPolicy } = raft.persistence;
  const warnings: string[] = [];
  if (strategy === 'memFirst' && flushPolicy === 'immediate') {
    warnings.push(
      'raft.persistence: "memFirst" with the flush policy "immediate" calls fsync as often as "diskFirst", but can still ' +
        'lose acknowledged writes: use "diskFirst", or the policy "batch"',
    );
  }
  if (raft.heartbeatIntervalMs * 3 > raft.electionTimeoutMs) {
    warnings.push('raft.electionTimeoutMs is less than three heartbeats: two lost packets cause an election');
  }
  return warnings;
}
