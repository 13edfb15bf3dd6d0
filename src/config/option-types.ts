/** Catches the mistakes of JavaScript callers that the compiler reports to others. */
import * as v from 'valibot';
import { FlotillaError, isPromise, isRecord, typeOf } from '../base/index.js';

type OptionType = readonly [expected: string, schema: v.GenericSchema];

/**
 * Checks the types of the options of a node that are not in a group.
 *
 * @param own types for names that mean something else to this caller
 * @throws FlotillaError `OPTION_INVALID`
 */
export function checkOptionTypes(
  options: unknown,
  required: readonly string[],
  own: Readonly<Record<string, OptionType>> = {},
): void {
  const invalid = (message: string) => new FlotillaError('OPTION_INVALID', message);
  if (!isRecord(options))
    throw invalid(`the options must be an object, { ${required.join(', ')} }, not ${described(options)}`);
  for (const [name, [expected, schema]] of Object.entries({ ...TYPES, ...own })) {
    const value = options[name];
    if (value === undefined || value === null) {
      if (required.includes(name)) throw invalid(`option ${name} is missing; give ${expected}`);
    } else if (!v.is(schema, value)) throw invalid(`option ${name} must be ${expected}, not ${described(value)}`);
  }
}

/** @throws FlotillaError `OPTION_INVALID` if a private constructor was called without its internal `part` */
export function requireFactory(part: unknown, factory: string): void {
  if (part === undefined) throw new FlotillaError('OPTION_INVALID', `write await ${factory}(options) instead of new`);
}

/** @throws FlotillaError `SERVICE_INVALID`, for example for a service definition in place of its implementation */
export function checkServices(services: unknown): void {
  if (v.is(v.array(v.object({ service: v.unknown(), handlers: v.unknown() })), services)) return;
  throw new FlotillaError('SERVICE_INVALID', 'services must be a list of results of implement(Service, handlers)');
}

/** Never the value itself, which may be a key. */
function described(value: unknown): string {
  if (Array.isArray(value)) return `[${[...new Set(value.map(typeOf))].join(', ')}]`;
  if (isPromise(value)) return 'a promise: add await';
  return isRecord(value) ? `{ ${Object.keys(value).slice(0, 5).join(', ')} }` : typeOf(value);
}

/** Unlike `v.object`, it accepts a function that has the method, as some loggers are. */
function withMethod(name: string): v.GenericSchema {
  return v.custom((value) => typeof Object(value)[name] === 'function');
}

const ADDRESS: OptionType = ["a string 'HOST:PORT'", v.string()];
const ADDRESSES: OptionType = ["a string 'HOST:PORT' or a list of them", v.union([v.string(), v.array(v.string())])];
const TYPES: Readonly<Record<string, OptionType>> = {
  directors: ADDRESSES,
  join: ADDRESSES,
  listen: ADDRESS,
  advertise: ADDRESS,
  etcd: ADDRESS,
  http: ["a string 'HOST:PORT' or { listen }", v.union([v.string(), v.object({ listen: v.string() })])],
  tls: [
    '{ caFile, certFile, keyFile } or { ca, cert, key }, such as the result of ensureNodeCertificate',
    v.union([v.object({ ca: v.unknown() }), v.object({ caFile: v.unknown() })]),
  ],
  id: ['a string', v.string()],
  dataDir: ['a path', v.string()],
  operators: ['a list of client ids', v.array(v.string())],
  groups: ['a list', v.array(v.unknown())],
  interceptors: ['a list of functions', v.array(v.function())],
  audit: ['a function', v.function()],
  logger: ['an object with the methods debug, info, warn and error', withMethod('warn')],
  strategy: ['a name, or an object with the method pick', v.union([v.string(), withMethod('pick')])],
};
