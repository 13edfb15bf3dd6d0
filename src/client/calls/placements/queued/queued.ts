import type { RetryCost, RpcError } from '../../../../base/index.js';
import { backoffMs, type ClusterCallOptions, isLimited, SLOT_HEADER } from '../../../../rpc/index.js';
import type { WorkerRoute } from '../../../balancing/route.js';
import type { RemoteWorker } from '../../../workers/remote-worker.js';
import { CallPlacement, causedNoLoad, lacksSlot, leavesUnready, type Placement } from '../../placement.js';
import { followsRedirect } from '../sharded.js';
import type { QueuedCall, Slot } from './subqueue.js';

/** Holds each call in the client's queue until a worker grants it a slot. */
export const QUEUED: Placement = { pickFirst: () => undefined, place: (call) => new QueuedPlacement(call) };

/** A call that waits for a slot or a usable worker instead of failing. It keeps its position across all its attempts. */
export class QueuedPlacement extends CallPlacement implements QueuedCall {
  /** 0 until the call first enters the queue. */
  sequence = 0;
  needsSlot = false;
  avoided: readonly RemoteWorker[] | undefined = undefined;
  private worker: RemoteWorker | undefined = undefined;
  private slot: Slot | undefined = undefined;
  private pauses = 0;
  /** The worker's consecutive failures when the attempt was sent. */
  private failuresBefore = 0;

  acquire(route: WorkerRoute<RemoteWorker>): void {
    const { call } = this;
    const { queue, router } = call.env;
    if (this.waitsForSlot(route)) {
      this.wait(true, call.failedAt);
      return;
    }
    const worker = queue.hasWaiting(call.method.name) ? undefined : router.pick(route, call.options, call.failedAt);
    if (worker === undefined || worker.connection === 'unavailable') this.wait(false, undefined);
    else call.attempt(worker);
  }

  override release(hasFailed: boolean): void {
    this.slot?.release(hasFailed);
    this.slot = undefined;
  }

  /**
   * Requeues a call that was rejected as overloaded, which uses neither an attempt nor the budget. Backs off first if a
   * slot will not help: the worker grants none, or has reached a limit that grants do not cover, such as memory.
   */
  onRejected(error: RpcError, worker: RemoteWorker): boolean {
    const { call, avoided } = this;
    const { queue, backoff, random } = call.env;
    if (leavesUnready(call, error)) return true;
    if (error.reason !== 'OVERLOADED' || error.maybeExecuted) return followsRedirect(call, error);
    if (queue.mayGrant(worker) && (!this.isGranted || lacksSlot(error))) this.wait(true, avoided);
    else {
      const pauseMs = Math.max(error.retryAfterMs ?? 0, backoffMs(backoff, this.pauses++, random.float()));
      call.pause(pauseMs, () => this.wait(true, avoided));
    }
    return true;
  }

  /** A call that waits for capacity has no limit on attempts that put no load on a worker. */
  costOf(error: RpcError): RetryCost {
    return causedNoLoad(error) ? 'unlimited' : 'token';
  }

  /** An extra attempt must not overtake calls that wait for a slot. */
  override allowsExtraAttempt(): boolean {
    return !(this.isGranted && this.call.env.queue.hasWaiting(this.call.method.name));
  }

  /** The calls of a batch fail together, which is one failure of the worker. */
  override isFailureCounted({ outlier }: RemoteWorker): boolean {
    return this.call.method.definition.batch !== undefined && outlier.failures > this.failuresBefore;
  }

  override headersFor(worker: RemoteWorker): ClusterCallOptions['headers'] {
    const headers = this.call.options?.headers;
    if (this.slot === undefined || worker !== this.worker) return headers;
    const own: Record<string, string> = headers === undefined ? {} : { ...headers };
    own[SLOT_HEADER] = String(this.slot.id);
    return own;
  }

  send(worker: RemoteWorker, slot: Slot | undefined): void {
    this.worker = worker;
    this.slot = slot;
    this.failuresBefore = worker.outlier.failures;
    this.isGranted = slot !== undefined;
    this.call.attempt(worker);
  }

  protected override failOver(worker: RemoteWorker, route: WorkerRoute<RemoteWorker>): void {
    if (this.waitsForSlot(route)) this.wait(true, this.call.failedAt);
    else this.call.attempt(worker);
  }

  /** An input stream cannot be resent after a rejection, so it acquires its slot first. */
  private waitsForSlot(route: WorkerRoute<RemoteWorker>): boolean {
    const { definition } = this.call.method;
    const { kind } = definition;
    const hasInputStream = kind === 'clientStream' || kind === 'bidiStream';
    return route.isLimited || isLimited(definition) || this.needsSlot || hasInputStream;
  }

  /** Queues the call for a slot or, if `needsSlot` is false, for a usable worker. */
  private wait(needsSlot: boolean, avoided: readonly RemoteWorker[] | undefined): void {
    const { queue } = this.call.env;
    const isNew = this.sequence === 0;
    if (isNew) this.sequence = queue.nextSequence();
    this.needsSlot ||= needsSlot;
    this.avoided = avoided;
    queue.add(this, isNew);
  }
}
