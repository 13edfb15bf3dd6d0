export {
  type AttachedImplementation,
  type Attachment,
  grantCommand,
  grantToWorkers,
  isAttached,
  requiredPermissions,
  type WorkerHost,
} from './attachment.js';
export { type LifecycleContext, type LifecycleHooks, lifecycle } from './lifecycle.js';
export type { WorkerOptions } from './options.js';
export { Probes } from './probes.js';
export { isReadiness, type Readiness, type ReadinessOptions, readiness } from './readiness/readiness.js';
export { HandlerPools } from './threads/handler-pools.js';
export { importModule } from './threads/import-module.js';
export {
  exportedImplementations,
  inProcesses,
  inThreads,
  isThreaded,
  type ProcessOptions,
  THREADS_MAX,
  type ThreadOptions,
} from './threads/in-threads.js';
export { inspectWorker, parseInspectorLine } from './threads/inspector-line.js';
export { addLocation } from './threads/load-error.js';
export { killTree } from './threads/process-tree.js';
export { importSetup, shareSetupWithRunners } from './threads/setup-module.js';
export { onRunnerExit } from './threads/teardown.js';
export { Worker, type WorkerCounters } from './worker.js';
