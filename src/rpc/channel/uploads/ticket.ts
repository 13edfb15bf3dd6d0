import type { TimedCall } from '../../overload/load-shedder.js';
import type { QueueBudget } from '../../queue-budget.js';

/** The request of a call that has its own stream: one message, or a stream of them. */
export interface UploadTicket extends TimedCall {
  readonly method: string;
  readonly fairnessKey: string;
  readonly isBidirectional: boolean;
  readonly queueBudget?: QueueBudget | undefined;
  /** The size of the messages that were available before the call started. A stream may have more. */
  knownBytes: number;
  /** Set once the call has opened its stream. */
  transfer?: Transfer;
}

/** The progress of an {@link UploadTicket}. */
export interface Transfer {
  readonly sentBytes: number;
  /** What the producer has written and the transport has not accepted yet. */
  readonly unsentBytes: number;
  /** Whether these bytes wait for the handler to read, and not for the link. */
  readonly isBlocked: boolean;
  readonly isBulk: boolean;
  /** Whether the stream has become `bulk` by its size, and so yields to shorter ones. */
  readonly isDemoted: boolean;
  /** Makes a short stream `bulk`, or undoes that, unless the caller has chosen its class. */
  setBulk(isBulk: boolean): void;
}

/** A call is `crowdedOut` if it times out while it shares a busy link. */
export type UploadOutcome = 'succeeded' | 'crowdedOut' | 'failed';
