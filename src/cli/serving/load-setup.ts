import { resolve } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { describeThrown, errorFields, type Logger } from '../../base/index.js';
import type { ServerInterceptor } from '../../rpc/index.js';
import { addLocation, importSetup, shareSetupWithRunners } from '../../worker/index.js';
import { CommandFailure } from '../failure.js';

/** The exports of the `--setup` module. */
export interface Setup {
  readonly interceptors?: readonly ServerInterceptor[];
  readonly logger?: Logger;
  /** Runs after the worker has closed, for example to flush spans. */
  readonly teardown?: () => unknown;
}

/**
 * Loads the `--setup` module, here and in each runner that starts later. Call it before the services are loaded, so that it
 * can instrument the libraries that they import.
 *
 * @throws CommandFailure when the module cannot be loaded or has invalid exports
 */
export async function loadSetup(file: string | undefined): Promise<Setup> {
  if (file === undefined) return {};
  const url = pathToFileURL(resolve(file)).href;
  const exports = await importSetup(url).catch((error: unknown) => {
    addLocation(error);
    throw new CommandFailure(`--setup ${file} cannot be loaded: ${describeThrown(error)}`);
  });
  const problem = problemOf(exports);
  if (problem !== undefined) throw new CommandFailure(`--setup ${file} ${problem}`);
  shareSetupWithRunners(url);
  return exports;
}

/** Runs the module's teardown. A failure is only logged: an unreachable tracing backend must not fail a deployment. */
export async function tearDown({ teardown }: Setup, logger: Logger): Promise<void> {
  if (teardown === undefined) return;
  const overdue = Symbol('overdue');
  // Unlike that of `waitAtMost`, this timer keeps the process alive after the worker has closed.
  const timeout = new AbortController();
  try {
    const result = await Promise.race([
      teardown(),
      setTimeout(TEARDOWN_TIMEOUT_MS, overdue, { signal: timeout.signal }),
    ]);
    if (result === overdue) logger.warn({ timeoutMs: TEARDOWN_TIMEOUT_MS }, 'the teardown of --setup has timed out');
  } catch (err) {
    logger.error(errorFields(err), 'the teardown of --setup has failed');
  } finally {
    timeout.abort();
  }
}

function problemOf(exports: Readonly<Record<string, unknown>>): string | undefined {
  const { interceptors, logger, teardown } = exports;
  const missing = NAMES.filter((name) => !(name in exports));
  for (const name of missing) {
    const similar = Object.keys(exports).find((other) => stemOf(other) === stemOf(name));
    if (similar !== undefined) return `exports ${similar}; did you mean ${name}?`;
  }
  if (missing.length === NAMES.length) return `must export at least one of: ${NAMES.join(', ')}`;
  if (interceptors !== undefined && !(Array.isArray(interceptors) && interceptors.every(isFunction))) {
    return 'must export interceptors as an array of functions, such as [tracing()]';
  }
  // Without its parentheses, it would pass for an interceptor and replace every handler.
  if (Array.isArray(interceptors) && interceptors.some(({ name, length }) => name === 'tracing' && length === 0)) {
    return 'has tracing in its interceptors; did you mean tracing()?';
  }
  if (logger !== undefined && !LOG_METHODS.every((method) => isFunction(Object(logger)[method]))) {
    return 'must export logger as an object with the methods debug, info, warn and error, such as pino()';
  }
  if (teardown !== undefined && !isFunction(teardown)) {
    return 'must export teardown as a function, such as () => provider.shutdown()';
  }
  return undefined;
}

function stemOf(name: string): string {
  return name.toLowerCase().replace(/s$/, '');
}

function isFunction(value: unknown): boolean {
  return typeof value === 'function';
}

const NAMES = ['interceptors', 'logger', 'teardown'];
const LOG_METHODS = ['debug', 'info', 'warn', 'error'];
/** Less than the time that `flotilla up` gives a worker after its drain. */
const TEARDOWN_TIMEOUT_MS = 4_000;
