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
  if (Array.isArray(calls)) return revocationOfBatch(calls);
  const error = calls?.accessError?.(served?.right) ?? jobCallOf(context)?.accessError?.();
  return error === undefined ? undefined : asRejection(error);
}

/** @throws RpcError as {@link revocationOf} returns it */
export function throwIfRevoked(context: CallContext): void {
  const error = revocationOf(context);
  if (error !== undefined) throw error;
}

/** Whether a batch was rejected before its handler because of a revocation. Its other calls can form a new batch. */
export function isRevocationOfBatch(error: unknown): boolean {
  return ofBatches.has(error as object);
}

function revocationOfBatch(calls: readonly CallContext[]): RpcError | undefined {
  const error = calls.map(revocationOf).find((each) => each !== undefined);
  if (error !== undefined) ofBatches.add(error);
  return error;
}

const ofBatches = new WeakSet<object>();

/** The fields of a `ServerCall` that are needed here. They survive when an interceptor copies the context or replaces its `peer`. */
interface AdmittedCall {
  /** The connection, or the members in the context of a batch. */
  readonly calls: { accessError?(permission: string | undefined): RpcError | undefined } | CallContext[];
  readonly served: { readonly right: string | undefined };
}
