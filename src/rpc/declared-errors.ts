// Browsers load this file, so it imports single files of `base` instead of all of it.
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { FlotillaError } from '../base/errors/flotilla-error.js';
import { isInternalOrigin, originOf } from '../base/errors/origin.js';
import { RPC_CODES, type RpcCode } from '../base/errors/reason-row.js';
import { isPromise } from '../base/realms.js';
import type { AnyMethod } from './service.js';

/**
 * Declares the errors that a method's handler throws deliberately: for each code, a synchronous schema of the error's `details`.
 * A worker sends only what the schema keeps of the details.
 *
 * ```ts
 * const Shop = defineService('shop', {
 *   price: withErrors(unary<string, number>(), { NOT_FOUND: z.object({ item: z.string() }) }),
 * });
 * ```
 *
 * @throws FlotillaError `SERVICE_INVALID` for an unknown or repeated code, or a value that is not a Standard Schema
 */
export function withErrors<D extends AnyMethod, Schemas extends ErrorSchemas>(
  method: D,
  schemas: Schemas & Record<Exclude<keyof Schemas, RpcCode>, never>,
): D & MethodErrors<Schemas> {
  const earlier = (method as Partial<MethodErrors> | undefined)?.declaredErrors;
  if (typeof method?.kind !== 'string') throw invalid('withErrors needs a method, such as unary()');
  if (typeof schemas !== 'object' || schemas === null) throw invalid('withErrors needs a schema for each error code');
  for (const [code, schema] of Object.entries(schemas) as [RpcCode, StandardSchemaV1 | undefined][]) {
    if (!RPC_CODES.includes(code)) throw invalid(`error ${code} must be one of the codes ${RPC_CODES.join(', ')}`);
    if (schema?.['~standard'] === undefined)
      throw invalid(`error ${code} is not a Standard Schema, such as one of zod`);
    if (earlier?.[code] !== undefined) throw invalid(`error ${code} is declared twice`);
  }
  return { ...method, declaredErrors: { ...earlier, ...schemas } };
}

/**
 * Whether `error` is one that `method` declares: a handler has thrown it with a declared code, and its details match that code's
 * schema. Its `code` then narrows the type of its `details`. It accepts an `RpcError`, a `GatewayError`, and the `error` of a job's
 * status.
 *
 * @param method such as `Shop.methods.price`
 * @throws FlotillaError `SERVICE_INVALID` if the method declares no errors, or the schema is asynchronous
 */
export function isDeclaredError<D extends MethodErrors>(method: D, error: unknown): error is ErrorOf<D> {
  const { code, reason, details, isInternal, cause } = Object(error) as Record<string, unknown>;
  if (reason === 'INPUT_CONSUMED') return isDeclaredError(method, cause);
  const schema = schemaOfError(method, code);
  if (schema === undefined || reason !== 'APPLICATION' || details === undefined) return false;
  // Flotilla's own errors get that reason too when a handler passes them on.
  if (isInternal === true || isInternalOrigin(originOf(error as Error))) return false;
  if (checkDetails(schema, details).issues !== undefined) return false;
  // `{ omitted }` stands for details that could not be sent, and matches a schema that requires nothing.
  return Object.keys(Object(details)).join() !== 'omitted' || checkDetails(schema, {}).issues !== undefined;
}

/** For each error code, the schema of the details. Use a union for several errors with the same code. */
export type ErrorSchemas = { readonly [Code in RpcCode]?: StandardSchemaV1 };

/** What {@link withErrors} adds to a method. */
export interface MethodErrors<Schemas extends ErrorSchemas = ErrorSchemas> {
  readonly declaredErrors: Schemas;
}

/** The union of the errors that a method declares. */
export type ErrorOf<D extends MethodErrors> = {
  [Code in keyof D['declaredErrors']]-?: {
    readonly code: Code;
    readonly reason: 'APPLICATION' | 'INPUT_CONSUMED';
    readonly message: string;
    readonly details: DetailsOf<D['declaredErrors'][Code]>;
  };
}[keyof D['declaredErrors']];

/** Both sides check the details, so they have the schema's input type. */
export type DetailsOf<Schema> =
  Schema extends StandardSchemaV1<infer Details, unknown> ? Exclude<Details, undefined> : never;

export function schemaOfError(method: MethodErrors, code: unknown): StandardSchemaV1 | undefined {
  if (method?.declaredErrors === undefined)
    throw invalid('the first argument must be a method defined with withErrors');
  return RPC_CODES.includes(code as RpcCode) ? method.declaredErrors[code as RpcCode] : undefined;
}

export function checkDetails(schema: StandardSchemaV1, details: unknown): StandardSchemaV1.Result<unknown> {
  const result = schema['~standard'].validate(details);
  if (!isPromise(result)) return result;
  result.catch(() => undefined);
  throw invalid('the schema of a declared error must be synchronous, and must not throw');
}

function invalid(message: string): FlotillaError {
  return new FlotillaError('SERVICE_INVALID', message);
}
