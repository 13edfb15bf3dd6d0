/** Runs the schemas of a method. They are application code, so whatever they throw must pass `handlerError`. */
import {
  isOperationError,
  isPromise,
  isPublicReason,
  RpcError,
  schemaMismatch,
  setOrigin,
  setRejectedInput,
} from '../../base/index.js';
import { describeIssue, plainIssue } from '../schema-issues.js';
import type { AnyMethod } from '../service.js';
import type { FailedCall, FailureLog } from './failure-log.js';
import { asRejection, handlerError } from './handler-error.js';
import { rejectionDigest } from './input-digest.js';

/**
 * Returns the input for the handler, or a promise of it.
 *
 * @param number the position of the message in a stream, from 1
 * @throws RpcError `INPUT_INVALID` with `details.issues`
 */
export function checkInput(call: Call, log: FailureLog, schema: Schema, message: unknown, number?: number): unknown {
  if (schema === undefined) return message;
  // The messages of a stream need a synchronous result.
  const result = number === undefined ? validate(schema, message) : schema['~standard'].validate(message);
  return isPromise(result) ? awaitInput(call, log, result, message) : unwrapInput(result, message, number);
}

/** @throws RpcError `OUTPUT_INVALID` with `details.issues` */
export function checkOutput(schema: Schema, message: unknown): unknown {
  if (schema === undefined) return message;
  const result = validate(schema, message);
  return isPromise(result) ? result.then(unwrapOutput) : unwrapOutput(result);
}

/** The caller's error for what a stream's input schema has thrown. An `RpcError` that the schema has created stays as it is. */
export function streamSchemaError(thrown: unknown, call: Call, log: FailureLog): RpcError {
  return thrown instanceof RpcError && !isOperationError(thrown) ? thrown : handlerError(thrown, call, log);
}

/** Throws what a unary call's schema has thrown. No handler has run, so the schema can ask for a retry, as that of a stream can. */
export function throwUnarySchemaError(thrown: unknown): never {
  const isOwn = thrown instanceof RpcError && !isOperationError(thrown) && !isPublicReason(thrown.reason);
  throw isOwn && thrown.retryable ? asRejection(thrown.copy({})) : thrown;
}

/**
 * zod first tries a schema synchronously, and drops the promise of an asynchronous refinement, whose rejection then ends the
 * process. So a zod schema that has turned out to be asynchronous is run through zod's own interface.
 */
function validate(schema: NonNullable<Schema>, message: unknown): SchemaResult | Promise<SchemaResult> {
  if (asynchronous.has(schema)) {
    const parsed = (schema as unknown as ZodSchema).safeParseAsync(message);
    return parsed.then(({ data, error }) => (error === undefined ? { value: data } : { issues: error.issues }));
  }
  const result = schema['~standard'].validate(message);
  if (!isPromise(result) || !isOfZod(schema)) return result;
  // zod also returns a promise if a synchronous refinement throws.
  return result.then((settled) => {
    asynchronous.add(schema);
    return settled;
  });
}

/** False for an object that copies or inherits from a zod schema, because its `validate` may check more. */
function isOfZod(schema: NonNullable<Schema>): boolean {
  const isInstance = schema.constructor !== Object && Object.getPrototypeOf(schema) === schema.constructor?.prototype;
  return isInstance && schema['~standard'].vendor === 'zod' && 'safeParseAsync' in schema;
}

function awaitInput(call: Call, log: FailureLog, result: Promise<SchemaResult>, message: unknown): Promise<unknown> {
  return result.then(
    (settled) => unwrapInput(settled, message),
    (thrown: unknown) => {
      // Nothing else logs an exception after the end of its call. Unlike a handler's, this one is no reaction to the signal.
      if (call.done === true) handlerError(thrown, call, log);
      throw thrown;
    },
  );
}

function unwrapInput(result: SchemaResult, message: unknown, number?: number): unknown {
  if (result.issues === undefined) return result.value;
  // The schema of an actor's method checks only a part of the message.
  const rejected = 'checkedPart' in result ? result.checkedPart : message;
  const error = mismatch(result.issues, 'input', number);
  throw setRejectedInput(error, rejectionDigest(rejected, error));
}

function unwrapOutput(result: SchemaResult): unknown {
  if (result.issues === undefined) return result.value;
  throw mismatch(result.issues, 'output');
}

function mismatch(found: NonNullable<SchemaResult['issues']>, which: 'input' | 'output', number?: number): RpcError {
  const issues = found.slice(0, ISSUES_MAX).map(plainIssue);
  const problem = describeIssue(issues[0]);
  const error = RpcError.of(
    which === 'input' ? 'INPUT_INVALID' : 'OUTPUT_INVALID',
    `${schemaMismatch(which)}: ${problem}${number === undefined ? '' : ` (in message ${number})`}`,
    { details: { issues } },
  );
  return setOrigin(error, 'schema');
}

type Call = FailedCall & { readonly done?: boolean };
type Schema = AnyMethod['input'];
type SchemaResult = Awaited<ReturnType<NonNullable<Schema>['~standard']['validate']>>;

interface ZodSchema {
  safeParseAsync(value: unknown): Promise<{ data?: unknown; error?: { issues: NonNullable<SchemaResult['issues']> } }>;
}

const asynchronous = new WeakSet<object>();
const ISSUES_MAX = 16;
