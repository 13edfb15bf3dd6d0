/**
 * The protocol of sharded methods, whose calls only one worker accepts: the owner of the call's shard. Any other worker
 * that serves the method redirects the call. The shard of an actor follows from the input. A partition is a shard that the head
 * of the call names, because a stream of inputs has no single message for it.
 */
import { isRecord, type NodeId, RpcError } from '../base/index.js';
import type { MethodRef } from './caller.js';
import type { AnyMethod } from './service.js';

/** Whether only one worker can answer a call of the method. That worker therefore admits it even while it is draining or unready. */
export function isSharded({ shardOf, partitioning }: AnyMethod): boolean {
  return shardOf !== undefined || partitioning !== undefined;
}

/** Adds the shard to the method of an actor's call, before the input is encoded. A partition's method has it from the start. */
export function withShard(method: MethodRef, input: unknown): MethodRef {
  const { name, definition, shard } = method;
  if (definition.shardOf === undefined || shard !== undefined) return method;
  return { name, definition, shard: definition.shardOf(input) };
}

/** Whether a worker has rejected a call because it does not own the shard. */
export function isRedirect({ reason }: RpcError): boolean {
  return reason === 'ACTOR_MOVED' || reason === 'PARTITION_MOVED';
}

/** Whether a call was rejected because its actor is busy, which says nothing about the load of the worker. */
export function isMailboxFull({ reason, details }: RpcError): boolean {
  return reason === 'OVERLOADED' && isRecord(details) && details.limit === 'mailbox';
}

/** The owner that a redirect names, if any. */
export function redirectTarget({ details }: RpcError): NodeId | undefined {
  return isRecord(details) && typeof details.worker === 'string' ? (details.worker as NodeId) : undefined;
}

/** How long the shard may take to move, if the redirect states it. */
export function redirectWaitMs({ details }: RpcError): number | undefined {
  return isRecord(details) && typeof details.waitMs === 'number' && details.waitMs > 0 ? details.waitMs : undefined;
}

/** The error of a call that was still being redirected at the end of its search. It is `retryable` if the call has time left. */
export function redirectTimeout(last: RpcError, retryable: boolean): RpcError {
  const subject = last.reason === 'PARTITION_MOVED' ? 'partition' : 'actor';
  const message = `the call timed out waiting for the owner of its ${subject}: ${last.message}`;
  return RpcError.of('DEADLINE', message, { maybeExecuted: false, retryable });
}
