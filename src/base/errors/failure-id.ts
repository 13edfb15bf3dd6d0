import { isNodeId } from '../identity.js';
import type { Random } from '../random.js';

/** Leads from an error to the log entry that has its cause. */
export interface LoggedFailure {
  /** If the cause was logged instead of sent: the field `failureId` of that log entry. It is random, so anyone may see it. */
  readonly failureId?: string | undefined;
  /** The id of the node that has written that entry. After a nested call, it is the node whose handler threw. */
  readonly failedNode?: string | undefined;
}

export function newFailureId(random: Pick<Random, 'bytes'>): string {
  return Buffer.from(random.bytes(8)).toString('hex');
}

export function isFailureId(value: unknown): value is string {
  return typeof value === 'string' && /^[0-9a-f]{16}$/.test(value);
}

/** Returns those of the two fields that are valid. They may come from a peer, and end up in logs and HTTP responses. */
export function loggedFailureOf({
  failureId,
  failedNode,
}: {
  failureId?: unknown;
  failedNode?: unknown;
}): LoggedFailure {
  if (!isFailureId(failureId)) return {};
  return isNodeId(failedNode) ? { failureId, failedNode } : { failureId };
}
