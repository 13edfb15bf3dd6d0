export { crc32 as systemCrc32 } from 'node:zlib';
export { archivedSource } from './archived-source.js';
export { bufferAllOutput, droppedLines, isOutputBehind, writeToStderr } from './bounded-output.js';
export type { BlockedPeriod, WatchedWorker } from './busy-detector.js';
export { BUSY_NOTICE_BYTE, isAuthenticNotice, readBusyNotice } from './busy-notice.js';
export { cgroupCores, type ReadFile } from './cgroup.js';
export { ChunkScheduler } from './chunk-scheduler.js';
export { certificateDateMs, systemClock } from './clock.js';
export { createThread } from './create-thread.js';
export { deferringWith } from './deferring.js';
export { listenOn } from './listen.js';
export { systemBusyMs, systemLoopMeter } from './loop-meter.js';
export { heapBytesMax, letHeapGrow, systemHeap, systemMemoryBytes } from './memory.js';
export { hasIpv6, resolveHost } from './network.js';
export { openFilesMax } from './open-files.js';
export { isOwnHost } from './own-host.js';
export { HttpScheduler, limitPipelining, PacedSocket, paceServer } from './paced-http.js';
export { systemRandom } from './random.js';
export {
  LOG_LEVELS,
  type LogLevel,
  levelOfEnvironment,
  type StandardLoggerOptions,
  standardLogger,
} from './standard-logger.js';
export { syncFile, syncFileData, syncNameOf, syncNameOfSync } from './sync-directory.js';
export { isMissingFile, readText, readTextSync } from './text-file.js';
export { readLines } from './text-lines.js';
export {
  clearTimeout,
  loadWithRealTimers,
  nextIteration,
  nextTick,
  performance,
  queueMicrotask,
  realDateMs,
  setImmediate,
  setTimeout,
  sleep,
} from './time/real-timers.js';
export { type StartHandlerWatch, startWatchdog, type Watch, type WatchdogOptions, watchHandlers } from './watchdog.js';
