import type { WorkerRegistration } from './worker-record.js';

type MethodsAndTags = Pick<WorkerRegistration, 'methods' | 'tags' | 'unready'>;

/** Approximate size of a worker's record in a message, rounded up. Methods and tags are what makes it large. */
export function recordBytes(worker: MethodsAndTags): number {
  return known.getOrInsertComputed(worker, () => {
    const texts = [...worker.methods.map(({ name }) => name), ...Object.entries(worker.tags).flat()];
    for (const { currentName } of worker.methods) if (currentName !== undefined) texts.push(currentName);
    if (worker.unready !== undefined) texts.push(worker.unready);
    return texts.reduce((sum, text) => sum + Buffer.byteLength(text) + TEXT_BYTES, RECORD_BYTES);
  });
}

/** Records never change, and each is sent to all clients. */
const known = new WeakMap<MethodsAndTags, number>();
const RECORD_BYTES = 512;
const TEXT_BYTES = 40;
