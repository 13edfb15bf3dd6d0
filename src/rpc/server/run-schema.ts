import { promiseHooks } from 'node:v8';
import type { StandardSchemaV1 } from '@standard-schema/spec';

/**
 * Runs `check`, which uses `schema`. zod drops the promises of asynchronous refinements, as when it first tries a schema
 * synchronously, and their rejections would end the process. Parsing every message asynchronously would avoid only some of them,
 * and would let calls overtake each other.
 */
export function runSchema<Result>(schema: StandardSchemaV1, check: () => Result): Result {
  if (schema['~standard'].vendor !== 'zod') return check();
  const promises: Promise<unknown>[] = [];
  const stop = promiseHooks.onInit((promise) => promises.push(promise));
  try {
    return check();
  } finally {
    stop();
    for (const promise of promises) promise.catch(() => undefined);
  }
}
