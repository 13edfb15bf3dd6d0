import { FlotillaError, operationError } from './errors/errors.js';
import { escapeText } from './escape-text.js';
import { nearest } from './nearest.js';
import { DURATION_FORMS, parseDuration, parseNumber } from './units.js';

/** How the value of one option is read. */
export interface OptionRule {
  /** The accepted values, for the error message. */
  readonly expected: string;
  /** Returns the value in its usual type, or `undefined` if it is invalid. */
  parse(value: unknown): unknown;
}

/**
 * Reads the options argument of a method. Invalid values and misspelt names, such as `timeout` or `timeoutMS`, are
 * rejected with the option's name. Unrelated properties are passed through.
 */
export class OptionReader {
  private readonly reason: 'INPUT_INVALID' | 'KV_INVALID' | 'OPTION_INVALID';
  private readonly rules: ReadonlyMap<string, OptionRule>;
  private readonly namesByStem: ReadonlyMap<string, string>;
  private readonly adviceByStem: ReadonlyMap<string, string>;

  /**
   * @param reason the reason of thrown errors; `OPTION_INVALID` gives a `FlotillaError`, the others an `RpcError`
   * @param misplaced the advice for options of related methods, which are rejected unless they have a rule here
   */
  constructor(
    reason: OptionReader['reason'],
    rules: Readonly<Record<string, OptionRule>>,
    misplaced: Readonly<Record<string, string>> = {},
  ) {
    this.reason = reason;
    this.rules = new Map(Object.entries(rules));
    this.namesByStem = new Map(Object.keys(rules).map((name) => [stemOf(name), name]));
    this.adviceByStem = new Map(Object.entries(misplaced).map(([name, advice]) => [stemOf(name), advice]));
  }

  /** Returns a copy, which later changes of `options` do not affect. `null` means the same as `undefined`. */
  read<Options extends object>(options: Options | undefined): Options {
    // `items.map(method)` passes the index as the second argument.
    if (options === undefined || options === null || typeof options === 'number') return {} as Options;
    if (typeof options !== 'object' || isSignal(options)) {
      throw this.error(
        `the options must be an object such as { ${[...this.rules.keys()][0]} }, not ${formatValue(options)}`,
      );
    }
    const given = options as Readonly<Record<string, unknown>>;
    const copy = { ...given };
    for (const name in given) this.take(given, name, copy);
    // The getters of a class are not enumerable, and neither are the properties that `Object.create` defines.
    if (Object.getPrototypeOf(given) !== Object.prototype)
      for (const name of this.rules.keys()) this.take(given, name, copy);
    return copy as Options;
  }

  /** Like {@link read}, but rejects unrelated properties too; see {@link rejectUnknownOptions}. */
  readStrictly<Options extends object>(options: Options | undefined, owner?: string): Options {
    const copy = this.read(options);
    rejectUnknownOptions(copy, [...this.rules.keys()], owner);
    return copy;
  }

  /** Reads an argument that is passed outside the options, by the rule of the option `name`. */
  argument<Value>(name: string, value: Value): Value {
    return this.parse(name, this.rules.get(name) as OptionRule, value) as Value;
  }

  private parse(name: string, rule: OptionRule, value: unknown): unknown {
    const parsed = rule.parse(value);
    if (parsed === undefined) throw this.error(`${name} must be ${rule.expected}, not ${formatValue(value)}`);
    return parsed;
  }

  private take(given: Readonly<Record<string, unknown>>, name: string, copy: Record<string, unknown>): void {
    const value = given[name];
    const rule = this.rules.get(name);
    if (rule !== undefined) {
      if (value !== undefined) copy[name] = value === null ? undefined : this.parse(name, rule, value);
      return;
    }
    if (value === undefined || value === null) return;
    const stem = stemOf(name);
    const meant = this.namesByStem.get(stem);
    if (meant !== undefined && given[meant] === undefined) {
      throw this.error(`there is no option ${JSON.stringify(name)}; did you mean ${meant}?`);
    }
    const advice = this.adviceByStem.get(stem);
    if (meant === undefined && advice !== undefined && value !== false) {
      throw this.error(`there is no option ${JSON.stringify(name)} here; ${advice}`);
    }
  }

  private error(message: string): Error {
    const { reason } = this;
    return reason === 'OPTION_INVALID' ? new FlotillaError(reason, message) : operationError(reason, message);
  }
}

/**
 * @param owner what takes the options, for the error message
 * @throws FlotillaError `OPTION_INVALID` with the most similar known name, or else with all of them
 */
export function rejectUnknownOptions(options: object, known: readonly string[], owner?: string): void {
  const unknown = Object.keys(options).find((name) => !known.includes(name));
  if (unknown === undefined) return;
  const similar = nearest(unknown, known);
  const advice = similar === undefined ? `known options: ${known.join(', ')}` : `did you mean ${similar}?`;
  const of = owner === undefined ? '' : ` of ${owner}`;
  throw new FlotillaError('OPTION_INVALID', `unknown option ${escapeText(unknown)}${of}; ${advice}`);
}

/** The rules of common options. Strings are accepted, since values often come from environment variables or URLs. */
export const OPTION = {
  /** May be negative, like the time left until an expired deadline. */
  duration: { expected: DURATION_FORMS, parse: readDuration },
  count: {
    expected: 'a whole number from 0',
    parse: (value) => {
      const count = parseNumber(value);
      return count >= 0 && (Number.isSafeInteger(count) || count === Number.POSITIVE_INFINITY) ? count : undefined;
    },
  },
  flag: { expected: 'true or false', parse: (value) => FLAGS.get(value) },
  /** Numbers are converted to strings. */
  key: {
    expected: 'a string',
    parse: (value) =>
      typeof value === 'string' || typeof value === 'bigint' || Number.isFinite(value) ? String(value) : undefined,
  },
  signal: { expected: 'an AbortSignal', parse: (value) => (isSignal(value) ? value : undefined) },
  callback: { expected: 'a function', parse: (value) => (typeof value === 'function' ? value : undefined) },
} as const satisfies Record<string, OptionRule>;

/** The rule of an option that takes one of the given strings. */
export function oneOf(...words: readonly string[]): OptionRule {
  return { expected: `one of ${words.join(', ')}`, parse: (value) => words.find((word) => word === value) };
}

/** Normalises a name by dropping case, separators and the unit. */
function stemOf(name: string): string {
  return name.toLowerCase().replace(/[-_ ]|ms$/g, '');
}

/** Not `instanceof`, because the signal may come from another realm or a polyfill. */
function isSignal(value: unknown): boolean {
  return (
    typeof (value as Partial<AbortSignal> | null)?.addEventListener === 'function' && 'aborted' in (value as object)
  );
}

/** Negative zero is a budget that is spent, as from `context.remainingMs()`. It must not pass for 0, which can mean no limit. */
function readDuration(value: unknown): number | undefined {
  const durationMs = Object.is(value, -0) ? Number.EPSILON : parseDuration(value);
  return Number.isNaN(durationMs) ? undefined : durationMs;
}

function formatValue(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value);
  if (typeof value === 'bigint') return `${value}n`;
  if (typeof value === 'function') return 'a function';
  if (typeof value !== 'object' || value === null) return String(value);
  const type = value.constructor?.name ?? 'Object';
  return type === 'Object' ? 'an object' : `an object of type ${type}`;
}

const FLAGS: ReadonlyMap<unknown, boolean> = new Map<unknown, boolean>([
  ...[true, 1, 'true', '1'].map((value) => [value, true] as const),
  ...[false, 0, 'false', '0', ''].map((value) => [value, false] as const),
]);
