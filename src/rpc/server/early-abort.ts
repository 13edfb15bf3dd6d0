/**
 * Bounds the violations that a schema collects. Libraries describe all of them, so 160,000 rows of `{}` that each lack 20 fields
 * would take 2 GB.
 *
 * Standard Schema has no option for this, and calling a library's parser directly would skip its global configuration and the
 * checks of a wrapper. So the library's parse methods are intercepted, only until `validate` returns.
 */
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { isPromise } from '../../base/index.js';
import { zodCollections } from './zod-collections.js';

/** Violations that an error reports. */
export const ISSUES_MAX = 16;

/** Runs `validate`, which uses `schema`. If the message has many values, Valibot and zod stop at its first violations. */
export function abortEarly<Result>(schema: StandardSchemaV1, valueCount: number, validate: () => Result): Result {
  if (valueCount <= SMALL_VALUES_MAX) return validate();
  // The schema of an actor's method applies another one to a part of the message.
  const root = 'partSchema' in schema ? (schema.partSchema as object) : schema;
  if ('~run' in root) return intercept([root], '~run', stopValibot, validate);
  if (schema['~standard'].vendor !== 'zod') return validate();
  if ('_zod' in root) {
    const validateRoot = () => intercept([root._zod as object], 'run', stopZod4, validate);
    return intercept(zodCollections(root), 'run', stopZod4Collection, validateRoot);
  }
  return '_parse' in root
    ? intercept(new Set([root, ...zodCollections(root)]), '_parse', stopZod3, validate)
    : validate();
}

function stopValibot(run: Method) {
  return (dataset: unknown, config: object) => run(dataset, { ...config, abortEarly: true });
}

/** Not all releases of zod 4 have this flag, and it does not stop at a failed check such as `min`. */
function stopZod4(run: Method) {
  return (payload: unknown, context: object) => run(payload, Object.assign(context, { abortEarly: true }));
}

/** In zod 4, each value has its own list of violations. */
function stopZod4Collection(run: Method) {
  return (payload: { value: unknown; issues: Issues }, context: object) => {
    const { value, issues } = payload;
    const isShort = Array.isArray(value) && value.length <= ISSUES_MAX;
    if (!isShort) return stopWhenFull(issues, () => run(payload, context), payload);
    // Replacing `push` would slow down a message of many short arrays.
    const result = run(payload, context);
    if (issues.length > ISSUES_MAX) pushOrDrop.apply(issues, issues.splice(ISSUES_MAX));
    return result;
  };
}

/** In zod 3, each option of a union has its own list. An error map would also count the failed options of a valid union. */
function stopZod3(run: Method) {
  return (input: { parent: { common: { issues: Issues } } }) =>
    stopWhenFull(input.parent.common.issues, () => run(input), { status: 'aborted' });
}

/** Returns the result of `parse`, or `aborted` as soon as it adds to a full list. */
function stopWhenFull(issues: Issues, parse: () => unknown, aborted: object): unknown {
  if (issues.push === pushOrThrow) return parse();
  const abort = (thrown: unknown) => {
    if (thrown !== issues) throw thrown;
    return aborted;
  };
  issues.push = pushOrThrow;
  try {
    const result = parse();
    return isPromise(result) ? result.catch(abort) : result;
  } catch (thrown) {
    return abort(thrown);
  } finally {
    // In a later step of an asynchronous parse, an exception could become an unhandled rejection.
    issues.push = pushOrDrop;
  }
}

function pushOrThrow(this: Issues, ...added: Issues): number {
  const isFull = this.length + added.length > ISSUES_MAX;
  pushOrDrop.apply(this, added);
  if (isFull) throw this;
  return this.length;
}

function pushOrDrop(this: Issues, ...added: Issues): number {
  for (const issue of added) {
    if (this.length < ISSUES_MAX) this[this.length] = issue;
    // Otherwise zod 4 could pass the incomplete value to refinements.
    else this[0] = { ...this[0], continue: false };
  }
  return this.length;
}

/** Replaces a method of each owner while `validate` runs. A frozen owner stays as it is. */
function intercept<Result>(owners: Iterable<object>, name: string, wrap: Wrapper, validate: () => Result): Result {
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

type Method = (...parameters: unknown[]) => unknown;
type Wrapper = (method: Method) => (...parameters: never[]) => unknown;
type Issues = object[];

const SMALL_VALUES_MAX = 1_000;
