import type { WorkerRegistration } from '../worker-record.js';

type Described = Pick<WorkerRegistration, 'methods' | 'tags'>;

/** About how many bytes the record of a worker takes in a message, rather more. Methods and tags are what makes it long. */
export function recordBytes(worker: Described): number {
  let bytes = known.get(worker);
  if (bytes === undefined) {
    const texts = [...worker.methods.map(({ name }) => name), ...Object.entries(worker.tags).flat()];
    bytes = texts.reduce((sum, text) => sum + Buffer.byteLength(text) + TEXT_BYTES, RECORD_BYTES);
    known.set(worker, bytes);
  }
  return bytes;
}

/** Records never change, and each is sent to all clients. */
const known = new WeakMap<Described, number>();
const RECORD_BYTES = 512;
const TEXT_BYTES = 40;
