import { FlotillaError, isRecord, rejectUnknownOptions } from '../base/index.js';
import { earlierNamesOf, implement, methodRef, type Service } from '../rpc/index.js';
import { attachedImplementation, readNumber, shardSettings } from '../shards/index.js';
import type { AttachedImplementation, WorkerHost } from '../worker/index.js';
import { ActorHost } from './actor-host.js';
import type { ActorOptions, ActorSettings } from './api.js';
import type { ActorMethods, ActorType } from './definition/index.js';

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
  const attach = (worker: WorkerHost): ActorHost =>
    new ActorHost(worker, settingsOf(service, given, worker), service, handlers as never);
  return attachedImplementation({ service, handlers }, settings, attach);
}

function settingsOf(
  { name, methods }: Service,
  options: ActorOptions<ActorMethods, unknown>,
  worker?: WorkerHost,
): ActorSettings {
  const title = `actor type ${name}`;
  const invalid = (message: string) => new FlotillaError('OPTION_INVALID', `${title}: ${message}`);
  if (typeof options?.state !== 'function' || !isRecord(options.handlers as unknown)) {
    throw invalid('the options need state, a function that returns the initial state, and handlers');
  }
  rejectUnknownOptions(options, OPTION_NAMES, title);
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
  const shared = shardSettings({ name, subject: 'actors', title }, options, worker);
  const number = (option: keyof typeof NUMBERS, preset?: number): number =>
    readNumber(title, option, options[option] ?? preset, NUMBERS[option]);
  return {
    ...shared,
    state,
    store,
    version,
    migrate,
    methods: [...Object.keys(methods), ...earlierMethodsOf({ name, methods })],
    readOnly,
    streamGraceMs: number('streamGraceMs'),
    idleMs: number('idleMs'),
    handlerTimeoutMs: number('handlerTimeoutMs', shared.breakpointMs),
    mailboxMax: number('mailboxMax'),
    actorsMax: number('actorsMax'),
  };
}

/** The default, minimum and maximum of each option. */
const NUMBERS = {
  idleMs: [60_000, 100, Number.POSITIVE_INFINITY],
  handlerTimeoutMs: [20_000, 100, 86_400_000],
  streamGraceMs: [Number.POSITIVE_INFINITY, 0, Number.POSITIVE_INFINITY],
  mailboxMax: [1_000, 1, 1_000_000],
  actorsMax: [1_000_000, 1, 1_000_000_000],
} as const;
const OPTION_NAMES = [
  'state',
  'handlers',
  'store',
  'version',
  'migrate',
  'readOnly',
  'leaseMs',
  ...Object.keys(NUMBERS),
];
const VERSION_MAX = 0xffff_ffff;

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
