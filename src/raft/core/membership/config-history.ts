import type { LogEntry, LogIndex } from '../../log-entry.js';
import type { ClusterConfig } from './cluster-config.js';
import { decodeConfig } from './config-codec.js';

/** A configuration and the index of its entry or snapshot. */
export interface IndexedConfig {
  readonly index: LogIndex;
  readonly config: ClusterConfig;
}

/**
 * The configurations in the log and in the snapshot before it. A member uses the newest one, committed or not (Raft
 * dissertation, section 4.1), and returns to the one before when the entry of the newest is overwritten.
 */
export class ConfigHistory {
  /** Never empty; oldest first. */
  private configs: IndexedConfig[];

  constructor(base: IndexedConfig) {
    this.configs = [base];
  }

  get latest(): IndexedConfig {
    return this.configs.at(-1) as IndexedConfig;
  }

  /** The configuration before the latest one; the latest itself when the log no longer has an older one. */
  get previous(): IndexedConfig {
    return this.configs.at(-2) ?? this.latest;
  }

  /** Adds the configuration of an appended entry, if it has one. Its bytes were checked when it arrived. */
  append(entry: LogEntry): void {
    if (entry.type !== 'config') return;
    const config = decodeConfig(entry.data);
    if (config !== undefined) this.configs.push({ index: entry.index, config });
  }

  /** Removes the configurations of entries from `index` on, which were overwritten. */
  truncate(index: LogIndex): void {
    while (this.configs.length > 1 && this.latest.index >= index) this.configs.pop();
  }

  /** The configuration that was in force at `index`. */
  at(index: LogIndex): IndexedConfig {
    const found = this.configs.findLast((candidate) => candidate.index <= index);
    return found ?? (this.configs[0] as IndexedConfig);
  }

  /** Removes configurations that were replaced before `index`, since the log now begins after it. */
  compact(index: LogIndex): void {
    const base = this.at(index);
    this.configs = this.configs.filter((candidate) => candidate === base || candidate.index > index);
  }

  /** Replaces all configurations by that of a snapshot, which has replaced the log. */
  reset(base: IndexedConfig): void {
    this.configs = [base];
  }
}
