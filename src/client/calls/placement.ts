import { type Attempts, isRecord, REASONS, type RetryCost, type RpcError } from '../../base/index.js';
import { type ClusterCallOptions, type MethodRef, unreadyReasonOf } from '../../rpc/index.js';
import type { WorkerRoute } from '../balancing/route.js';
import type { RemoteWorker } from '../workers/remote-worker.js';
import type { CallEnvironment } from './environment.js';

/**
 * Decides which worker gets the calls of one method. Whether a failed call is retried is decided by `CallRetries`.
 * `called-methods.ts` chooses a method's placement.
 */
export interface Placement {
  /** Adds to a call's options what the placement derives from the input, before that is encoded. May modify them. */
  prepare?(options: ClusterCallOptions | undefined, input: unknown): ClusterCallOptions;
  /**
   * Picks the worker for the first attempt of a unary call, without allocating. If it returns `undefined`, the call
   * continues with {@link place}.
   *
   * @throws FlotillaError `FILTER_INVALID`
   */
  pickFirst(method: MethodRef, options: ClusterCallOptions | undefined): RemoteWorker | undefined;
  /** Creates the state for a call that must wait, has failed, or is a stream. */
  place(call: PlacedCall): CallPlacement;
}

/** Finds the workers for the attempts of one call. */
export abstract class CallPlacement {
  /** Whether the current attempt was sent with a slot that the call waited for. */
  isGranted = false;
  /** Whether retries count in the client's `retries` and `retriesDenied`. */
  readonly countsRetries: boolean = true;
  /** Whether the call may spend its time in a queue at a healthy worker. */
  readonly waitsAtWorker: boolean = false;
  readonly call: PlacedCall;

  constructor(call: PlacedCall) {
    this.call = call;
  }

  /** Finds a worker, now or later, and calls `attempt`. Also called after each pause. */
  abstract acquire(route: WorkerRoute<RemoteWorker>): void;

  /** Called when the attempt has ended. */
  release(_hasFailed: boolean): void {}

  /** Returns true if the placement handles the error itself, because it only says to send the call elsewhere or later. */
  abstract onRejected(error: RpcError, worker: RemoteWorker): boolean;

  /** What a retry after `error` costs. */
  abstract costOf(error: RpcError): RetryCost;

  /**
   * Starts a retry that the policy has allowed. By default it goes to another worker immediately. If none is left, or
   * they are overloaded, all are tried again after a backoff.
   */
  reacquire(error: RpcError): void {
    const { call } = this;
    const { env } = call;
    if (error.reason !== 'OVERLOADED' && error.reason !== 'NO_WORKER' && env.clock.nowMs() < call.deadlineMs) {
      const route = call.route();
      const worker = env.router.pick(route, call.options, call.failedAt);
      if (worker !== undefined) {
        this.failOver(worker, route);
        return;
      }
    }
    call.backOff(error);
  }

  /** Whether a hedge or rescue may go to another worker. */
  allowsExtraAttempt(): boolean {
    return true;
  }

  /** Whether another call has already counted this attempt's failure against the worker. */
  isFailureCounted(_worker: RemoteWorker): boolean {
    return false;
  }

  /** Returns the headers for an attempt at a worker. */
  headersFor(_worker: RemoteWorker): ClusterCallOptions['headers'] {
    return this.call.options?.headers;
  }

  protected failOver(worker: RemoteWorker, _route: WorkerRoute<RemoteWorker>): void {
    this.call.attempt(worker);
  }
}

/** A call as its placement sees it. A placement ends each of its steps with exactly one of the `void` methods. */
export interface PlacedCall {
  readonly env: CallEnvironment;
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  /** Whether it is exempt from load shedding. */
  readonly isExempt?: boolean;
  /** The workers where the call has failed since its last backoff. */
  readonly failedAt: readonly RemoteWorker[] | undefined;
  readonly attempts: Attempts;
  /** Whether it is a unary call whose input is cheap to send again. */
  readonly hasSmallInput: boolean;
  /** The workers that serve the method and match the filter. */
  route(): WorkerRoute<RemoteWorker>;
  /** Replaces the placement of this call, and returns the new one. */
  handOver<Next extends CallPlacement>(next: Next): Next;
  /** Calls `acquire`, unless the client was closed. */
  begin(): void;
  attempt(worker: RemoteWorker): void;
  giveUp(error: RpcError): void;
  /** No worker can be picked. Waits for one if the call is only interrupted, and otherwise retries or fails it. */
  onNoWorker(route: WorkerRoute<RemoteWorker>): void;
  /** Retries if the policy allows it, without recording a failed attempt. */
  retryIfAllowed(error: RpcError, isIdempotent: boolean): void;
  /** Pauses for the policy's backoff, or fails the call if no time is left. */
  backOff(error: RpcError): void;
  /** Calls `next` after a delay, unless the call ends first. Default: {@link begin}. */
  pause(pauseMs: number, next?: () => void): void;
}

/**
 * Whether the failed attempt put no load on a worker, so that the retry needs no budget: the call was not sent, or a
 * starting or draining worker rejected it. An overloaded worker also rejects calls, but needs the budget's protection.
 */
export function causedNoLoad(error: RpcError): boolean {
  return REASONS[error.reason].arrived === 'no' || error.reason === 'DRAINING' || isStarting(error);
}

/** Whether a worker has rejected a call because it has restarted at a registered address, and has no access rules yet. */
export function isStarting({ reason, maybeExecuted }: RpcError): boolean {
  return reason === 'STARTING' && !maybeExecuted;
}

/**
 * Places a call again that an unready worker has rejected. This uses no attempt, because that worker is not picked again
 * until it is ready. Returns false for any other error.
 */
export function leavesUnready(call: PlacedCall, error: RpcError): boolean {
  if (unreadyReasonOf(error) === undefined) return false;
  call.begin();
  return true;
}

/** Whether a worker has rejected a call because all slots of the method's `concurrency` are taken. */
export function lacksSlot({ reason, maybeExecuted, details }: RpcError): boolean {
  return reason === 'OVERLOADED' && !maybeExecuted && isRecord(details) && details.concurrency !== undefined;
}
