export { optionWarnings } from './check-combinations.js';
export { withoutCompatibility } from './compatibility.js';
export { type ConfigFile, loadConfigFile, parseConfig } from './config-file.js';
export { CONNECTIONS_PER_PEER } from './connection-limits.js';
export {
  bufferBytesMax,
  channelSettings,
  classTimeoutsMs,
  endpointSettings,
  schedulerSettings,
} from './endpoint-settings.js';
export { mergeOptions } from './merge-options.js';
export { OPTION_DOCS, type OptionDoc, type OptionRole } from './option-docs.js';
export { checkOptionTypes, checkServices, requireFactory } from './option-types.js';
export {
  type ClientSettings,
  parseClientOptions,
  parseOptions,
  parseTransportOptions,
  parseWorkerOptions,
  type WorkerSettings,
} from './parse-options.js';
export { PRESET_NAMES, PRESET_TEXTS, PRESETS, type PresetName } from './presets.js';
export { definedOnly, numberOption, type OwnOptions, optionGroups, parseDirectors } from './role-options.js';
export type { BackupSettings } from './schema/backup.js';
export { type CompressionSettings, STRATEGY_NAMES, type StrategyName } from './schema/calls.js';
export { type GossipSettings, gossipNodeOptions } from './schema/gossip.js';
export type { MetadataSettings } from './schema/metadata.js';
export type {
  BackoffSettings,
  BalancingSettings,
  ClientGroups,
  Options,
  Settings,
  WorkerGroups,
} from './schema/options.js';
export type { RaftSettings } from './schema/raft.js';
export { directorCompression, replyCompression, serverLimits } from './server-settings.js';
