import { Worker, type WorkerOptions } from 'node:worker_threads';

/**
 * Starts a worker thread without the expression that bundlers look for. If Turbopack cannot compute the file of a thread, it
 * compiles every file of the package's folder, and fails at the type declarations.
 */
export function createThread(fileOrSource: URL | string, options: WorkerOptions): Worker {
  return Reflect.construct(Worker, [fileOrSource, options]);
}
