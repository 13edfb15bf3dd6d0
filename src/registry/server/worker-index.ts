import type { LeasedWorker } from './worker-codec.js';

/** Finds workers by a key that several of them may have. */
export class WorkerIndex {
  private readonly keyOf: (worker: LeasedWorker) => string;
  private readonly workersByKey = new Map<string, Set<LeasedWorker>>();

  constructor(keyOf: (worker: LeasedWorker) => string) {
    this.keyOf = keyOf;
  }

  get(key: string): readonly LeasedWorker[] {
    return [...(this.workersByKey.get(key) ?? [])];
  }

  add(worker: LeasedWorker): void {
    const key = this.keyOf(worker);
    this.workersByKey.getOrInsertComputed(key, () => new Set()).add(worker);
  }

  delete(worker: LeasedWorker): void {
    const key = this.keyOf(worker);
    const workers = this.workersByKey.get(key);
    workers?.delete(worker);
    if (workers?.size === 0) this.workersByKey.delete(key);
  }
}
