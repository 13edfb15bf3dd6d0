/**
 * Makes `return()` and `throw()` end a generator that is waiting. Ordinarily they queue behind a pending `next()`, so a quiet
 * feed would never be released. Here they first abort `left`, and the pending `next()` resolves as done.
 *
 * @param start creates the generator, which must return or throw when `left` is aborted
 */
export function interruptible<T>(
  start: (left: AbortSignal) => AsyncGenerator<T, void, undefined>,
): AsyncGenerator<T, void, undefined> {
  const left = new AbortController();
  // Changed in place instead of wrapped, so that it remains a native generator.
  const generator = start(left.signal);
  const { next, return: finish, throw: fail } = generator;
  const doneIfLeft = (error: unknown): IteratorReturnResult<void> => {
    if (!left.signal.aborted) throw error;
    return { value: undefined, done: true };
  };
  generator.next = () => next.call(generator).catch(doneIfLeft);
  generator.return = (value) => {
    left.abort();
    return finish.call(generator, value);
  };
  // `Readable.from` calls this when it is destroyed with an error.
  generator.throw = (error) => {
    left.abort();
    return fail.call(generator, error);
  };
  return generator;
}
