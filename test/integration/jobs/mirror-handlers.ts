import { userOf } from '../../../src/http/index.js';
import { defineService, implement, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';

export const Mirror = defineService('mirror', {
  look: unary<void, unknown>(),
  rates: unary<void, string>({ shared: true }),
  /** Submits a job of `look` with this id, and returns its result. */
  ask: unary<string, unknown>(),
  /** Returns the id of its job as it sees it in several ways, and as a call with its headers does. */
  forward: unary<void, unknown[]>(),
  jobId: unary<void, string | null>(),
});

export const mirror = implement(Mirror, {
  look: (_input, context) => structuredClone({ user: userOf(context), headers: context.headers }),
  rates: () => 'rates',
  ask: async (id, parent) => await (await jobs(parent.client).service(Mirror).look(undefined, { id, parent })).result(),
  async forward(_input, context) {
    const { client, headers } = context;
    const forwarded = await client.service(Mirror).jobId(undefined, { headers });
    return [jobOf(context)?.id, jobOf({ ...context })?.id, jobOf({ headers })?.id, forwarded];
  },
  jobId: (_input, context) => jobOf(context)?.id ?? null,
});
