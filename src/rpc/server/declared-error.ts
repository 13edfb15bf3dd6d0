import type { StandardSchemaV1 } from '@standard-schema/spec';
import {
  FlotillaError,
  objectOf,
  originOfThrown,
  type RpcCode,
  RpcError,
  type RpcErrorOptions,
  typeOf,
  withOrigin,
} from '../../base/index.js';
import { checkDetails, type DetailsOf, type MethodErrors, schemaOfError } from '../declared-errors.js';
import { plainIssue } from '../schema-issues.js';
import type { AnyMethod } from '../service.js';
import { runSchema } from './run-schema.js';

/**
 * Like `new RpcError(code, message, options)`, but checks the code and the details against what the method declares with
 * `withErrors`. The details lose the fields that the schema does not keep. Its transforms and defaults are not applied, because
 * the caller checks the details with the same schema.
 *
 * ```ts
 * throw declaredError(Shop.methods.price, 'NOT_FOUND', `there is no ${item}`, { details: { item } });
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` if the code is not declared, or the details do not match
 */
export function declaredError<D extends MethodErrors, Code extends keyof D['declaredErrors'] & RpcCode>(
  method: D,
  code: Code,
  message: string,
  options: Omit<RpcErrorOptions, 'reason' | 'details'> & { readonly details: DetailsOf<D['declaredErrors'][Code]> },
): RpcError {
  const schema = schemaOfError(method, code);
  const invalid = (problem: string): FlotillaError =>
    new FlotillaError('SERVICE_INVALID', problem, { cause: new RpcError(code, message, options) });
  if (schema === undefined) throw invalid(`the method does not declare the error ${code}`);
  // A gateway removes the details of the errors that it hides, so an error without any could be one of those.
  if (options?.details === undefined) throw invalid(`the error ${code} needs the option details, at least {}`);
  const result = check(schema, options.details);
  if (result.issues !== undefined) {
    // The issue's message may quote the details, and this error is logged.
    const paths = result.issues.map((issue) => plainIssue(issue).path || 'the top level');
    throw invalid(`the details of the error ${code} do not match their schema at ${paths[0]}`);
  }
  const details = keptPart(options.details, result.value);
  if (check(schema, details).issues !== undefined) {
    throw invalid(`the schema of the error ${code} must not rename or restructure the fields of its details`);
  }
  return new RpcError(code, message, { ...options, details, reason: 'APPLICATION' });
}

/** Removes the fields that a method's schema does not keep from an error that matches it, however the handler has created the error. */
export function withDeclaredDetails(
  error: RpcError,
  method: (AnyMethod & Partial<MethodErrors>) | undefined,
): RpcError {
  const schema = method?.declaredErrors?.[error.code];
  if (schema === undefined || error.reason !== 'APPLICATION' || error.details === undefined) return error;
  let details: unknown;
  try {
    const result = check(schema, error.details);
    if (result.issues !== undefined) return error;
    details = keptPart(error.details, result.value);
  } catch {
    details = { omitted: 'the schema of a declared error must be synchronous, and must not throw' };
  }
  return withOrigin(error.copy({ details }), originOfThrown(error));
}

function check(schema: StandardSchemaV1, details: unknown): StandardSchemaV1.Result<unknown> {
  return runSchema(schema, () => checkDetails(schema, details));
}

/** Returns those parts of `given` that have a counterpart in `output`, which a schema has made of it. */
function keptPart(given: unknown, output: unknown): unknown {
  if (given === output || typeof given !== 'object' || given === null) return given;
  const type = typeOf(given);
  if (type === 'Date' || ArrayBuffer.isView(given)) return given;
  if (type === 'Array' || type === 'Set') {
    const kept = ['Array', 'Set'].includes(typeOf(output)) ? [...(output as unknown[])] : [];
    const items = [...(given as unknown[])].slice(0, kept.length).map((item, at) => keptPart(item, kept[at]));
    return type === 'Set' ? new Set(items) : items;
  }
  if (type === 'Map') {
    const kept = typeOf(output) === 'Map' ? (output as Map<unknown, unknown>) : new Map();
    const entries = [...(given as Map<unknown, unknown>)].filter(([key]) => kept.has(key));
    return new Map(entries.map(([key, item]) => [key, keptPart(item, kept.get(key))]));
  }
  const fields = typeOf(output) === 'Object' ? Object.entries(output as object).filter(([key]) => key in given) : [];
  return objectOf(fields.map(([key, item]) => [key, keptPart(Reflect.get(given, key), item)]));
}
