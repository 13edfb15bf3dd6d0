/** A module for a pool that also exports hooks. They store a key that shows where they have run. */
import { isMainThread } from 'node:worker_threads';
import { defineService, implement, lifecycle, serverStream } from '../../../src/index.js';
import { jobOf } from '../../../src/jobs/index.js';

export const Steps = defineService('steps', { run: serverStream<number, Uint8Array>({ idempotent: true }) });

export const steps = implement(Steps, {
  async *run(bytes, context) {
    const before = jobOf<Uint8Array>(context)?.progress;
    if (before !== undefined) return before.map((byte) => byte + 1);
    yield new Uint8Array(bytes).fill(1);
    throw new Error('the first attempt fails');
  },
});

export const hooks = lifecycle('marks', {
  permissions: ['write:marks/*'],
  onStart: ({ id, client }) => client.metadata.put(`marks/start/${id}/${process.pid}/${isMainThread}`, ''),
  onDrain: ({ id, client }) => client.metadata.put(`marks/drain/${id}/${process.pid}/${isMainThread}`, ''),
});
