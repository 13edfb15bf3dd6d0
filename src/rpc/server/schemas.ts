/** Runs the schemas of a method. They are application code, so whatever they throw must pass `handlerError`. */
import { isPromise, RpcError, schemaMismatch, setOrigin } from '../../base/index.js';
import { describeIssue, plainIssue } from '../schema-issues.js';
import type { AnyMethod } from '../service.js';
import type { FailedCall, FailureLog } from './failure-log.js';
import { handlerError } from './handler-error.js';

/**
 * Returns the input for the handler, or a promise of it.
 *
 * @param number the position of the message in a stream, from 1
 * @throws RpcError `INPUT_INVALID` with `details.issues`
 */
export function checkInput(call: Call, log: FailureLog, schema: Schema, message: unknown, number?: number): unknown {
  if (schema === undefined) return message;
  const result = schema['~standard'].validate(message);
  return isPromise(result) ? awaitInput(call, log, result) : unwrap(result, 'input', number);
}

/** @throws RpcError `OUTPUT_INVALID` with `details.issues` */
export function checkOutput(schema: Schema, message: unknown): unknown {
  if (schema === undefined) return message;
  const result = schema['~standard'].validate(message);
  return isPromise(result) ? result.then((settled) => unwrap(settled, 'output')) : unwrap(result, 'output');
}

function awaitInput(call: Call, log: FailureLog, result: Promise<SchemaResult>): Promise<unknown> {
  return result.then(unwrap, (thrown: unknown) => {
    // Nothing else logs an exception after the end of its call. Unlike a handler's, this one is no reaction to the signal.
    throw call.done ? handlerError(thrown, call, log) : thrown;
  });
}

function unwrap(result: SchemaResult, which: 'input' | 'output' = 'input', number?: number): unknown {
  if (result.issues === undefined) return result.value;
  const issues = result.issues.slice(0, ISSUES_MAX).map(plainIssue);
  const problem = describeIssue(issues[0]);
  const error = RpcError.of(
    which === 'input' ? 'INPUT_INVALID' : 'OUTPUT_INVALID',
    `${schemaMismatch(which)}: ${problem}${number === undefined ? '' : ` (in message ${number})`}`,
    { details: { issues } },
  );
  throw setOrigin(error, 'schema');
}

type Call = FailedCall & { readonly done?: boolean };
type Schema = AnyMethod['input'];
type SchemaResult = Awaited<ReturnType<NonNullable<Schema>['~standard']['validate']>>;

const ISSUES_MAX = 16;
