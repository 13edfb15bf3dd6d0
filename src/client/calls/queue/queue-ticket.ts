import { isRecord, type RpcError } from '../../../base/index.js';
import { backoffMs, type ClusterCallOptions, type MethodRef, SLOT_HEADER } from '../../../rpc/index.js';
import type { WorkerLink } from '../../workers/link.js';
import type { CallEnvironment } from '../environment.js';
import type { QueuedCall, Slot } from './line.js';

export type TicketCall = Pick<QueuedCall, 'method' | 'options' | 'filter' | 'startedAtMs' | 'deadlineMs'>;

export interface TicketHolder {
  attempt(link: WorkerLink): void;
  giveUp(error: RpcError): void;
}

/** The queue state of one call across all its attempts: its position, and the slot of its current attempt. */
export class QueueTicket implements QueuedCall {
  readonly method: MethodRef;
  readonly options: ClusterCallOptions | undefined;
  readonly filter: string | undefined;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  readonly sequence: number;
  needsSlot = false;
  avoided: readonly WorkerLink[] | undefined = undefined;
  /** Whether the current attempt was sent with a granted slot. */
  isGranted = false;
  private readonly env: CallEnvironment;
  private readonly holder: TicketHolder;
  private link: WorkerLink | undefined = undefined;
  private slot: Slot | undefined = undefined;
  private isNew = true;
  private pauses = 0;

  constructor(env: CallEnvironment, call: TicketCall, holder: TicketHolder) {
    this.env = env;
    this.method = call.method;
    this.options = call.options;
    this.filter = call.filter;
    this.startedAtMs = call.startedAtMs;
    this.deadlineMs = call.deadlineMs;
    this.sequence = env.queue.nextSequence();
    this.holder = holder;
  }

  /** Queues the call for a slot or, if `needsSlot` is false, for a usable worker. */
  wait(needsSlot: boolean, avoided: readonly WorkerLink[] | undefined): void {
    const { isNew } = this;
    this.isNew = false;
    this.needsSlot ||= needsSlot;
    this.avoided = avoided;
    this.env.queue.add(this, isNew);
  }

  /**
   * Requeues the call after the worker of `link` has rejected it as overloaded. Backs off first if a slot will not
   * help: the worker grants none, or has reached a limit that grants do not cover, such as memory.
   */
  waitAgain(rejection: RpcError, link: WorkerLink): void {
    const { env, avoided } = this;
    if (env.queue.mayGrant(link) && (!this.isGranted || lacksSlot(rejection))) {
      this.wait(true, avoided);
      return;
    }
    const pauseMs = Math.max(rejection.retryAfterMs ?? 0, backoffMs(env.backoff, this.pauses, env.random.float()));
    this.pauses += 1;
    const signals = [this.options?.signal, this.options?.context?.signal];
    env.waiting.wait({ pauseMs, deadlineMs: this.deadlineMs, signals }, (error) => {
      if (error === undefined) this.wait(true, avoided);
      else this.fail(error);
    });
  }

  send(link: WorkerLink, slot: Slot | undefined): void {
    this.link = link;
    this.slot = slot;
    this.isGranted = slot !== undefined;
    this.holder.attempt(link);
  }

  fail(error: RpcError): void {
    this.holder.giveUp(error);
  }

  /** Returns the headers for an attempt at a worker. */
  headersFor(link: WorkerLink): ClusterCallOptions['headers'] {
    const headers = this.options?.headers;
    if (this.slot === undefined || link !== this.link) return headers;
    const own: Record<string, string> = headers === undefined ? {} : { ...headers };
    own[SLOT_HEADER] = String(this.slot.id);
    return own;
  }

  /** Must be called when the attempt that {@link send} has started ends. */
  release(hasFailed: boolean): void {
    this.slot?.release(hasFailed);
    this.slot = undefined;
  }
}

/** Whether a worker has rejected a call because all slots of the method's `concurrency` are taken. */
export function lacksSlot({ reason, maybeExecuted, details }: RpcError): boolean {
  return reason === 'OVERLOADED' && !maybeExecuted && isRecord(details) && details.concurrency !== undefined;
}
