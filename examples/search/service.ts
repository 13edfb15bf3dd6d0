import { defineService, serverStream, unary } from 'flotilla-rpc';
import { definePartitioned } from 'flotilla-rpc/partitions';
import * as v from 'valibot';

const limit = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(100));
const querySchema = v.object({ text: v.pipe(v.string(), v.maxLength(200)), limit });
const docSchema = v.object({ id: v.string(), body: v.string() });

export type Doc = v.InferOutput<typeof docSchema>;
export type Query = v.InferOutput<typeof querySchema>;
export type Hit = { id: string; score: number; snippet: string };
export type Found = { hits: Hit[]; total: number };
export type Answer = Found & { missing: { partition: number; code: string }[] };

// ANCHOR: define
export const Index = definePartitioned(
  'index',
  {
    put: unary<Doc, void>({ idempotent: true }),
    query: unary<Query, Found>({ idempotent: true }),
    reindex: unary<void, number>({ idempotent: true }),
  },
  { count: 12 },
);
// ANCHOR_END: define

/** The front service, which any worker serves. */
export const Search = defineService('search', {
  put: unary<Doc, void>({ idempotent: true, input: docSchema }),
  query: unary<Query, Answer>({ idempotent: true, input: querySchema }),
  reindex: serverStream<void, { partition: number; documents: number }>(),
});
