import { FlotillaError } from '../../base/index.js';

/**
 * Registers a teardown in a thread or process of `inThreads` or `inProcesses`. It runs when the worker drains or closes, and
 * before the programs that the module has started are killed.
 *
 * ```ts
 * const browser = await chromium.launch();
 * onRunnerExit(() => browser.close());
 * ```
 *
 * Teardowns run one at a time, the last registered first, and share the pool's `graceMs`. Their errors are logged. They do
 * not run in a thread or process that crashes or is stopped during a call, nor outside a pool. The runner then writes
 * its buffered output, runs its `exit` listeners for up to 3 s, and exits; open timers and sockets do not delay that.
 *
 * A drain cancels a stream that is not a job. Its runner's teardowns run if the handler ends within 1 s and within `graceMs`.
 *
 * @returns a function that removes the teardown
 * @throws FlotillaError `OPTION_INVALID`
 */
export function onRunnerExit(teardown: () => unknown): () => void {
  if (typeof teardown !== 'function') {
    throw new FlotillaError('OPTION_INVALID', 'onRunnerExit needs a function, such as () => browser.close()');
  }
  // A function that is registered twice runs twice.
  const entry = (): unknown => teardown();
  teardowns().add(entry);
  return () => void teardowns().delete(entry);
}

export function hasTeardowns(): boolean {
  return teardowns().size > 0;
}

/** Runs all teardowns, even if one fails. A teardown may register or remove others. */
export async function runTeardowns(onError: (error: unknown) => void): Promise<void> {
  for (;;) {
    const last = [...teardowns()].at(-1);
    if (last === undefined) return;
    teardowns().delete(last);
    try {
      await last();
    } catch (error) {
      onError(error);
    }
  }
}

/** They are global, because the module may use another copy of the package than its runner. */
function teardowns(): Set<() => unknown> {
  const shared = globalThis as { [TEARDOWNS]?: Set<() => unknown> };
  shared[TEARDOWNS] ??= new Set();
  return shared[TEARDOWNS];
}

const TEARDOWNS = Symbol.for('flotilla-rpc.teardowns');
