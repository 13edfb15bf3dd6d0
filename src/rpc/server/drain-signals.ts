import { AsyncResource } from 'node:async_hooks';
import { RpcError } from '../../base/index.js';
import type { CallStopper, StoppableCall } from './call-stopper.js';

/** The `drainSignal` of each call whose handler has used it. A shared signal would keep the listeners of calls that have ended. */
export class DrainSignals<Call extends DrainedCall> {
  private readonly nodeId: string;
  private readonly stopper: CallStopper;
  private readonly waiting = new Map<Call, StoppableCall>();
  private isDue: (call: Call) => boolean = () => false;

  constructor(nodeId: string, stopper: CallStopper) {
    this.nodeId = nodeId;
    this.stopper = stopper;
  }

  /** Creates the signal of a call. Its listeners run in the current async context. */
  create(call: Call): AbortSignal {
    const controller = new AbortController();
    // A drain moves such a stream. If its handler returned first, the caller would take it for complete.
    if (call.isResumable) return controller.signal;
    const scope = new AsyncResource('FlotillaDrainSignal');
    const stop = (reason: RpcError): void => scope.runInAsyncScope(() => controller.abort(reason));
    if (this.isDue(call)) stop(this.reason());
    else if (call.hasHandler) this.waiting.set(call, { deadlineMs: Number.POSITIVE_INFINITY, stop });
    return controller.signal;
  }

  forget(call: Call): void {
    this.waiting.delete(call);
  }

  /** Aborts the signals of the calls that `isDue` selects, including those that are created later. */
  abort(isDue: (call: Call) => boolean): void {
    this.isDue = isDue;
    const due = [...this.waiting].filter(([call]) => isDue(call)).map(([, signal]) => signal);
    this.stopper.stop(due, this.reason());
  }

  abortOne(call: Call, reason: RpcError): void {
    this.waiting.get(call)?.stop(reason);
  }

  private reason(): RpcError {
    return RpcError.of('DRAINING', `${this.nodeId} is draining`).asMaybeExecuted();
  }
}

export type DrainedCall = { readonly hasHandler: boolean; readonly isResumable: boolean };
