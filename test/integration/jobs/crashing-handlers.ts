import { defineService, implement, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';

export const Album = defineService('album', {
  build: unary<void, string>({ idempotent: true }),
  convert: unary<void, string>(),
});

export const album = implement(Album, {
  async build(_input, context): Promise<string> {
    const options = { id: `${jobOf(context)?.id}/photo`, parent: context };
    const child = await jobs(context.client).service(Album).convert(undefined, options);
    return await child.result().catch(({ reason }) => `skipped after ${reason}`);
  },
  convert: () => process.exit(1),
});
