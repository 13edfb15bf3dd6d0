import * as v from 'valibot';
import { RpcError } from '../base/index.js';

/**
 * Validates what one of Flotilla's own services has replied.
 *
 * @param problem the start of the error message, such as `the director sent malformed access rules`
 * @throws RpcError `PEER_VIOLATION`
 */
export function checkReply<S extends v.GenericSchema>(schema: S, reply: unknown, problem: string): v.InferOutput<S> {
  const result = v.safeParse(schema, reply, { abortEarly: true });
  if (result.success) return result.output;
  throw RpcError.of('PEER_VIOLATION', `${problem}: ${result.issues[0].message}`);
}
