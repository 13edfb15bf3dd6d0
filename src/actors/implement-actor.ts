import { FlotillaError, isRecord, parseDuration, parseNumber, rejectUnknownOptions } from '../base/index.js';
import { earlierNamesOf, implement, methodRef, type Service } from '../rpc/index.js';
import type { AttachedImplementation, WorkerHost } from '../worker/index.js';
import { ActorHost } from './actor-host.js';
import type { ActorOptions, ActorSettings } from './api.js';
import type { ActorMethods, ActorType } from './definition/index.js';
import { ACTORS_PREFIX } from './store.js';

/**
 * Combines an actor type with its state and handlers. Put the result into the `services` of workers, which share the actors.
 *
 * ```ts
 * const counters = implementActor(Counter, {
 *   state: () => 0,
 *   handlers: {
 *     async add(counter, amount) {
 *       await counter.save(counter.state + amount);
 *       return counter.state;
 *     },
 *   },
 * });
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` as `implement`; `OPTION_INVALID`
 */
export function implementActor<M extends ActorMethods, State>(
  type: ActorType<M>,
  options: ActorOptions<M, State>,
): AttachedImplementation {
  if (typeof type?.at !== 'function') {
    throw new FlotillaError(
      'SERVICE_INVALID',
      'the first argument of implementActor must be the result of defineActor',
    );
  }
  const given = { ...options } as ActorOptions<ActorMethods, unknown>;
  const settings = settingsOf(type as Service, given);
  const { service, handlers } = implement(type as Service, options.handlers as never);
  const unattachedHandler = (): never => {
    throw new FlotillaError('SERVICE_INVALID', `${type.name} is an actor type, which only a Worker can serve`);
  };
  return {
    service,
    handlers: Object.fromEntries(Object.keys(handlers).map((name) => [name, unattachedHandler])),
    rights: settings.permissions,
    attach: (worker) => new ActorHost(worker, settingsOf(service, given, worker), service, handlers as never),
  };
}

function settingsOf(
  { name, methods }: Service,
  options: ActorOptions<ActorMethods, unknown>,
  { toleratedPauseMs = 0 }: Partial<WorkerHost> = {},
): ActorSettings {
  const invalid = (message: string) => new FlotillaError('OPTION_INVALID', `actor type ${name}: ${message}`);
  if (typeof options?.state !== 'function' || !isRecord(options.handlers as unknown)) {
    throw invalid('the options need state, a function that returns the initial state, and handlers');
  }
  rejectUnknownOptions(options, OPTION_NAMES, `actor type ${name}`);
  const { state, store, version = 1, migrate, readOnly = [] } = options;
  if (!Number.isInteger(version) || version < 1 || version > VERSION_MAX) {
    throw invalid(`option version is ${String(version)}; allowed: integers in 1..${VERSION_MAX}`);
  }
  if (typeof migrate !== 'function' && (version > 1 || migrate !== undefined)) {
    throw invalid(`option migrate must be a function that converts earlier states to version ${version}`);
  }
  if (!Array.isArray(readOnly) || readOnly.some((method) => methods[method]?.kind !== 'unary')) {
    throw invalid(`option readOnly is ${JSON.stringify(readOnly)}; allowed: a list of its unary methods`);
  }
  if (store !== undefined && (typeof store?.load !== 'function' || typeof store.save !== 'function')) {
    throw invalid('option store needs the methods load and save');
  }
  const breakpointMs = toleratedPauseMs >= BREAKPOINT_MS_MIN ? toleratedPauseMs : undefined;
  const number = (option: keyof typeof NUMBERS, preset?: number): number => {
    const [usual, min, max] = NUMBERS[option];
    const given = options[option] ?? preset ?? usual;
    const isDuration = option.endsWith('Ms');
    const value = isDuration ? parseDuration(given) : parseNumber(given);
    if (value >= min && value <= max) return Math.ceil(value);
    throw invalid(
      `option ${option} is ${String(given)}; allowed: ${min}..${max}${isDuration ? " ms, or a duration such as '2s'" : ''}`,
    );
  };
  const prefix = `${ACTORS_PREFIX}${name}/`;
  return {
    name,
    prefix,
    permissions: [...['read', 'write', 'watch'].map((verb) => `${verb}:${prefix}*`), `call:${name}.*`],
    state,
    store,
    version,
    migrate,
    methods: [...Object.keys(methods), ...earlierMethodsOf({ name, methods })],
    readOnly,
    streamGraceMs: number('streamGraceMs'),
    isEvictable: breakpointMs !== undefined && options.leaseMs === undefined,
    leaseMs: number('leaseMs', breakpointMs),
    idleMs: number('idleMs'),
    handlerTimeoutMs: number('handlerTimeoutMs', breakpointMs),
    mailboxMax: number('mailboxMax'),
    actorsMax: number('actorsMax'),
  };
}

/** The default, minimum and maximum of each option. */
const NUMBERS = {
  leaseMs: [5_000, 500, 600_000],
  idleMs: [60_000, 100, Number.POSITIVE_INFINITY],
  handlerTimeoutMs: [20_000, 100, 86_400_000],
  streamGraceMs: [Number.POSITIVE_INFINITY, 0, Number.POSITIVE_INFINITY],
  mailboxMax: [1_000, 1, 1_000_000],
  actorsMax: [1_000_000, 1, 1_000_000_000],
} as const;
const OPTION_NAMES = ['state', 'handlers', 'store', 'version', 'migrate', 'readOnly', ...Object.keys(NUMBERS)];
const VERSION_MAX = 0xffff_ffff;
/** A worker that may pause this long is configured for a debugger, as by the `development` preset. */
const BREAKPOINT_MS_MIN = 300_000;

/** A worker lists these too, or one with the previous definition would take a shard from it for lack of the method. */
function earlierMethodsOf(type: Service): string[] {
  const fullNames = Object.keys(type.methods).flatMap((method) => earlierNamesOf(methodRef(type, method)));
  return fullNames.map((fullName) => {
    const dot = fullName.lastIndexOf('.');
    if (fullName.slice(0, dot) === type.name) return fullName.slice(dot + 1);
    const message = `actor type ${type.name} cannot have the earlier name ${fullName}, because states are stored by type`;
    throw new FlotillaError('SERVICE_INVALID', message);
  });
}
