import { batched, defineService } from 'flotilla-rpc';
import * as v from 'valibot';

// ANCHOR: service
export const Embeddings = defineService('embeddings', {
  embed: batched({ sizeMax: 32, idempotent: true, input: v.pipe(v.string(), v.nonEmpty(), v.maxLength(2_000)) }),
});
// ANCHOR_END: service
