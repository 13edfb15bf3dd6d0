/** Runs the schemas of a method. They are application code, so whatever they throw must pass `handlerError`. */
import { isPromise, operationError, RpcError, schemaMismatch, setOrigin } from '../../base/index.js';
import { describeIssue, loggedIssue, plainIssue } from '../schema-issues.js';
import type { AnyMethod } from '../service.js';
import { abortEarly, ISSUES_MAX } from './early-abort.js';
import type { FailedCall, FailureLog } from './failure-log.js';
import { handlerError } from './handler-error.js';
import { runSchema } from './run-schema.js';
import { boundCopies } from './schema-copies.js';

/**
 * Returns the input for the handler, or a promise of it.
 *
 * @param number the position of the message in a stream, from 1
 * @throws RpcError `INPUT_INVALID` with `details.issues`
 */
export function checkInput(
  call: Call,
  log: FailureLog,
  schema: Schema | undefined,
  message: unknown,
  number?: number,
): unknown {
  if (schema === undefined) return message;
  const result = validateBounded(schema, message, number !== undefined);
  return isPromise(result) ? awaitInput(call, log, result) : unwrapInput(result, number);
}

/** @throws RpcError `OUTPUT_INVALID`, whose text `handlerError` withholds */
export function checkOutput(schema: Schema | undefined, message: unknown): unknown {
  if (schema === undefined) return message;
  const result = validateBounded(schema, message, false);
  return isPromise(result) ? result.then(unwrapOutput) : unwrapOutput(result);
}

function validateBounded(
  schema: Schema,
  message: unknown,
  mustBeSynchronous: boolean,
): SchemaResult | Promise<SchemaResult> {
  return boundCopies(message, (valueCount) =>
    abortEarly(schema, valueCount, () => validate(schema, message, mustBeSynchronous)),
  );
}

/** A zod schema that has turned out to be asynchronous skips the synchronous try, which would run its refinements twice. */
function validate(schema: Schema, message: unknown, mustBeSynchronous: boolean): SchemaResult | Promise<SchemaResult> {
  if (!mustBeSynchronous && asynchronous.has(schema)) {
    const parsed = runSchema(schema, () => (schema as unknown as ZodSchema).safeParseAsync(message));
    return parsed.then(({ data, error }) => (error === undefined ? { value: data } : { issues: error.issues }));
  }
  const result = runSchema(schema, () => schema['~standard'].validate(message));
  if (!isPromise(result) || !isOfZod(schema)) return result;
  // zod also returns a promise if a synchronous refinement throws.
  return result.then((settled) => {
    asynchronous.add(schema);
    return settled;
  });
}

/** False for an object that copies or inherits from a zod schema, because its `validate` may check more. */
function isOfZod(schema: Schema): boolean {
  const isInstance = schema.constructor !== Object && Object.getPrototypeOf(schema) === schema.constructor?.prototype;
  return isInstance && schema['~standard'].vendor === 'zod' && 'safeParseAsync' in schema;
}

function awaitInput(call: Call, log: FailureLog, result: Promise<SchemaResult>): Promise<unknown> {
  return result.then(
    (settled) => unwrapInput(settled),
    (thrown: unknown) => {
      // Nothing else logs an exception after the end of its call. Unlike a handler's, this one is no reaction to the signal.
      if (call.done === true) handlerError(thrown, call, log);
      throw thrown;
    },
  );
}

function unwrapInput(result: SchemaResult, number?: number): unknown {
  if (result.issues === undefined) return result.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(plainIssue);
  const text = `${schemaMismatch('input')}: ${describeIssue(issues[0])}${number === undefined ? '' : ` (in message ${number})`}`;
  throw setOrigin(RpcError.of('INPUT_INVALID', text, { details: { issues } }), 'schema');
}

function unwrapOutput(result: SchemaResult): unknown {
  if (result.issues === undefined) return result.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(loggedIssue);
  throw operationError('OUTPUT_INVALID', `${schemaMismatch('output')}: ${describeIssue(issues[0])}`, {
    details: { issues },
  });
}

type Call = FailedCall & { readonly done?: boolean };
type Schema = NonNullable<AnyMethod['input']>;
type SchemaResult = Awaited<ReturnType<Schema['~standard']['validate']>>;

interface ZodSchema {
  safeParseAsync(value: unknown): Promise<{ data?: unknown; error?: { issues: NonNullable<SchemaResult['issues']> } }>;
}

const asynchronous = new WeakSet<object>();
