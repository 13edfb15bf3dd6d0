/** The export `flotilla-rpc/system`: the clock, entropy and logger of a process, and settings that affect the whole process. */
export {
  type LogLevel,
  letHeapGrow,
  type StandardLoggerOptions,
  standardLogger,
  startWatchdog,
  systemClock,
  systemRandom,
  type WatchdogOptions,
} from '../system/index.js';
