import { FlotillaError, type RpcCode, RpcError, type RpcErrorOptions } from '../../base/index.js';
import { type DetailsOf, issuesOfDetails, type MethodErrors, schemaOfError } from '../declared-errors.js';
import { describeIssue, plainIssue } from '../schema-issues.js';
import { runSchema } from './schemas.js';

/**
 * Like `new RpcError(code, message, options)`, but checks the code and the details against what the method declares with
 * `withErrors`. The details are sent as they are given: the schema neither transforms them nor removes properties.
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
  const error = new RpcError(code, message, { ...options, reason: 'APPLICATION' });
  const invalid = (problem: string): FlotillaError => new FlotillaError('SERVICE_INVALID', problem, { cause: error });
  if (schema === undefined) throw invalid(`the method does not declare the error ${code}`);
  // A gateway removes the details of the errors that it hides, so an error without any could be one of those.
  if (error.details === undefined) throw invalid(`the error ${code} needs the option details, at least {}`);
  const issues = runSchema(schema, () => issuesOfDetails(schema, error.details))?.map(plainIssue);
  if (issues === undefined) return error;
  throw invalid(`the details of the error ${code} do not match their schema: ${describeIssue(issues[0])}`);
}
