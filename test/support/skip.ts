/**
 * Skips the running test, or from a `before` hook the whole suite. The end of the run lists the reason, so say what is missing
 * and how to get it. Under `.ci/run` a skip is a failure unless `test/runner/allowed-skips.ts` allows it.
 */
export function skip(context: Mocha.Context, reason: string): never {
  const running = context.runnable() as Mocha.Test | Mocha.Hook;
  // Mocha has no field for the reason, so the test runner reads it from `err`.
  const explain = (test: Mocha.Test): void => {
    test.err = new Error(reason);
  };
  if (running.type === 'test') explain(running);
  else if (running.title.startsWith('"before all"')) running.parent?.eachTest(explain);
  else if (context.currentTest !== undefined) explain(context.currentTest);
  return context.skip();
}
