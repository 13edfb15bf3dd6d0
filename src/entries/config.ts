/** The export `flotilla-rpc/config`: configuration files, presets, and the documentation of all options. */
export {
  type ConfigFile,
  loadConfigFile,
  mergeOptions,
  OPTION_DOCS,
  type OptionDoc,
  PRESET_NAMES,
  PRESETS,
  parseConfig,
} from '../config/index.js';
