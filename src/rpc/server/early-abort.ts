/**
 * Bounds the violations that a schema collects. Libraries describe all of them, so 160,000 rows of `{}` that each lack 20 fields
 * would take 2 GB. Stopping may reject a message, but never changes the value that a schema returns.
 *
 * Standard Schema has no option for this, and calling a library's parser directly would skip its global configuration and the
 * checks of a wrapper. So the library's parse methods are intercepted, only until `validate` has its result.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { isPromise, LIMITS } from '../../base/index.js';
import { schemaParts } from './schema-parts.js';

/** Violations that an error reports. */
export const ISSUES_MAX = 16;

/** Runs `validate`, which uses `schema`. If the message has many values, Valibot and zod stop once they have enough violations. */
export function abortEarly(schema: StandardSchemaV1, valueCount: number, validate: Validate): ReturnType<Validate> {
  if (valueCount <= SMALL_VALUES_MAX) return validate();
  // The schema of an actor's method applies another one to a part of the message.
  const root = 'partSchema' in schema ? (schema.partSchema as object) : schema;
  const isZod = schema['~standard'].vendor === 'zod' && ('_zod' in root || '_parse' in root);
  if (!isZod && !('~run' in root)) return validate();
  const budget = new Budget(schemaParts(root).readsViolations);
  const stopZod = '_zod' in root ? stopZod4 : stopZod3;
  const result = (isZod ? stopZod : stopValibot)(root, budget, validate);
  return isPromise(result) ? result.then((settled) => budget.verdict(settled)) : budget.verdict(result);
}

/**
 * The violations that one message may have beyond those that an error reports. Usually none: a part with one violation has failed,
 * and a union only needs to know that. But a schema that reads violations needs all of them, and fails if it has not got them.
 */
class Budget {
  readonly needsAll: boolean;
  private count = 0;

  constructor(needsAll: boolean) {
    this.needsAll = needsAll;
  }

  /** Whether the library may collect that many more. */
  take(count = 1): boolean {
    this.count += this.needsAll ? count : 0;
    return this.needsAll && this.count <= LIMITS.schemaViolationsMax;
  }

  verdict(result: Result): Result {
    if (result.issues !== undefined || this.count <= LIMITS.schemaViolationsMax) return result;
    const problem = 'it has too many violations for a schema with catch, fallback or an intersection';
    return { issues: [{ message: `${problem} (schemaViolationsMax); send fewer values in one message` }] };
  }
}

/** Valibot reads its option `abortEarly` for each violation, and again in each part that contains one. */
function stopValibot(root: object, budget: Budget, validate: Validate): ReturnType<Validate> {
  const mark = outermost((run) => (dataset: unknown, config: ValibotConfig) => {
    const get = () => !budget.take() || config.abortEarly;
    const marked = { ...config, [BOUNDED]: budget };
    return run(dataset, Object.defineProperty(marked, 'abortEarly', { get, enumerable: true }));
  });
  const parts = budget.needsAll ? schemaParts(root).all : [];
  return interceptParts(parts, '~run', stopValibotPart, () => interceptRoot(root, '~run', mark, validate));
}

/** `v.message` and `v.config` give their parts a copy of the configuration, in which the option is a constant. */
function stopValibotPart(run: Method) {
  return (dataset: unknown, config: ValibotConfig) => {
    const result = run(dataset, config) as { issues?: Issues };
    const isUncounted = result.issues !== undefined && Object.getOwnPropertyDescriptor(config, 'abortEarly')?.writable;
    if (isUncounted && config[BOUNDED]?.take(result.issues?.length) === false) config.abortEarly = true;
    return result;
  };
}

function stopZod3(root: object, budget: Budget, validate: Validate): ReturnType<Validate> {
  const mark = outermost((run) => (input: Zod3Input) => {
    input.parent.common[BOUNDED] = new IssueLists(budget);
    return run(input);
  });
  const parts = new Set([root, ...schemaParts(root).collections]);
  return interceptParts(parts, '_parse', stopZod3Part, () => interceptRoot(root, '_parse', mark, validate));
}

/** In zod 3, each option of a union has its own list. An error map would also count the failed options of a valid union. */
function stopZod3Part(run: Method) {
  return (input: Zod3Input) => {
    const { issues, [BOUNDED]: lists } = input.parent.common;
    return lists === undefined ? run(input) : lists.stopWhenFull(issues, () => run(input), { status: 'aborted' });
  };
}

function stopZod4(root: object, budget: Budget, validate: Validate): ReturnType<Validate> {
  // Not all releases of zod 4 have the flag `abortEarly`, and it does not stop at a failed check such as `min`.
  const flags = { [BOUNDED]: new IssueLists(budget), [budget.needsAll ? UNCOMPILED : 'abortEarly']: true };
  const mark = outermost((run) => (payload: unknown, context: Context) => run(payload, Object.assign(context, flags)));
  const validateRoot = () => interceptRoot(Reflect.get(root, '_zod'), 'run', mark, validate);
  return interceptParts(schemaParts(root).collections, 'run', stopZod4Part, validateRoot);
}

/** In zod 4, each value has its own list. */
function stopZod4Part(run: Method) {
  return (payload: { value: unknown; issues: Issues }, context: Context) => {
    const { value, issues } = payload;
    const lists = context[BOUNDED];
    if (lists === undefined) return run(payload, context);
    const isShort = Array.isArray(value) && value.length <= ISSUES_MAX;
    if (!isShort) return lists.stopWhenFull(issues, () => run(payload, context), payload);
    // Replacing `push` would slow down a message of many short arrays.
    const result = run(payload, context);
    if (issues.length > ISSUES_MAX) lists.add(issues, issues.splice(ISSUES_MAX));
    return result;
  };
}

/** Keeps zod's lists of violations within a budget. */
class IssueLists {
  private readonly budget: Budget;
  private readonly filling = new Set<Issues>();

  constructor(budget: Budget) {
    this.budget = budget;
  }

  /** Returns the result of `parse`, or `aborted` as soon as it adds to a full list. */
  stopWhenFull(issues: Issues, parse: () => unknown, aborted: object): unknown {
    if (this.filling.has(issues)) return parse();
    const abort = (thrown: unknown) => {
      if (thrown !== issues) throw thrown;
      return aborted;
    };
    this.filling.add(issues);
    // In a later step of an asynchronous parse, an exception could become an unhandled rejection.
    const push = (...added: Issues): number => {
      if (!this.add(issues, added) && this.filling.has(issues)) throw issues;
      return issues.length;
    };
    Object.defineProperty(issues, 'push', { value: push, configurable: true });
    try {
      const result = parse();
      return isPromise(result) ? result.catch(abort) : result;
    } catch (thrown) {
      return abort(thrown);
    } finally {
      this.filling.delete(issues);
    }
  }

  /** Returns false if it has dropped some. */
  add(issues: Issues, added: Issues): boolean {
    for (const issue of added) {
      if (issues.length >= ISSUES_MAX && !this.budget.take()) {
        // Otherwise zod 4 could pass the incomplete value to refinements.
        issues[0] = { ...issues[0], continue: false };
        return false;
      }
      issues[issues.length] = issue;
    }
    return true;
  }
}

/** Skips `wrap` while the method is running. A transform may start its own parse with the same schema, and read the violations. */
function outermost(wrap: Wrapper): Wrapper {
  let isRunning = false;
  return (run) =>
    (...parameters) => {
      if (isRunning) return run(...parameters);
      isRunning = true;
      try {
        return wrap(run)(...parameters);
      } finally {
        isRunning = false;
      }
    };
}

/** Replaces a method until `validate` returns, so that it sees no parse of another message. */
function interceptRoot(root: object, name: string, wrap: Wrapper, validate: Validate): ReturnType<Validate> {
  const restore = replace(root, name, wrap);
  try {
    return validate();
  } finally {
    restore();
  }
}

/** Replaces a method of each part until `validate` has its result. Concurrent validations share the replacement. */
function interceptParts(
  parts: Iterable<object>,
  name: string,
  wrap: Wrapper,
  validate: Validate,
): ReturnType<Validate> {
  const releases = Array.from(parts, (part) => {
    const shared = replaced.getOrInsertComputed(part, () => ({ users: 0, restore: replace(part, name, wrap) }));
    shared.users++;
    return () => {
      if (--shared.users > 0) return;
      replaced.delete(part);
      shared.restore();
    };
  });
  const release = (): void => {
    for (const releasePart of releases) releasePart();
  };
  try {
    const result = validate();
    if (isPromise(result)) return result.finally(release);
    release();
    return result;
  } catch (thrown) {
    release();
    throw thrown;
  }
}

/** Returns a function that restores the method. A frozen owner stays as it is. */
function replace(owner: object, name: string, wrap: Wrapper): () => void {
  const method: Method = Reflect.get(owner, name);
  // `v.pick` and its like copy the method to another schema.
  function replacement(this: unknown, ...parameters: never[]): unknown {
    return wrap(method.bind(this))(...parameters);
  }
  // zod's compiler reads the method's properties, and may replace the method.
  Reflect.set(owner, name, Object.assign(replacement, method));
  return () => Reflect.get(owner, name) === replacement && Reflect.set(owner, name, method);
}

type Result = StandardSchemaV1.Result<unknown>;
type Validate = () => Result | Promise<Result>;
type Method = (...parameters: unknown[]) => unknown;
type Wrapper = (method: Method) => (...parameters: never[]) => unknown;
type Issues = object[];
type Context = { [BOUNDED]?: IssueLists };
type ValibotConfig = { [BOUNDED]?: Budget; abortEarly?: boolean };
type Zod3Input = { parent: { common: Context & { issues: Issues } } };

const replaced = new WeakMap<object, { users: number; restore(): void }>();
/** The key of the bound in the context of the parse that `validate` has started. Other parses have none. */
const BOUNDED = Symbol('bounded');
/** Without this or `abortEarly`, a compiled schema of zod collects violations without calling the intercepted methods. */
const UNCOMPILED = Symbol.for('zod.compile.fallback');
const SMALL_VALUES_MAX = 1_000;
