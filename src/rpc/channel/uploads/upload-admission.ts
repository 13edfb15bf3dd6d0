import { type Clock, RpcError } from '../../../base/index.js';
import type { CallOptions } from '../../caller.js';
import { LANE_PAYLOAD_MAX } from '../../wire/frame.js';
import { watchSignals } from '../call.js';
import type { CallAdmission, CallAwaitingConnection } from '../call-admission.js';
import { Congestion } from './congestion.js';
import type { UploadWaiter } from './flow.js';
import { type Peek, readAhead } from './read-ahead.js';
import type { UploadTicket } from './ticket.js';
import type { UploadQueue } from './upload-queue.js';

/** Decides whether a call of any kind opens its stream now, or first waits in the {@link UploadQueue}. */
export class UploadAdmission {
  private readonly clock: Clock;
  private readonly admission: CallAdmission;
  private readonly queue: UploadQueue;

  constructor(clock: Clock, admission: CallAdmission, queue: UploadQueue) {
    this.clock = clock;
    this.admission = admission;
    this.queue = queue;
  }

  /**
   * Calls one method of `call`, perhaps before it returns.
   *
   * @param peek set for a stream of requests
   */
  admit(upload: UploadTicket, options: CallOptions | undefined, call: UploadWaiter, peek?: Peek): void {
    // Sharing the link with more and more requests would be a wait that `queueTimeoutMs` cannot see.
    const needsTurn = Number.isFinite(upload.queueBudget?.endMs) && upload.knownBytes > LANE_PAYLOAD_MAX;
    const congestion = this.queue.congestionFor(upload) ?? (needsTurn ? new Congestion() : undefined);
    const shareBytes = needsTurn ? 0 : (congestion?.shareBytes(upload) ?? 0);
    if (congestion === undefined || (peek === undefined && upload.knownBytes <= shareBytes)) {
      call.start();
      return;
    }
    let stopReading: (() => void) | undefined;
    let hasFailed = false;
    const waiter = this.wait(upload, options, call.start, (error) => {
      hasFailed = true;
      stopReading?.();
      call.reject(error);
    });
    if (hasFailed) return;
    const onSized = (isLarge: boolean): void => (isLarge ? this.queue.add(upload, congestion, waiter) : waiter.start());
    if (peek === undefined) onSized(true);
    else stopReading = readAhead(this.clock, peek, upload, shareBytes, onSized);
  }

  /** The call also waits in `admission`, which ends it when it times out or is cancelled, or when the channel closes. */
  private wait(
    { deadlineMs, queueBudget }: UploadTicket,
    options: CallOptions | undefined,
    start: () => void,
    fail: (error: RpcError) => void,
  ): UploadWaiter {
    const { admission } = this;
    const signal = watchSignals(options);
    let isDue = false;
    const call: CallAwaitingConnection = {
      idempotent: false,
      waitsForReady: options?.waitForReady ?? false,
      deadlineMs,
      timeoutReason: 'DEADLINE',
      signal,
      limit: queueBudget && { endMs: queueBudget.endMs, error: () => queueBudget.error(timeoutError()) },
      // A new connection releases all calls, but the link is no faster for it.
      proceed: () => (isDue ? start() : admission.wait(call)),
      fail: (error) => fail(error.reason === 'DEADLINE' && signal?.aborted !== true ? timeoutError() : error),
    };
    admission.wait(call);
    return {
      start: () => {
        isDue = true;
        admission.proceed(call);
      },
      reject: (error) => admission.fail(call, error),
    };
  }
}

function timeoutError(): RpcError {
  return RpcError.of('DEADLINE', 'the call timed out behind other large requests', { maybeExecuted: false });
}
