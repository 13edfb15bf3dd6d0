import type { RpcError } from '../../base/index.js';
import type { CallContext } from '../service.js';
import { asRejection } from './handler-error.js';
import { jobCallOf } from './job-call.js';

/**
 * Returns the rejection of an admitted call whose caller has lost access since. Whatever makes a call wait must ask this before
 * it starts the handler.
 */
export function revocationOf(context: CallContext): RpcError | undefined {
  const { calls, served } = context as Partial<AdmittedCall>;
  const error = calls?.accessError?.(served?.right) ?? jobCallOf(context)?.accessError?.();
  return error === undefined ? undefined : asRejection(error);
}

/** @throws RpcError as {@link revocationOf} returns it */
export function throwIfRevoked(context: CallContext): void {
  const error = revocationOf(context);
  if (error !== undefined) throw error;
}

/** The fields of a `ServerCall` that are needed here. They survive when an interceptor copies the context or replaces its `peer`. */
interface AdmittedCall {
  /** In the context of a batch, this is a list instead. */
  readonly calls: { accessError?(permission: string | undefined): RpcError | undefined };
  readonly served: { readonly right: string | undefined };
}
