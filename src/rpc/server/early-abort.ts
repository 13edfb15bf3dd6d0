/**
 * Bounds the violations that a schema collects. Libraries describe all of them, so 160,000 rows of `{}` that each lack 20 fields
 * would take 2 GB. Stopping may reject a message, but never changes the value that a schema returns.
 *
 * Standard Schema has no option for this, and calling a library's parser directly would skip its global configuration and the
 * checks of a wrapper. So the library's parse methods are intercepted, only until `validate` returns.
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

  /** Whether the library may collect one more. */
  take(): boolean {
    return this.needsAll && ++this.count <= LIMITS.schemaViolationsMax;
  }

  verdict(result: Result): Result {
    if (result.issues !== undefined || this.count <= LIMITS.schemaViolationsMax) return result;
    const problem = 'it has too many violations for a schema with catch, fallback or an intersection';
    return { issues: [{ message: `${problem} (schemaViolationsMax); send fewer values in one message` }] };
  }
}

/** Valibot reads its option `abortEarly` for each violation, and again in each part that contains one. */
function stopValibot(root: object, budget: Budget, validate: Validate): ReturnType<Validate> {
  const stop = outermost((run) => (dataset: unknown, config: { abortEarly?: boolean }) => {
    const get = () => !budget.take() || config.abortEarly;
    return run(dataset, Object.defineProperty({ ...config }, 'abortEarly', { get, enumerable: true }));
  });
  return intercept([root], '~run', stop, validate);
}

function stopZod(root: object, budget: Budget, validate: Validate): ReturnType<Validate> {
  const { collections } = schemaParts(root);
  const lists = new IssueLists(budget);
  if (!('_zod' in root)) {
    // In zod 3, each option of a union has its own list. An error map would also count the failed options of a valid union.
    const mark = outermost((run) => (input: Zod3Input) => {
      input.parent.common[BOUNDED] = true;
      return run(input);
    });
    const stop: Wrapper = (run) => (input: Zod3Input) => {
      const { common } = input.parent;
      return common[BOUNDED] ? lists.stopWhenFull(common.issues, () => run(input), { status: 'aborted' }) : run(input);
    };
    const validateRoot = () => intercept([root], '_parse', mark, validate);
    return intercept(new Set([root, ...collections]), '_parse', stop, validateRoot);
  }
  // Not all releases of zod 4 have the flag `abortEarly`, and it does not stop at a failed check such as `min`.
  const flags = budget.needsAll ? { [BOUNDED]: true, [UNCOMPILED]: true } : { [BOUNDED]: true, abortEarly: true };
  const mark = outermost((run) => (payload: unknown, context: Context) => run(payload, Object.assign(context, flags)));
  // In zod 4, each value has its own list.
  const stop: Wrapper = (run) => (payload: { value: unknown; issues: Issues }, context: Context) => {
    const { value, issues } = payload;
    if (!context[BOUNDED]) return run(payload, context);
    const isShort = Array.isArray(value) && value.length <= ISSUES_MAX;
    if (!isShort) return lists.stopWhenFull(issues, () => run(payload, context), payload);
    // Replacing `push` would slow down a message of many short arrays.
    const result = run(payload, context);
    if (issues.length > ISSUES_MAX) lists.add(issues, issues.splice(ISSUES_MAX));
    return result;
  };
  return intercept(collections, 'run', stop, () => intercept([root._zod as object], 'run', mark, validate));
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
  return (run) => {
    let isRunning = false;
    return (...parameters) => {
      if (isRunning) return run(...parameters);
      isRunning = true;
      try {
        return wrap(run)(...parameters);
      } finally {
        isRunning = false;
      }
    };
  };
}

/** Replaces a method of each owner while `validate` runs. A frozen owner stays as it is. */
function intercept(owners: Iterable<object>, name: string, wrap: Wrapper, validate: Validate): ReturnType<Validate> {
  const restorers = [...owners].map((owner) => {
    const method: Method = Reflect.get(owner, name);
    // zod's compiler reads the method's properties, and may replace the method.
    const replacement = Object.assign(wrap(method.bind(owner)), method);
    Reflect.set(owner, name, replacement);
    return () => Reflect.get(owner, name) === replacement && Reflect.set(owner, name, method);
  });
  try {
    return validate();
  } finally {
    for (const restore of restorers) restore();
  }
}

type Result = StandardSchemaV1.Result<unknown>;
type Validate = () => Result | Promise<Result>;
type Method = (...parameters: unknown[]) => unknown;
type Wrapper = (method: Method) => (...parameters: never[]) => unknown;
type Issues = object[];
type Context = { [BOUNDED]?: boolean };
type Zod3Input = { parent: { common: Context & { issues: Issues } } };

/** Marks the context of the parse that `validate` has started. */
const BOUNDED = Symbol('bounded');
/** Without this or `abortEarly`, a compiled schema of zod collects violations without calling the intercepted methods. */
const UNCOMPILED = Symbol.for('zod.compile.fallback');
const SMALL_VALUES_MAX = 1_000;
