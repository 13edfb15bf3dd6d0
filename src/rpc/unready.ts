/**
 * How a worker that is not ready rejects a call. The reason is `DRAINING`, which clients of every release retry at
 * another worker without using their retry budget. A detail tells newer clients that the worker may recover.
 */
import { escapeText, isRecord, LIMITS, RpcError } from '../base/index.js';

/** Creates the error of a call that has not reached its handler. */
export function unreadyError(unready: string): RpcError {
  return RpcError.of('DRAINING', `the worker is not ready: ${unready}`, { details: { unready } });
}

/** Why the worker is not ready, if that is why it has rejected a call. */
export function unreadyReasonOf({ reason, maybeExecuted, details }: RpcError): string | undefined {
  return reason === 'DRAINING' && !maybeExecuted ? readUnready(details) : undefined;
}

/** Reads the field `unready` of a peer's message. */
export function readUnready(message: unknown): string | undefined {
  return isRecord(message) && typeof message.unready === 'string' ? printableReason(message.unready) : undefined;
}

/** Makes a reason safe to send and to show: one line of well-formed text, within its limit. */
export function printableReason(text: string): string {
  const charsMax = LIMITS.unreadyReasonCharsMax;
  const escaped = escapeText(text.slice(0, charsMax + 1));
  const clipped = escaped.length > charsMax ? `${escaped.slice(0, charsMax - 1)}…` : escaped;
  return clipped.toWellFormed();
}
