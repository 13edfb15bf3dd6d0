export type { Blockage, WatchedWorker } from './busy-detector.js';
export { BUSY_NOTICE_BYTE, isAuthenticNotice, readBusyNotice } from './busy-notice.js';
export { systemClock } from './clock.js';
export { systemCrc32 } from './crc32.js';
export { listenOn } from './listen.js';
export { LongChunks } from './long-chunks.js';
export { systemBusyMs, systemLoopMeter } from './loop-meter.js';
export { heapBytesMax, letHeapGrow, systemMemoryBytes } from './memory.js';
export { hasIpv6, resolveHost } from './network.js';
export { isOwnHost } from './own-host.js';
export { endLongQueues, HttpTurns, PacedSocket, paceServer } from './paced-http.js';
export { systemRandom } from './random.js';
export {
  LOG_LEVELS,
  type LogLevel,
  levelOfEnvironment,
  type StandardLoggerOptions,
  standardLogger,
} from './standard-logger.js';
export { syncFile, syncFileData, syncNameOf, syncNameOfSync } from './sync-directory.js';
export { isMissingFile, readLines, readText, readTextSync, type TextFormat } from './text-file.js';
export { startWatchdog, type Watch, type WatchdogOptions, type WatchHandlers, watchHandlers } from './watchdog.js';
