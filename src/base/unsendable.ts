/** The objects whose data no encoder can carry (book: services reference, "Message types"). It also runs in browsers. */
import { isError, typeOf } from './realms.js';

/**
 * Names the kind of an object that would lose its data, such as `a promise`; `undefined` if `toJSON` or its enumerable fields
 * have the data. An encoder first handles the types for which it has a form, such as `Date` and `Map`.
 */
export function unsendableKind(value: object, type = typeOf(value)): string | undefined {
  if ('message' in value && isError(value)) return 'an Error';
  if (type === 'Promise') return 'a promise';
  if (type === 'WeakMap' || type === 'WeakSet') return 'a weak collection';
  if (type === 'String' || type === 'Number' || type === 'Boolean') return `a boxed ${type}`;
  if (Symbol.asyncIterator in value || ('next' in value && Symbol.iterator in value)) return 'an iterator';
  if ('toJSON' in value && typeof value.toJSON === 'function') return undefined;
  if (type === 'RegExp' || type === 'ArrayBuffer' || ArrayBuffer.isView(value)) return withArticle(type);
  // A `Blob` or `Headers`, for example.
  if (type !== 'Object' && Object.keys(value).length === 0) return withArticle(type);
  const hidden = hiddenData(value);
  return hidden && `an instance of ${value.constructor?.name || 'a class'} with ${hidden} and no toJSON()`;
}

/** Describes what shows that an instance has data outside its enumerable fields. */
export function hiddenData(value: object, keys?: readonly string[]): string | undefined {
  const prototype: object = Object.getPrototypeOf(value) ?? Object.prototype;
  const { hasPrivateFields, hasMembers } = knownClasses.get(prototype) ?? inspectClass(prototype);
  if (hasPrivateFields) return 'private fields';
  // Without methods and getters, an instance that has no fields is simply empty.
  return hasMembers && (keys ?? Object.keys(value)).length === 0 ? 'no enumerable fields' : undefined;
}

function inspectClass(prototype: object): ClassTraits {
  const chain: object[] = [];
  // Stops before `Object.prototype`, of any realm.
  for (let at = prototype; Object.getPrototypeOf(at) !== null; at = Object.getPrototypeOf(at)) chain.push(at);
  const classes = chain.map((at) => at.constructor).filter((type) => typeof type === 'function');
  const traits = {
    hasPrivateFields: classes.some((type) => usesPrivateField(Function.prototype.toString.call(type))),
    hasMembers: chain.some((at) => Reflect.ownKeys(at).some((key) => key !== 'constructor')),
  };
  knownClasses.set(prototype, traits);
  return traits;
}

/** Only the source of a class shows its private fields. Static fields, methods and callbacks hold no data of an instance. */
function usesPrivateField(source: string): boolean {
  const declared = new Set(source.match(FIELD_DECLARATION));
  return (source.match(FIELD_USE) ?? []).some((name) => declared.has(name)) || COMPILED_FIELD_USE.test(source);
}

type ClassTraits = Readonly<Record<'hasPrivateFields' | 'hasMembers', boolean>>;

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

const FIELD_DECLARATION = /(?<!\.|\bstatic\s*)#[\p{ID_Continue}$]+(?![\p{ID_Continue}$]|\s*\()/gu;
const FIELD_USE = /(?<=\.)#[\p{ID_Continue}$]+(?![\p{ID_Continue}$(])/gu;
/** As TypeScript compiles it for targets before ES2022. */
const COMPILED_FIELD_USE = /PrivateFieldGet\)?\(this, ?[\w$]+, ?"f"\)/;
const knownClasses = new WeakMap<object, ClassTraits>();
const STEPS_SHOWN_MAX = 10;
