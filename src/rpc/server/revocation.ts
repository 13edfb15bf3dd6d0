import type { RpcError } from '../../base/index.js';
import type { BatchContext, CallContext } from '../service.js';
import { asRejection } from './handler-error.js';
import { jobCallOf } from './job-call.js';
import { queueTimerOf } from './queue-timer.js';

/**
 * Returns the rejection of an admitted call that may no longer start: its caller has lost access, or its `queueTimeoutMs` has
 * passed. Whatever makes a call wait must ask this before it starts the handler.
 */
export function revocationOf(context: CallContext): RpcError | undefined {
  const { calls, connectionCalls, served } = context as Partial<AdmittedCall & BatchContext>;
  if (calls !== undefined && batches.has(calls)) return revocationOfBatch(calls);
  const error =
    connectionCalls?.accessError(served?.right) ??
    jobCallOf(context)?.accessError?.() ??
    queueTimerOf(context)?.overdueError();
  return error === undefined ? undefined : asRejection(error);
}

/** @throws RpcError as {@link revocationOf} returns it */
export function throwIfRevoked(context: CallContext): void {
  const error = revocationOf(context);
  if (error !== undefined) throw error;
}

/** Marks the `calls` of a batch's context. An interceptor may give any other context a field of that name. */
export function markBatch(calls: readonly CallContext[]): void {
  batches.add(calls);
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

const batches = new WeakSet<readonly CallContext[]>();
const ofBatches = new WeakSet<object>();

/** The fields of a `ServerCall` that are needed here. They survive when an interceptor copies the context or replaces its `peer`. */
interface AdmittedCall {
  readonly connectionCalls: { accessError(permission: string | undefined): RpcError | undefined };
  readonly served: { readonly right: string | undefined };
}
