export {
  type AttachedImplementation,
  type Attachment,
  grantCommand,
  grantToWorkers,
  isAttached,
  requiredPermissions,
  type WorkerHost,
} from './attachment.js';
export type { WorkerOptions } from './options.js';
export {
  exportedImplementations,
  inThreads,
  isThreaded,
  THREADS_MAX,
  type ThreadOptions,
} from './threads/in-threads.js';
export { Worker, type WorkerCounters } from './worker.js';
