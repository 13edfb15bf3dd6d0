import { type Clock, RpcError, type Timer } from '../../base/index.js';
import { queueTimeoutError } from '../queue-budget.js';
import { QUEUE_TIMEOUT_FEATURE } from '../wire/hello.js';

/**
 * The server's side of `queueTimeoutMs`. A queue only reports when a call enters and leaves it. At the limit, the call is stopped
 * as by a cancellation, which every queue handles already.
 *
 * The timer runs only in queues. In an overload, each call leaves its first queue with little time left. If the transfer of its
 * message, a schema or an interceptor counted too, all calls would fail after they had used a slot.
 */
export class QueueTimer {
  private readonly host: QueueTimerHost;
  private readonly call: { readonly method: string; readonly callId: number };
  private readonly limitMs: number;
  /** The sum of the waits that have ended. */
  private waitedMs: number;
  private awaited: Resource = 'the worker to read its request';
  /** Set while the call is in a queue. */
  private wait: { readonly sinceMs: number; readonly timer: Timer } | undefined;
  private hasExpired = false;
  private hasStarted = false;
  private isClosed = false;

  constructor(host: QueueTimerHost, call: QueueTimer['call'], limitMs: number, waitedMs: number) {
    this.host = host;
    this.call = call;
    this.limitMs = limitMs;
    this.waitedMs = waitedMs;
  }

  /** How much longer the call may wait. */
  get leftMs(): number {
    if (this.hasStarted) return Number.POSITIVE_INFINITY;
    return this.limitMs - this.waitedMs - this.currentWaitMs();
  }

  /** The call enters a queue, perhaps directly from another. An interceptor may repeat a call that has started. */
  enter(awaited: Resource): void {
    if (this.hasStarted || this.isClosed) return;
    this.leave();
    const { clock } = this.host.server;
    const timer = clock.setTimer(Math.max(0, this.leftMs), () => this.expire(), { unref: true });
    this.awaited = awaited;
    this.wait = { sinceMs: clock.nowMs(), timer };
  }

  /** The call leaves its queue, but may enter another. */
  leave(): void {
    this.waitedMs += this.currentWaitMs();
    this.wait?.timer.cancel();
    this.wait = undefined;
  }

  /** A handler has the call, so that the limit no longer applies. */
  start(): void {
    this.leave();
    this.hasStarted = true;
  }

  /** Undoes {@link start} for a call that has turned out not to have reached its handler. */
  reenter(): void {
    this.hasStarted = false;
    this.enter(this.awaited);
  }

  /** The call has ended, and another one may get its id. */
  close(): void {
    this.leave();
    this.isClosed = true;
  }

  isWaitingFor(awaited: Resource): boolean {
    return this.wait !== undefined && this.awaited === awaited;
  }

  /** The error of a call that must not start any more. Ask before it leaves a queue, because a busy event loop delays timers. */
  overdueError(): RpcError | undefined {
    return this.hasExpired || this.leftMs < 0 ? this.error() : undefined;
  }

  private currentWaitMs(): number {
    return this.wait === undefined ? 0 : this.host.server.clock.nowMs() - this.wait.sinceMs;
  }

  private expire(): void {
    this.hasExpired = true;
    this.host.stop(this.call.callId, this.error());
  }

  private error(): RpcError {
    const error = queueTimeoutError(this.call.method, this.limitMs, `it was waiting for ${this.awaited}`);
    // A client without the feature would take an unknown limit for a lack of slots, and retry at the same worker.
    return this.host.supports(QUEUE_TIMEOUT_FEATURE) ? error : error.copy({ details: { limit: 'deadline' } });
  }
}

type Resource =
  'the worker to read its request' | "the worker's event loop" | 'a batch' | 'its actor' | "the worker's pool";

/** The connection of the call. */
interface QueueTimerHost {
  readonly server: { readonly clock: Clock };
  supports(feature: string): boolean;
  stop(callId: number, error: RpcError): void;
}

/** @throws RpcError `INPUT_INVALID` */
export function parseQueueHeader(header: string): { readonly waitedMs: number; readonly limitMs: number } {
  const [waitedMs = Number.NaN, limitMs = Number.NaN] = header.split('/', 2).map(Number);
  if (waitedMs >= 0 && limitMs >= 0) return { waitedMs, limitMs };
  throw RpcError.of('INPUT_INVALID', 'the header flotilla-queue-budget is reserved for the option queueTimeoutMs');
}
