/**
 * What messages may contain beyond plain data. The encoder writes plain data fast and without looking at it twice; when it
 * meets anything else, it stops and encodes what `sendable` makes of the message, or fails with the path that this names.
 */
import { addExtension } from 'msgpackr';
import { LIMITS, RpcError } from '../../base/index.js';

/** The types of the extensions that mark the array behind them as the content of a `Set` or `Map`. */
export const SET_EXTENSION = 0x73;
export const MAP_EXTENSION = 0x6d;

/** Thrown at a value that is not plain data. It never leaves the encoder, so one object without a stack is enough. */
export const NOT_PLAIN = new Error('not plain data');

/**
 * msgpackr asks this "class" whether an object that is neither plain nor an array is its instance. That costs plain data nothing,
 * and stops the encoder before it writes something that the receiver refuses or takes for something else.
 */
export const gate = {
  /** Whether one of our encoders is at work. The packers of the application share the list of extensions. */
  isClosed: false,

  [Symbol.hasInstance](value: object): boolean {
    if (gate.isClosed && (value instanceof Set || refusal(value) !== undefined)) throw NOT_PLAIN;
    return false;
  },
};

class SetContent {
  readonly values: readonly unknown[];

  constructor(values: readonly unknown[]) {
    this.values = values;
  }
}

class MapContent {
  readonly keysAndValues: readonly unknown[];

  constructor(keysAndValues: readonly unknown[]) {
    this.keysAndValues = keysAndValues;
  }
}

addExtension({
  Class: SetContent,
  type: SET_EXTENSION,
  write: ({ values }: SetContent) => values,
  read: (values: readonly unknown[]) => new Set(values),
});

addExtension({
  Class: MapContent,
  type: MAP_EXTENSION,
  write: ({ keysAndValues }: MapContent) => keysAndValues,
  read: (keysAndValues: readonly unknown[]) => {
    const map = new Map<unknown, unknown>();
    for (let i = 0; i < keysAndValues.length; i += 2) map.set(keysAndValues[i], keysAndValues[i + 1]);
    return map;
  },
});

/** Added last, so that msgpackr asks it first. */
addExtension({ Class: gate, write: () => undefined } as unknown as Parameters<typeof addExtension>[0]);

/**
 * Returns a copy of a message that the encoder can write: with the content of each `Set` and `Map`.
 *
 * @param name what the message is called in errors, `input` or `output`
 * @param marksCollections without it, a `Set` becomes an array, and a `Map` a map of MessagePack
 * @throws RpcError `INPUT_INVALID` with the path to the first value that cannot be sent
 */
export function sendable(message: unknown, name: string, marksCollections: boolean): unknown {
  return new Copier(name, marksCollections).copy(message);
}

class Copier {
  /** Where the value is that is being copied: keys and indices. */
  private readonly path: (string | number)[] = [];
  private readonly name: string;
  private readonly marksCollections: boolean;

  constructor(name: string, marksCollections: boolean) {
    this.name = name;
    this.marksCollections = marksCollections;
  }

  copy(value: unknown): unknown {
    const reason = refusal(value);
    if (reason !== undefined) throw this.error(`is ${reason}, which cannot be sent`);
    if (typeof value !== 'object' || value === null || value instanceof Uint8Array || isDate(value)) return value;
    if (this.path.length > LIMITS.messageDepthMax) {
      throw this.error(`is nested deeper than ${LIMITS.messageDepthMax}; does it refer to itself?`);
    }
    if (Array.isArray(value)) return this.copyList(value);
    if (!this.marksCollections && value instanceof Set) return this.copyList([...value]);
    if (!this.marksCollections && value instanceof Map) return this.copyUnmarked(value);
    if (value instanceof Set) return new SetContent(this.copyList(this.limited([...value], value.size)));
    if (value instanceof Map) {
      this.limited([...value.keys()], value.size);
      return new MapContent(this.copyList([...value].flat(1)));
    }
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      const json: unknown = value.toJSON();
      if (json !== value) return this.copy(json);
    }
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, this.copyAt(key, item)]));
  }

  private copyUnmarked(map: ReadonlyMap<unknown, unknown>): Map<unknown, unknown> {
    const copy = new Map<unknown, unknown>();
    for (const [key, item] of map) {
      if (typeof key !== 'string' && typeof key !== 'number' && typeof key !== 'bigint') {
        throw this.error(
          'is a Map with a key that is neither a string nor a number, which the peer cannot decode: it lacks the feature `collections`',
        );
      }
      // Other numbers would be encoded as floats, which are not valid keys.
      const isFloat = typeof key === 'number' && key >>> 0 !== key && key >> 0 !== key;
      copy.set(isFloat ? String(key) : this.copy(key), this.copyAt(String(key), item));
    }
    return copy;
  }

  private copyList(list: readonly unknown[]): unknown[] {
    return list.map((item, index) => this.copyAt(index, item));
  }

  private copyAt(key: string | number, item: unknown): unknown {
    this.path.push(key);
    const copy = this.copy(item);
    this.path.pop();
    return copy;
  }

  private limited(keys: readonly unknown[], size: number): readonly unknown[] {
    if (size <= LIMITS.messageNumberKeysMax || !keys.some((key) => typeof key === 'number')) return keys;
    throw this.error(
      `has more than ${LIMITS.messageNumberKeysMax} numbers in a Set or as keys of a Map: send an array`,
    );
  }

  private error(what: string): RpcError {
    const steps = this.path.map((key) => {
      if (typeof key === 'number') return `[${key}]`;
      return /^[\p{L}_$][\p{L}\p{N}_$]*$/u.test(key) ? `.${key}` : `[${JSON.stringify(key)}]`;
    });
    const shown = steps.length > STEPS_SHOWN_MAX ? [...steps.slice(0, STEPS_SHOWN_MAX), '…'] : steps;
    return RpcError.of('INPUT_INVALID', `${this.name}${shown.join('')} ${what}`);
  }
}

/** Says what a value is that cannot be sent; `undefined` for others. */
function refusal(value: unknown): string | undefined {
  switch (typeof value) {
    case 'function':
      return /^class\b/.test(Function.prototype.toString.call(value)) ? 'a class' : 'a function';
    case 'symbol':
      return 'a symbol';
    case 'bigint':
      return value >= 2n ** 64n || value < -(2n ** 63n) ? 'a bigint of more than 64 bits' : undefined;
    case 'object':
      return value === null ? undefined : refusedObject(value);
    default:
      return undefined;
  }
}

function refusedObject(value: object): string | undefined {
  if (value instanceof Uint8Array) return undefined;
  if (isDate(value)) return Number.isNaN(value.getTime()) ? 'an invalid Date' : undefined;
  if (value instanceof Promise) return 'a promise';
  if (value instanceof Error) return 'an Error';
  if (value instanceof RegExp) return 'a RegExp';
  if (ArrayBuffer.isView(value)) return `a ${value.constructor.name}`;
  if (value instanceof ArrayBuffer) return 'an ArrayBuffer';
  if (value instanceof WeakMap || value instanceof WeakSet) return 'a weak collection';
  if (Symbol.asyncIterator in value || ('next' in value && Symbol.iterator in value)) return 'an iterator';
  return undefined;
}

function isDate(value: object): value is { getTime(): number } {
  return 'getTime' in value && Object.prototype.toString.call(value) === '[object Date]';
}

const STEPS_SHOWN_MAX = 10;
