import { isDeepStrictEqual } from 'node:util';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { FlotillaError, objectOf, type RpcCode, RpcError, type RpcErrorOptions, typeOf } from '../../base/index.js';
import { checkDetails, type DetailsOf, type MethodErrors, schemaOfError } from '../declared-errors.js';
import { plainIssue } from '../schema-issues.js';
import type { AnyMethod } from '../service.js';
import { runSchema } from './run-schema.js';

/**
 * Like `new RpcError(code, message, options)`, but checks the code and the details against what the method declares with
 * `withErrors`. The details lose what the schema removes or masks. Its defaults and conversions, such as that of a string to a
 * `Date`, are not applied, because the caller checks the details with the same schema.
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
  if (!isStable(schema, details)) throw invalid(UNSTABLE);
  return new RpcError(code, message, { ...options, details, reason: 'APPLICATION' });
}

/** Whether a handler's error has details, and a code that the method declares. */
export function declares(method: Method | undefined, { code, reason, details }: RpcError): boolean {
  return reason === 'APPLICATION' && details !== undefined && method?.declaredErrors?.[code] !== undefined;
}

/** Leaves only what the method's schema keeps of an error's details, however the handler has created the error. */
export function withDeclaredDetails(error: RpcError, method: Method | undefined): RpcError {
  const schema = method?.declaredErrors?.[error.code];
  if (schema === undefined || !declares(method, error)) return error;
  return error.copy({ details: keptDetails(schema, error.details) });
}

function keptDetails(schema: StandardSchemaV1, given: unknown): unknown {
  try {
    const result = check(schema, given);
    if (result.issues !== undefined) return { omitted: 'the details do not match the schema in withErrors' };
    const details = keptPart(given, result.value);
    return isStable(schema, details) ? details : { omitted: UNSTABLE };
  } catch {
    return { omitted: 'the schema of a declared error must be synchronous, and must not throw' };
  }
}

function check(schema: StandardSchemaV1, details: unknown): StandardSchemaV1.Result<unknown> {
  return runSchema(schema, () => checkDetails(schema, details));
}

/** The caller checks the details again, and so does each worker that passes them on. */
function isStable(schema: StandardSchemaV1, details: unknown): boolean {
  const result = check(schema, details);
  return result.issues === undefined && isDeepStrictEqual(keptPart(details, result.value), details);
}

/** Returns what is left of `given` in `output`, which a schema has made of it, in the form of the schema's input. */
function keptPart(given: unknown, output: unknown): unknown {
  if (given === output) return given;
  const type = typeOf(given);
  if (typeof given !== 'object' || given === null || type === 'Date' || ArrayBuffer.isView(given)) {
    return isConversion(given, output) ? given : output;
  }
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
  // A schema also reads the fields that `toJSON` hides.
  const shown = 'toJSON' in given && typeof given.toJSON === 'function' ? Object(given.toJSON()) : given;
  const fields = typeOf(output) === 'Object' ? Object.entries(output as object).filter(([key]) => key in shown) : [];
  return objectOf(fields.map(([key, item]) => [key, keptPart(shown[key], item)]));
}

/** Whether `output` is the whole of `given` in another type, as `5n` is of `'5'`. */
function isConversion(given: unknown, output: unknown): boolean {
  if (typeof given === typeof output) return false;
  if (typeOf(given) !== 'Date' && typeOf(output) !== 'Date') return String(given) === String(output);
  return new Date(given as Date).getTime() === new Date(output as Date).getTime();
}

type Method = AnyMethod & Partial<MethodErrors>;

const UNSTABLE = 'the schema of a declared error must accept its own output, and leave it unchanged';
