import type { Settings } from './parse-options.js';

/**
 * Combinations of options that are allowed, but do not do what they seem to do. Each is a sentence that says what to do instead. A
 * node writes them to its log when it starts.
 */
export function mistakesIn({ raft }: Pick<Settings, 'raft'>): string[] {
  const isEarly = raft.persistence.strategy === 'memFirst' && raft.persistence.flushPolicy === 'immediate';
  const isTight = raft.heartbeatIntervalMs * 3 > raft.electionTimeoutMs;
  return [
    ...(isEarly
      ? [
          'raft.persistence: "memFirst" with the flush policy "immediate" syncs the disk as often as "diskFirst", and can lose ' +
            'acknowledged writes all the same: use "diskFirst", or the policy "batch"',
        ]
      : []),
    ...(isTight ? ['raft.electionTimeoutMs is less than three heartbeats: two lost packets cause an election'] : []),
    ...(raft.persistence.journal ? ['raft.persistence.journal is deprecated and has no effect: remove it'] : []),
  ];
}
