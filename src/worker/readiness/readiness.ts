import {
  type Duration,
  describeThrown,
  FlotillaError,
  isRecord,
  Listeners,
  OPTION,
  OptionReader,
  type OptionRule,
  parseDuration,
} from '../../base/index.js';
import type { Implementation } from '../../rpc/index.js';

/**
 * Defines something that a worker needs in order to work, such as a browser or a GPU. While its `check` fails, or after
 * `setUnready`, the worker takes no new calls, jobs, actors or scheduled runs, and finishes those that it has.
 *
 * ```ts
 * export const chromium = readiness('chromium', { check: () => browser.isConnected() });
 * ```
 *
 * Put the result among the `services` of a worker, or export it from the module of `inThreads`, `inProcesses` or
 * `flotilla worker --service`. In a pool, each thread or process has its own, and any of them can make the worker unready.
 *
 * @param name begins the reason that callers and operators see
 * @throws FlotillaError `OPTION_INVALID`
 */
export function readiness(name: string, options: ReadinessOptions = {}): Readiness {
  if (typeof name !== 'string' || name === '' || name.length > NAME_CHARS_MAX) {
    const expected = `a name of 1 to ${NAME_CHARS_MAX} characters, such as 'database'`;
    throw new FlotillaError('OPTION_INVALID', `the first argument of readiness must be ${expected}`);
  }
  if (!isRecord(options as unknown)) {
    throw new FlotillaError('OPTION_INVALID', 'the options of readiness must be an object, such as { check }');
  }
  const given = OPTIONS.readStrictly(options, 'readiness') as Partial<HealthCheck>;
  const { check, intervalMs = INTERVAL_MS, timeoutMs = TIMEOUT_MS } = given;
  if (check === undefined && (given.intervalMs ?? given.timeoutMs) !== undefined) {
    throw new FlotillaError('OPTION_INVALID', `readiness ${name} has intervalMs or timeoutMs, but no check`);
  }
  const changes = new Listeners();
  const source: ReadinessSource = {
    name,
    healthCheck: check && { check, intervalMs, timeoutMs },
    declared: undefined,
    onDeclared: (listener) => changes.add(listener),
  };
  const declare = (reason: string | undefined, cause?: string): void => {
    source.declared = reason;
    source.declaredCause = cause;
    changes.emit();
  };
  const result: SourcedReadiness = {
    // A service without methods, so that it is found and passed on like any other.
    service: { name: 'readiness', methods: {} },
    handlers: {},
    readinessSource: source,
    setUnready(reason) {
      if (typeof reason === 'string' || reason === undefined) declare(reason || 'no reason was given');
      else declare('an error was reported', describeThrown(reason));
    },
    setReady: () => declare(undefined),
  };
  return result;
}

export interface ReadinessOptions {
  /**
   * A health check. It fails if it throws, rejects, exceeds `timeoutMs`, or returns `false` or a result whose `ok` is false,
   * such as a `Response` with an error status. The first one runs before the worker takes any work. Default: none.
   */
  readonly check?: ((context: { readonly signal: AbortSignal }) => unknown) | undefined;
  /** Time between the end of a check and the start of the next. Default 5 s. */
  readonly intervalMs?: Duration | undefined;
  /** Time after which a check has failed, and its `signal` is aborted. Default 5 s. */
  readonly timeoutMs?: Duration | undefined;
}

/** The result of {@link readiness}. It applies to every worker that has it among its services. */
export interface Readiness extends Implementation {
  /**
   * Makes the worker unready until {@link setReady}, whatever the check returns. Every node of the cluster can read a string. The
   * text of an error is only logged.
   */
  setUnready(reason: string | Error): void;
  /** Reverses {@link setUnready}. The worker stays unready while a check fails, or another cause remains. */
  setReady(): void;
}

/** What a worker reads of a {@link Readiness}. The worker may come from another copy of the package. */
export interface ReadinessSource {
  readonly name: string;
  readonly healthCheck: HealthCheck | undefined;
  /** The reason that was passed to `setUnready`. */
  declared: string | undefined;
  /** The error that was passed instead, with all its causes. @internal */
  declaredCause?: string | undefined;
  /** Returns a function that removes the listener. */
  onDeclared(listener: () => void): () => void;
}

export interface HealthCheck {
  readonly check: NonNullable<ReadinessOptions['check']>;
  readonly intervalMs: number;
  readonly timeoutMs: number;
}

interface SourcedReadiness extends Readiness {
  readonly readinessSource: ReadinessSource;
}

export function isReadiness(implementation: Implementation): implementation is SourcedReadiness {
  return 'readinessSource' in implementation;
}

const NAME_CHARS_MAX = 64;
const INTERVAL_MS = 5_000;
const TIMEOUT_MS = 5_000;
const DAY_MS = 86_400_000;
const PERIOD: OptionRule = {
  expected: 'a duration from 1 ms to 1 day, such as 500 or 30s',
  parse: (value) => {
    const ms = parseDuration(value);
    return ms >= 1 && ms <= DAY_MS ? ms : undefined;
  },
};
const OPTIONS = new OptionReader('OPTION_INVALID', { check: OPTION.callback, intervalMs: PERIOD, timeoutMs: PERIOD });
