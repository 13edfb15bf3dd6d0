import { backoffMs, type RpcError } from '../../../base/index.js';
import { type AnyMethod, hasStreamInput, isLimited } from '../../../rpc/index.js';
import type { WorkerRoute } from '../../balancing/route.js';
import type { RemoteWorker } from '../../workers/remote-worker.js';
import type { QueuedCall, Slot } from '../queue/subqueue.js';
import { classify } from '../retry-rules.js';
import { type Wait, type Wake, waitTimeout } from '../waiting-calls.js';
import { Picker, type Step } from './picker.js';

/**
 * Lets a call wait in the client's queue for a slot or a usable worker. It keeps its position across all its attempts.
 * The picker is itself the wait for the queue.
 */
export class QueuedPicker extends Picker implements QueuedCall, Wait {
  readonly mode = 'queued';
  /** 0 until the call first enters the queue. */
  sequence = 0;
  needsSlot = false;
  private wake: Wake | undefined = undefined;
  private pauses = 0;
  /** The worker's consecutive failures when the attempt was sent. */
  private failuresBefore = 0;

  pick(route: WorkerRoute<RemoteWorker>): Step {
    const { env, method, options, failedAt } = this.call;
    if (this.waitsForSlot(route)) return this;
    const worker = env.queue.hasWaiting(method.name) ? undefined : env.router.pick(route, options, failedAt);
    return worker === undefined || worker.connection === 'unavailable' ? this : worker;
  }

  override failOver(route: WorkerRoute<RemoteWorker>): Step | undefined {
    const other = super.failOver(route);
    return other !== undefined && this.waitsForSlot(route) ? this : other;
  }

  /**
   * Queues a call that was rejected as overloaded. It backs off first if a slot will not help, because the worker has
   * reached a limit that grants do not cover, such as memory.
   */
  awaitSlot(error: RpcError): Wait {
    const { backoff, random } = this.call.env;
    this.needsSlot = true;
    if (!this.isGranted || classify(error) === 'noSlot') return this;
    const pauseMs = Math.max(error.retryAfterMs ?? 0, backoffMs(backoff, this.pauses++, random.float()));
    return { pauseMs, explain: () => waitTimeout(error) };
  }

  /** An extra attempt must not overtake calls that wait for a slot. */
  override allowsExtraAttempt(): boolean {
    return !(this.isGranted && this.call.env.queue.hasWaiting(this.call.method.name));
  }

  /** The calls of a batch fail together, which is one failure of the worker. */
  override isFailureCounted({ outlier }: RemoteWorker): boolean {
    return this.call.method.definition.batch !== undefined && outlier.failures > this.failuresBefore;
  }

  // Methods of Wait and QueuedCall

  subscribe(wake: Wake): () => void {
    const { queue } = this.call.env;
    const isNew = this.sequence === 0;
    if (isNew) this.sequence = queue.nextSequence();
    this.wake = wake;
    return queue.add(this, isNew);
  }

  explain(): RpcError {
    return this.call.env.queue.timeoutError(this.call);
  }

  grant(worker: RemoteWorker, slot: Slot | undefined): void {
    this.slot = slot;
    this.failuresBefore = worker.outlier.failures;
    this.isGranted = slot !== undefined;
    this.wake?.(worker);
  }

  reject(error: RpcError): void {
    this.wake?.(error);
  }

  private waitsForSlot(route: WorkerRoute<RemoteWorker>): boolean {
    this.needsSlot ||= needsSlot(this.call.method.definition, route);
    return this.needsSlot;
  }
}

/** Without a reservation, an upload would take its slot after its handler has started, too late for a retry. */
export function needsSlot(definition: AnyMethod, route: WorkerRoute<RemoteWorker>): boolean {
  return route.isLimited || isLimited(definition) || hasStreamInput(definition.kind);
}
