import { LIMITS } from '../../../base/index.js';

/** Work that yields after every few milliseconds, so that its caller can let the event loop run. */
export type Steps<Result = void> = Generator<void, Result, void>;

/** Keys that one step handles. */
export const KEYS_PER_STEP: number = LIMITS.kvDeletedKeysMax;

/** Runs all steps without a pause. */
export function runSteps<Result>(steps: Steps<Result>): Result {
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Returns the items in order. A merge sort, whose runs are sorted natively. */
export function* sortInSteps<T>(items: readonly T[], compare: (a: T, b: T) => number): Steps<T[]> {
  if (items.length <= KEYS_PER_STEP) {
    yield;
    return items.slice().sort(compare);
  }
  const middle = items.length >>> 1;
  const left = yield* sortInSteps(items.slice(0, middle), compare);
  const right = yield* sortInSteps(items.slice(middle), compare);
  if (compare(left.at(-1) as T, right[0] as T) <= 0) return left.concat(right);
  const merged: T[] = [];
  let [l, r] = [0, 0];
  while (l < left.length && r < right.length) {
    merged.push((compare(left[l] as T, right[r] as T) <= 0 ? left[l++] : right[r++]) as T);
    if (merged.length % KEYS_PER_STEP === 0) yield;
  }
  return merged.concat(left.slice(l), right.slice(r));
}
