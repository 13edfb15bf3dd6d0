import { AsyncResource } from 'node:async_hooks';
import { type Clock, displacedBy, LIMITS, RpcError } from '../base/index.js';
import {
  asRejection,
  type CallContext,
  type CallGroup,
  CallGroups,
  callOf,
  expiredError,
  jobCallOf,
  revocationOf,
  shedError,
  type TimedCall,
} from '../rpc/index.js';
import type { ActorMethod } from './api.js';

export interface MailboxCall {
  readonly method: ActorMethod;
  readonly input: unknown;
  readonly context: CallContext;
  readonly answer: PromiseWithResolvers<unknown>;
  /** The async context of the call. It is started from that of the previous one. */
  readonly scope: AsyncResource;
}

export type NewCall = Omit<MailboxCall, 'scope'>;

/** The part of an `Activation` that its mailbox uses. */
export interface MailboxOwner {
  readonly title: string;
  readonly activity: string;
  readonly turnId: string;
  readonly loading: unknown;
}

interface Mailbox {
  /** The oldest first; never empty. */
  readonly calls: WaitingCall[];
  weightBytes: number;
  readonly groups: CallGroups;
  /** The call that has left the mailbox last, and when. */
  running?: { readonly call: WaitingCall; readonly sinceMs: number };
}

interface WaitingCall extends MailboxCall, TimedCall {
  readonly group: CallGroup;
  /** 0 for a call that keeps its slot at the server, and is limited there. */
  readonly weightBytes: number;
}

/**
 * The calls that wait for the actors of one type on one worker. They give up their slots at the server, which would lock
 * their client out of the worker, and share a budget instead. When that is used up, the largest mailbox loses calls.
 */
export class Mailboxes {
  private readonly byActor = new Map<MailboxOwner, Mailbox>();
  private readonly mailboxMax: number;
  private readonly budgetBytes: number;
  private readonly clock: Clock;
  private weightBytes = 0;

  constructor(mailboxMax: number, clock: Clock) {
    this.clock = clock;
    this.mailboxMax = mailboxMax;
    this.budgetBytes = Math.max(LIMITS.actorMailboxesBytesMax, 2 * mailboxMax * CALL_BYTES_MIN);
  }

  /** The actors that have waiting calls. */
  owners(): MailboxOwner[] {
    return [...this.byActor.keys()];
  }

  callsOf(actor: MailboxOwner): readonly MailboxCall[] {
    return this.byActor.get(actor)?.calls ?? NONE;
  }

  /** Queues a call. Beyond a limit, it or another call is rejected with `OVERLOADED`. */
  add(actor: MailboxOwner, { method, input, context, answer }: NewCall): void {
    const scope = new AsyncResource('FlotillaActorCall');
    const mailbox: Mailbox = this.byActor.get(actor) ?? { calls: [], weightBytes: 0, groups: new CallGroups() };
    const keepsSlot = method.isOfStream || (actor.loading !== undefined && mailbox.calls.length === 0);
    const weightBytes = keepsSlot ? 0 : Math.max(CALL_BYTES_MIN, callOf(context)?.messageBytes ?? 0);
    const deadlineMs = (method.isOfStream ? undefined : context.deadline) ?? Number.POSITIVE_INFINITY;
    const startedAtMs = this.clock.nowMs();
    const { isExempt = false } = method;
    const group = mailbox.groups.of(context.method, context.peer.fingerprint, context.fairnessKey ?? '');
    const call = { method, input, context, answer, scope, group, weightBytes, startedAtMs, deadlineMs, isExempt };
    this.byActor.set(actor, mailbox);
    mailbox.calls.push(call);
    group.enter(call);
    if (!method.isOfStream) jobCallOf(context)?.onQueued();
    this.count(1, mailbox, call);
    if (keepsSlot) return;
    if (mailbox.calls.length > this.mailboxMax) {
      this.shed(actor, mailbox, `${this.mailboxMax} calls are queued for ${actor.title} (mailboxMax)`);
    }
    // A single call may wait whatever its size.
    while (this.weightBytes > this.budgetBytes + weightBytes) {
      let largest: [MailboxOwner, Mailbox] = [actor, mailbox];
      for (const entry of this.byActor) if (entry[1].weightBytes > largest[1].weightBytes) largest = entry;
      this.shed(...largest, `the worker's mailboxes are full, and the largest is that of ${largest[0].title}`);
    }
  }

  /** Removes and returns the call that runs next, after the previous one has ended. Rejects those that cannot succeed. */
  takeNext(actor: MailboxOwner): MailboxCall | undefined {
    const mailbox = this.byActor.get(actor);
    if (mailbox === undefined) return undefined;
    const { calls, running } = mailbox;
    const nowMs = this.clock.nowMs();
    running?.call.group.onEnd(running.call, running.sinceMs, nowMs);
    for (let call = calls[0]; call !== undefined; call = calls[0]) {
      // The update of a stream belongs to a handler that has started already.
      let error = abortReasonOf(call) ?? (call.method.isOfStream ? undefined : revocationOf(call.context));
      if (error === undefined && call.group.sheds(call, nowMs)) {
        error = asRejection(shedError(`${actor.title} is`, call.context.method));
      }
      if (error === undefined) call.group.onStart(call, nowMs);
      this.take(actor, 0);
      if (error === undefined) {
        mailbox.running = { call, sinceMs: nowMs };
        return call;
      }
      call.answer.reject(error);
    }
    return undefined;
  }

  /** Removes and returns the call at a position. */
  take(actor: MailboxOwner, at: number): MailboxCall | undefined {
    const mailbox = this.byActor.get(actor);
    const call = at === 0 ? mailbox?.calls.shift() : mailbox?.calls.splice(at, 1)[0];
    if (mailbox === undefined || call === undefined) return undefined;
    call.group.leave(call);
    this.count(-1, mailbox, call);
    if (mailbox.calls.length === 0) this.byActor.delete(actor);
    return call;
  }

  /** Fails the calls for which `errorOf` returns an error. Returns whether there were any. */
  reject(actor: MailboxOwner, errorOf: (call: MailboxCall) => unknown): boolean {
    const calls = this.callsOf(actor);
    const before = calls.length;
    for (let at = 0; at < calls.length;) {
      const error = errorOf(calls[at] as MailboxCall);
      if (error === undefined) at += 1;
      else this.take(actor, at)?.answer.reject(error);
    }
    return calls.length < before;
  }

  /** Removes the calls that their callers have abandoned, or else the newest of the certificate and key with the most. */
  private shed(actor: MailboxOwner, { calls }: Mailbox, why: string): void {
    if (this.reject(actor, abortReasonOf)) return;
    const counted = calls.filter(({ weightBytes }) => weightBytes > 0);
    const ofCertificate = largestShare(counted, ({ context }) => context.peer.fingerprint);
    const surplus = largestShare(ofCertificate, ({ context }) => context.fairnessKey ?? '').at(-1) as WaitingCall;
    const error = RpcError.of('OVERLOADED', `${why}, which is waiting for ${actor.activity}`, MAILBOX_FULL);
    this.take(actor, calls.lastIndexOf(surplus))?.answer.reject(asRejection(error));
  }

  private count(by: 1 | -1, mailbox: Mailbox, { context, weightBytes }: WaitingCall): void {
    mailbox.weightBytes += by * weightBytes;
    this.weightBytes += by * weightBytes;
    if (weightBytes > 0) callOf(context)?.setWaiting?.(by === 1);
  }
}

/** The calls of the sender that has the most. In a tie, those of the newest call's sender. */
function largestShare(calls: readonly WaitingCall[], senderOf: (call: WaitingCall) => string): WaitingCall[] {
  const newest = calls.at(-1) as WaitingCall;
  const sender = senderOf(calls[displacedBy(senderOf(newest), calls.slice(0, -1), senderOf)] ?? newest);
  return calls.filter((call) => senderOf(call) === sender);
}

/** Why a call must not run, if its caller has stopped waiting. A cancelled stream may still save what it has produced. */
export function abortReasonOf({ method, context, scope }: MailboxCall): unknown {
  if (method.isOfStream) return undefined;
  // The listeners of a signal run in the async context of its first use.
  const signal = scope.runInAsyncScope(() => context.signal);
  if (signal.aborted) return signal.reason;
  // A handler that computes delays the timer that aborts the signal.
  return context.remainingMs() === 0 ? asRejection(expiredError()) : undefined;
}

const NONE = [] as const;
const MAILBOX_FULL = { details: { limit: 'mailbox' } };
/** About the memory of a waiting call with a small message. */
const CALL_BYTES_MIN = 2 * 1024;
