import { isAbsolute } from 'node:path';
import { pathToFileURL } from 'node:url';
import {
  DURATION_FORMS,
  type Duration,
  FlotillaError,
  isRecord,
  parseDuration,
  parseNumber,
  rejectUnknownOptions,
} from '../../base/index.js';
import type { Implementation, Service } from '../../rpc/index.js';
import type { KillScope } from './process-tree.js';

export interface ThreadOptions {
  /**
   * Number of threads, 1 to 1,024. Each runs one call at a time, except for nested calls. Default: the number of cores
   * that the process may use, which in a container is its CPU limit, rounded up.
   */
  readonly threads?: number | undefined;
  /**
   * Time for a handler to return after its call is cancelled, before its thread is replaced. It also limits the teardowns
   * of `onRunnerExit`. Default 2 s.
   */
  readonly graceMs?: Duration | undefined;
  /**
   * Which of the programs that a thread has started are killed when it ends. Default `attached`: all except those started
   * with `detached: true`.
   */
  readonly killPrograms?: 'all' | 'attached' | 'none' | undefined;
  /**
   * What happens while the pool cannot replace its last thread. With `unready`, the default, the whole worker takes no work, so
   * that calls go to other workers. With `fail`, the pool's calls fail with `HANDLER_FAILED`, and other services continue.
   */
  readonly whenBroken?: 'unready' | 'fail' | undefined;
  /**
   * Whether a thread that has loaded a native addon is terminated after `graceMs`, once no addon is active. With false, its
   * handler runs until it returns. Default true.
   */
  readonly terminateWithAddons?: boolean | undefined;
}

export interface ProcessOptions {
  /** Number of child processes, 1 to 1,024. They run calls as `ThreadOptions.threads` do, and have the same default. */
  readonly processes?: number | undefined;
  /**
   * Time for a handler to return after its call is cancelled, before its process is killed. It also limits the teardowns
   * of `onRunnerExit`. Default 2 s.
   */
  readonly graceMs?: Duration | undefined;
  /** As `ThreadOptions.killPrograms`, but the default is `all`. */
  readonly killPrograms?: ThreadOptions['killPrograms'];
  /** As `ThreadOptions.whenBroken`. */
  readonly whenBroken?: ThreadOptions['whenBroken'];
}

/** Where and how the handlers of a service run. */
export interface PoolSettings {
  /** The URL of the module with the handlers. */
  readonly module: string;
  readonly kind: 'thread' | 'process';
  /** The size of a pool of either kind. Other copies of the package read this name. */
  readonly threads: number | undefined;
  readonly graceMs: number;
  readonly killPrograms: KillScope;
  readonly whenBroken: 'unready' | 'fail';
  readonly terminateWithAddons: boolean;
}

/** The settings before their defaults are applied, because the command line can change `kind`, and with it a default. */
interface DeclaredSettings
  extends Pick<PoolSettings, 'module' | 'threads' | 'graceMs'>,
    Omit<ThreadOptions, 'threads' | 'graceMs'> {
  readonly kind: PoolSettings['kind'];
}

export interface ThreadedImplementation extends Implementation {
  readonly inThreads: DeclaredSettings;
}

/**
 * Declares a service whose handlers run in a pool of worker threads, so that they may compute without blocking the worker.
 *
 * ```ts
 * await Worker.start({ join, tls, services: [inThreads(Images, new URL('./handlers.js', import.meta.url))] });
 * ```
 *
 * Each worker starts its own pool. Services with the same module and options share it. The methods without `concurrency`
 * share one slot for each thread.
 *
 * @param module the file URL or absolute path of a module that exports `implement(service, handlers)` under any name. Each
 * thread loads it; the main thread does not.
 * @throws FlotillaError `SERVICE_INVALID`, `OPTION_INVALID`
 */
export function inThreads(service: Service, module: URL | string, options: ThreadOptions = {}): Implementation {
  return inPool('thread', service, module, options);
}

/**
 * Like {@link inThreads}, with child processes. Use it for native addons: a crash fails only one call, and a handler can
 * be stopped in the middle of native code.
 *
 * @throws FlotillaError `SERVICE_INVALID`, `OPTION_INVALID`
 */
export function inProcesses(service: Service, module: URL | string, options: ProcessOptions = {}): Implementation {
  return inPool('process', service, module, options);
}

function inPool(
  kind: PoolSettings['kind'],
  service: Service,
  module: URL | string,
  options: PoolOptions,
): Implementation {
  const names = NAMES[kind];
  if (!isService(service)) {
    throw new FlotillaError(
      'SERVICE_INVALID',
      `the first argument of ${names.caller} must be the result of defineService`,
    );
  }
  const settings: DeclaredSettings = { kind, module: moduleUrl(module, names), ...checkedOptions(options, names) };
  const unattachedHandler = (): never => {
    throw new FlotillaError(
      'SERVICE_INVALID',
      `service ${service.name} runs in ${names.size}, which only a Worker has`,
    );
  };
  const handlers = Object.fromEntries(Object.keys(service.methods).map((name) => [name, unattachedHandler]));
  const implementation: ThreadedImplementation = { service, handlers, inThreads: settings };
  return implementation;
}

export function isThreaded(implementation: Implementation): implementation is ThreadedImplementation {
  return 'inThreads' in implementation;
}

export function poolSettings({ inThreads: declared }: ThreadedImplementation): PoolSettings {
  const { module, kind, threads, graceMs, whenBroken = 'unready', terminateWithAddons = true } = declared;
  const killPrograms = declared.killPrograms ?? (kind === 'thread' ? 'attached' : 'all');
  return { module, kind, threads, graceMs, killPrograms, whenBroken, terminateWithAddons };
}

/** Returns the implementations that a module exports. They may have any names, and may be in arrays. */
export function exportedImplementations(exports: Readonly<Record<string, unknown>>): Implementation[] {
  // A module may export one implementation under two names.
  return [...new Set(Object.values(exports).flat().filter(isImplementation))];
}

function isImplementation(value: unknown): value is Implementation {
  return isRecord(value) && isService(value.service) && isRecord(value.handlers);
}

function isService(value: unknown): value is Service {
  return isRecord(value) && typeof value.name === 'string' && isRecord(value.methods);
}

function moduleUrl(module: URL | string, { caller }: Names): string {
  const text = String(module);
  if (text.startsWith('file:')) return text;
  if (isAbsolute(text)) return pathToFileURL(text).href;
  throw new FlotillaError(
    'SERVICE_INVALID',
    `${caller} needs the file URL or absolute path of a module, not ${text}: write new URL('./handlers.js', import.meta.url)`,
  );
}

function checkedOptions(
  options: PoolOptions,
  { caller, size, choices }: Names,
): Omit<DeclaredSettings, 'module' | 'kind'> {
  const invalid = (message: string) => new FlotillaError('OPTION_INVALID', message);
  if (!isRecord(options as unknown))
    throw invalid(`the options of ${caller} must be an object, such as { ${size}: 4 }`);
  rejectUnknownOptions(options, [size, 'graceMs', ...choices], caller);
  const {
    [size]: givenThreads,
    graceMs: givenGrace = GRACE_MS,
    killPrograms,
    whenBroken,
    terminateWithAddons,
  } = options;
  const threads = givenThreads === undefined ? undefined : parseNumber(givenThreads);
  const graceMs = parseDuration(givenGrace);
  if (threads !== undefined && !(Number.isInteger(threads) && threads >= 1 && threads <= THREADS_MAX)) {
    throw invalid(`option ${size} is ${String(givenThreads)}; allowed: 1..${THREADS_MAX}`);
  }
  if (!(graceMs >= 0)) throw invalid(`option graceMs is ${String(givenGrace)}; allowed: ${DURATION_FORMS}`);
  for (const name of choices) {
    const value = options[name];
    if (value === undefined || ALLOWED[name].some((allowed) => allowed === value)) continue;
    const given = typeof value === 'string' ? JSON.stringify(value) : String(value);
    throw invalid(`option ${name} of ${caller} is ${given}; allowed: ${ALLOWED[name].join(', ')}`);
  }
  return { threads, graceMs, killPrograms, whenBroken, terminateWithAddons };
}

type PoolOptions = ThreadOptions & ProcessOptions;
type Names = (typeof NAMES)[keyof typeof NAMES];

const NAMES = {
  thread: { caller: 'inThreads', size: 'threads', choices: ['killPrograms', 'whenBroken', 'terminateWithAddons'] },
  process: { caller: 'inProcesses', size: 'processes', choices: ['killPrograms', 'whenBroken'] },
} as const;
const ALLOWED = {
  killPrograms: ['all', 'attached', 'none'],
  whenBroken: ['unready', 'fail'],
  terminateWithAddons: [true, false],
} as const;
/** The global in which a runner stores the URL of its module. */
export const RUNNER_MODULE = Symbol.for('flotilla-rpc.runner');
export const THREADS_MAX = 1_024;
const GRACE_MS = 2_000;
