import { defineService, unary } from 'flotilla-rpc';
import * as v from 'valibot';

// ANCHOR: service
/** Typed by type arguments, which are checked only at compile time. */
export const Text = defineService('text', {
  count: unary<{ text: string }, { counts: Record<string, number>; total: number }>({ idempotent: true }),
});

/** Typed by schemas, which workers also check at run time. */
export const Shop = defineService('shop', {
  quote: unary({
    idempotent: true,
    input: v.object({ item: v.string(), pieces: v.pipe(v.number(), v.integer(), v.minValue(1)) }),
    output: v.object({ total: v.number() }),
  }),
  /** Not idempotent, so the client never retries an order that may have been placed. */
  order: unary<{ item: string; pieces: number }, { number: string }>(),
});
// ANCHOR_END: service
