import type { RpcError } from '../../../src/base/index.js';
import type { Machine } from '../whole/machine.js';
import type { Episode } from './episodes.js';
import type { Accident, Program, Script } from './program.js';

/** Everything that the invariants know about a run. */
export interface History {
  readonly program: Program;
  /** By id. */
  readonly calls: Call[];
  /** The periods in which no worker accepted new calls of a service. They are not recorded during the final faults. */
  readonly outages: Outage[];
}

/** One call of a tenant or of a handler, including all its attempts. */
export interface Call {
  readonly id: number;
  readonly script: Script;
  readonly caller: Machine;
  /** The run of the handler that made this call, if it is nested. */
  readonly parent: Run | undefined;
  readonly isThroughGateway: boolean;
  /** What was done to the cluster when the tenant made its call. No call outlasts its episode. */
  readonly episode: Episode;
  readonly startedMs: number;
  /** A worker that the caller could know to be denied when the call began, and why. */
  readonly barred: { readonly worker: Machine; readonly duty: string } | undefined;
  /** Each start of its handler. */
  readonly runs: Run[];
  /** Each time that its reopenable input was opened. */
  readonly openedInputs: { isClosed: boolean }[];
  readonly replies: unknown[];
  /** The headers and the parts of the body that the gateway has sent. */
  readonly httpReply: string[];
  /** `undefined` while it has no result, and forever if the caller's process has ended. */
  endedMs?: number;
  error?: CallError;
  /** Whether the handler that made the call had been cancelled when the call ended. */
  isAbandoned?: boolean;
}

/** What an `RpcError` and an error of the gateway have in common. */
export type CallError = Pick<RpcError, 'reason' | 'message' | 'maybeExecuted'> & Partial<Pick<RpcError, 'attempts'>>;

/** One start of a handler. */
export interface Run {
  readonly call: Call;
  readonly worker: Machine;
  readonly startedMs: number;
  /** The request of an upload. */
  request?: unknown;
  readonly inputs: unknown[];
  readonly nested: Call[];
  readonly breach: Breach | undefined;
  outcome: Outcome;
  /** Set if it has failed with an error that contains the secret. */
  accident?: Accident;
}

/**
 * `threw` and `rejected` are the handler's own errors, and `passed on` is that of a nested call. `unfinished` is anything
 * that its script does not ask for: it was cancelled or killed, or its input or its write failed.
 */
export type Outcome = 'returned' | 'threw' | 'rejected' | 'passed on' | 'unfinished';

/** The start of a handler that a revocation should have prevented. */
export interface Breach {
  /** The side that had to enforce the revocation, and why. */
  readonly by: 'caller' | 'worker';
  readonly duty: string;
}

export interface Outage {
  readonly service: string;
  readonly fromMs: number;
  untilMs: number;
}

/** The tenant's call that has caused this one. */
export function rootOf(call: Call): Call {
  return call.parent === undefined ? call : rootOf(call.parent.call);
}
