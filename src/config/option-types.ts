/** Catches the mistakes of JavaScript callers that the compiler reports to others. */
import { FlotillaError, isPromise, isRecord, typeOf } from '../base/index.js';

type OptionType = readonly [expected: string, accepts: (value: unknown) => boolean];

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
  for (const [name, [expected, accepts]] of Object.entries({ ...TYPES, ...own })) {
    const value = options[name];
    if (value === undefined || value === null) {
      if (required.includes(name)) throw invalid(`option ${name} is missing; give ${expected}`);
    } else if (!accepts(value)) throw invalid(`option ${name} must be ${expected}, not ${described(value)}`);
  }
}

/** @throws FlotillaError `OPTION_INVALID` if a private constructor was called without its internal `part` */
export function requireFactory(part: unknown, factory: string): void {
  if (part === undefined) throw new FlotillaError('OPTION_INVALID', `write await ${factory}(options) instead of new`);
}

/** @throws FlotillaError `SERVICE_INVALID`, for example for a service definition in place of its implementation */
export function checkServices(services: unknown): void {
  if (listOf((item) => isRecord(item) && 'service' in item && 'handlers' in item)(services)) return;
  throw new FlotillaError('SERVICE_INVALID', 'services must be a list of results of implement(Service, handlers)');
}

/** Never the value itself, which may be a key. */
function described(value: unknown): string {
  if (Array.isArray(value)) return `[${[...new Set(value.map(typeOf))].join(', ')}]`;
  if (isPromise(value)) return 'a promise: add await';
  return isRecord(value) ? `{ ${Object.keys(value).slice(0, 5).join(', ')} }` : typeOf(value);
}

const isText = (value: unknown): boolean => typeof value === 'string';
const isFunction = (value: unknown): boolean => typeof value === 'function';
const listOf = (accepts: OptionType[1]) => (value: unknown) => Array.isArray(value) && value.every(accepts);

const ADDRESS: OptionType = ["a string 'HOST:PORT'", isText];
const ADDRESSES: OptionType = [
  "a string 'HOST:PORT' or a list of them",
  (value) => isText(value) || listOf(isText)(value),
];
const TYPES: Readonly<Record<string, OptionType>> = {
  directors: ADDRESSES,
  join: ADDRESSES,
  listen: ADDRESS,
  advertise: ADDRESS,
  etcd: ADDRESS,
  http: ["a string 'HOST:PORT' or { listen }", (value) => isText(isRecord(value) ? value.listen : value)],
  tls: [
    '{ caFile, certFile, keyFile } or { ca, cert, key }, such as the result of ensureNodeCertificate',
    (value) => isRecord(value) && ('ca' in value || 'caFile' in value),
  ],
  id: ['a string', isText],
  dataDir: ['a path', isText],
  operators: ['a list of client ids', listOf(isText)],
  groups: ['a list', Array.isArray],
  interceptors: ['a list of functions', listOf(isFunction)],
  audit: ['a function', isFunction],
  logger: ['an object with the methods debug, info, warn and error', (value) => isFunction(Object(value).warn)],
  strategy: ['a name, or an object with the method pick', (value) => isText(value) || isFunction(Object(value).pick)],
};
