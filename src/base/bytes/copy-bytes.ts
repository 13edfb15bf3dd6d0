/**
 * Copies `source[start, end)` to `target` at `at`, where there must be room. The two must not overlap. `Buffer.copy` makes a view of
 * the range first, which takes as long as copying some dozen bytes one by one.
 */
export function copyBytes(source: Buffer, start: number, end: number, target: Uint8Array, at: number): void {
  if (end - start > SHORT_BYTES) source.copy(target, at, start, end);
  else for (let from = start, to = at; from < end; from++, to++) target[to] = source[from] as number;
}

const SHORT_BYTES = 24;
