/** Indicates a bug in Flotilla. Assertions stay active in production; data from a peer never fails one. */
export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/** Throws unless `condition` holds; `expected` says what should have been true. */
export function assert(condition: boolean, expected: string): asserts condition {
  if (!condition) throw new AssertionError(`expected: ${expected}`);
}

/** Call it in the default branch of a switch that handles all members of a union. */
export function unreachable(value: never): never {
  throw new AssertionError(`expected: an exhaustive switch, got ${JSON.stringify(value)}`);
}
