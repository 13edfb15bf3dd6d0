import { FlotillaError, isRecord, parseDuration, parseNumber, rejectUnknownOptions } from '../base/index.js';
import { implement, type Service } from '../rpc/index.js';
import type { AttachedImplementation } from '../worker/index.js';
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
  const settings = settingsOf(type.name, options as ActorOptions<ActorMethods, unknown>);
  const { service, handlers } = implement(type as Service, options.handlers as never);
  const unattachedHandler = (): never => {
    throw new FlotillaError('SERVICE_INVALID', `${type.name} is an actor type, which only a Worker can serve`);
  };
  return {
    service,
    handlers: Object.fromEntries(Object.keys(handlers).map((name) => [name, unattachedHandler])),
    rights: settings.permissions,
    attach: (worker) => new ActorHost(worker, settings, service, handlers as never),
  };
}

function settingsOf(name: string, options: ActorOptions<ActorMethods, unknown>): ActorSettings {
  const invalid = (message: string) => new FlotillaError('OPTION_INVALID', `actor type ${name}: ${message}`);
  if (typeof options?.state !== 'function' || !isRecord(options.handlers as unknown)) {
    throw invalid('the options need state, a function that returns the initial state, and handlers');
  }
  rejectUnknownOptions(options, ['state', 'handlers', 'store', ...Object.keys(NUMBERS)], `actor type ${name}`);
  const { state, store } = options;
  if (store !== undefined && (typeof store?.load !== 'function' || typeof store.save !== 'function')) {
    throw invalid('option store needs the methods load and save');
  }
  const number = (option: keyof typeof NUMBERS): number => {
    const [usual, min, max] = NUMBERS[option];
    const given = options[option] ?? usual;
    const value = option.endsWith('Ms') ? parseDuration(given) : parseNumber(given);
    if (value >= min && value <= max) return Math.ceil(value);
    throw invalid(`option ${option} is ${String(given)}; allowed: ${min}..${max}`);
  };
  const prefix = `flotilla/actors/${name}/`;
  return {
    name,
    prefix,
    permissions: [...['read', 'write', 'watch'].map((verb) => `${verb}:${prefix}*`), `call:${name}.*`],
    state,
    store,
    leaseMs: number('leaseMs'),
    idleMs: number('idleMs'),
    handlerTimeoutMs: number('handlerTimeoutMs'),
    mailboxMax: number('mailboxMax'),
    actorsMax: number('actorsMax'),
  };
}

/** The default, minimum and maximum of each option. */
const NUMBERS = {
  leaseMs: [5_000, 500, 600_000],
  idleMs: [60_000, 100, Number.POSITIVE_INFINITY],
  handlerTimeoutMs: [20_000, 100, 86_400_000],
  mailboxMax: [1_000, 1, 1_000_000],
  actorsMax: [1_000_000, 1, 1_000_000_000],
} as const;
