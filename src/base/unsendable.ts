/** The objects whose data no encoder can carry (book: services, "Message types"). It also runs in browsers. */
import { declaresPrivateField } from './private-fields.js';
import { isError, typeOf } from './realms.js';

/**
 * Names the kind of an object that would lose its data, such as `a promise`; `undefined` if `toJSON` or its enumerable fields
 * have the data. An encoder first handles the types for which it has a form, such as `Date`, or a `Map` without hidden data.
 */
export function unsendableKind(value: object, type = typeOf(value)): string | undefined {
  const hidden = hiddenData(value);
  const instance = hidden && `an instance of ${value.constructor?.name || 'a class'} with ${hidden} and no toJSON()`;
  if (hidden && isCollection(value)) return hasToJson(value) ? undefined : instance;
  if ('message' in value && isError(value)) return 'an Error';
  if (type === 'Promise') return 'a promise';
  if (type === 'String' || type === 'Number' || type === 'Boolean') return `a boxed ${type}`;
  if (Symbol.asyncIterator in value || ('next' in value && Symbol.iterator in value)) return 'an iterator';
  if (hasToJson(value)) return undefined;
  if (type === 'RegExp' || type === 'ArrayBuffer' || ArrayBuffer.isView(value)) return withArticle(type);
  // A `Blob`, `Headers` or `WeakMap`, for example.
  return type !== 'Object' && Object.keys(value).length === 0 ? withArticle(type) : instance;
}

export function hasToJson(value: { readonly toJSON?: unknown }): value is { toJSON(): unknown } {
  return typeof value.toJSON === 'function';
}

/** Describes the data that an object has outside its own enumerable fields, or an array, `Map` or `Set` outside its items. */
export function hiddenData(value: object, keys?: readonly string[]): string | undefined {
  const prototype: object | null = Object.getPrototypeOf(value);
  if (prototype === Object.prototype || prototype === Array.prototype || prototype === null) return undefined;
  const { hasPrivateFields, hasMembers, isSubclass, defaults } = knownClasses.get(prototype) ?? inspectClass(prototype);
  if (hasPrivateFields) return 'private fields';
  if (isCollection(value)) {
    // Names come after indexes. Those of a plain array only annotate it, as for the match of a regular expression.
    const lastKey = isSubclass ? Object.keys(value).at(-1) : undefined;
    return lastKey !== undefined && /\D/.test(lastKey) ? `the field ${lastKey}` : undefined;
  }
  const inherited = defaults.find((key) => !Object.hasOwn(value, key));
  if (inherited !== undefined) return `the inherited field ${inherited}`;
  // Without methods and getters, an instance that has no fields is simply empty.
  return hasMembers && (keys ?? Object.keys(value)).length === 0 ? 'no enumerable fields' : undefined;
}

function isCollection(value: { readonly [Symbol.toStringTag]?: string }): boolean {
  const tag = value[Symbol.toStringTag];
  return Array.isArray(value) || tag === 'Map' || tag === 'Set';
}

function inspectClass(prototype: object): ClassTraits {
  const chain: object[] = [];
  // Stops before `Object.prototype`, of any realm.
  for (let at = prototype; at !== null && !Object.hasOwn(at, 'isPrototypeOf'); at = Object.getPrototypeOf(at)) {
    chain.push(at);
  }
  const classes = chain.map((at) => at.constructor).filter((type) => typeof type === 'function');
  const traits = {
    hasPrivateFields: classes.some((type) => declaresPrivateField(Function.prototype.toString.call(type))),
    hasMembers: chain.some((at) => Reflect.ownKeys(at).some((key) => key !== 'constructor')),
    isSubclass: chain.length > 1,
    defaults: chain.filter((at) => !Object.hasOwn(at, 'constructor')).flatMap(dataKeys),
  };
  knownClasses.set(prototype, traits);
  return traits;
}

function dataKeys(object: object): string[] {
  const isData = (value: unknown): boolean => value !== undefined && typeof value !== 'function';
  return Object.keys(object).filter((key) => isData(Object.getOwnPropertyDescriptor(object, key)?.value));
}

interface ClassTraits {
  readonly hasPrivateFields: boolean;
  readonly hasMembers: boolean;
  readonly isSubclass: boolean;
  /** The fields of prototypes that belong to no class, as in `Object.create(defaults)`. Those of a class are constants. */
  readonly defaults: readonly string[];
}

/** The keys and indexes that lead to a value. */
export type Path = (string | number)[];

/** Writes a path as JavaScript does, such as `input.items[2]`. */
export function formatPath(name: string, path: Readonly<Path>): string {
  const steps = path.slice(0, STEPS_SHOWN_MAX).map((key) => {
    if (typeof key === 'number') return `[${key}]`;
    return /^[\p{L}_$][\p{L}\p{N}_$]*$/u.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
  });
  return `${name}${steps.join('')}${path.length > STEPS_SHOWN_MAX ? '…' : ''}`;
}

export function withArticle(type: string): string {
  return `${/^[AEIO]/.test(type) ? 'an' : 'a'} ${type}`;
}

const knownClasses = new WeakMap<object, ClassTraits>();
const STEPS_SHOWN_MAX = 10;
