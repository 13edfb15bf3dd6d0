/**
 * The context of a handler: a view of the server's record of its call, which programs may copy in any way. Members such as `signal`
 * are expensive, so they are getters of a prototype, and become own properties only when the context is enumerated, as by a spread.
 */
import { types } from 'node:util';
import type { Clock, RpcError } from '../../base/index.js';
import { JOB_ATTEMPT } from '../headers.js';
import type { PropagatingContext } from '../propagation.js';
import type { CallContext } from '../service.js';
import type { PartitionAddress } from '../wire/frame.js';
import type { FailedCall } from './failure-log.js';
import { HandlerOutput } from './handler-output.js';
import type { JobCall } from './job-call.js';
import type { QueueTimer } from './queue-timer.js';

/** The record of a call or a batch, as its context and the layers around its handler use it. */
export interface CallState
  extends Omit<CallContext, 'client' | 'remainingMs'>,
    PropagatingContext,
    Pick<FailedCall, 'logScope' | 'runs'> {
  readonly host: ContextHost;
  readonly served?: { readonly isIntercepted: boolean };
  readonly jobCall?: JobCall | undefined;
  readonly queueTimer?: QueueTimer | undefined;
  readonly handlerOutput?: HandlerOutput | undefined;
  readonly abortReason?: RpcError | undefined;
  readonly messageBytes?: number;
  readonly isOwnWork?: boolean;
  readonly isResumable?: boolean;
  /** The partition that the caller has named. */
  readonly partition?: PartitionAddress | undefined;
  /** The actor or partition that waits for the call, and so for its nested calls. */
  holder?: { readonly turnId: string } | undefined;
  stop?(error: RpcError): void;
  askToFinish?(reason: RpcError): void;
  setWaiting?(isWaiting: boolean): void;
  chargeTo?(fingerprint: string): void;
  /** See {@link revocationOf}. */
  revocation(): RpcError | undefined;
}

export interface ContextHost {
  readonly clock: Clock;
  readonly clientFor: (context: CallContext) => CallContext['client'];
}

export function createContext(call: CallState): CallContext {
  const context = Object.create(PROTOTYPE);
  context[CALL] = call;
  return new Proxy(context, COPYABLE);
}

/** Returns the context for a copy that an interceptor passes on. Its client uses the copy's members, and it can be copied in turn. */
export function contextOf(copy: CallContext): CallContext {
  const call = callOf(copy);
  if (types.isProxy(copy) || call === undefined) return copy;
  // A spread holds the client of the original. An interceptor may also have put a wrapper or a mock in its place.
  const { client } = copy;
  const isOriginal =
    !types.isProxy(client) &&
    Object.hasOwn(Object(client), 'context') &&
    callOf(Reflect.get(client, 'context')) === call;
  return new Proxy(Object.create(copy, isOriginal ? { client: CLIENT } : {}), COPYABLE);
}

/** The record behind a context or a copy of one; `undefined` for a context that a program has built, such as a mock. */
export function callOf(context: CallContext | undefined): CallState | undefined {
  return (context as LinkedContext | undefined)?.[CALL];
}

/** `undefined` for a call from the network. */
export function jobCallOf(context: CallContext): JobCall | undefined {
  return callOf(context)?.jobCall;
}

/** See {@link JOB_ATTEMPT}. The call's record decides if there is one, because an interceptor may have replaced the headers. */
export function jobAttemptOf(context: Pick<CallContext, 'headers'>): string | undefined {
  return Reflect.get((callOf(context as CallContext) ?? context).headers, JOB_ATTEMPT);
}

/** `undefined` for a call without a `queueTimeoutMs`. */
export function queueTimerOf(context: CallContext): QueueTimer | undefined {
  return callOf(context)?.queueTimer;
}

/** The output of a streaming call. A context without a record gets a new one. */
export function outputOf(context: CallContext): HandlerOutput {
  return callOf(context)?.handlerOutput ?? new HandlerOutput();
}

/**
 * Returns the rejection of an admitted call that may no longer start: its caller has lost access, or its `queueTimeoutMs` has
 * passed. Whatever makes a call wait must ask this before it starts the handler.
 */
export function revocationOf(context: CallContext): RpcError | undefined {
  return callOf(context)?.revocation();
}

/** @throws RpcError as {@link revocationOf} returns it */
export function throwIfRevoked(context: CallContext): void {
  const error = revocationOf(context);
  if (error !== undefined) throw error;
}

/**
 * The result of `context.remainingMs()`. It has no fraction, which a program might round down to 0. A spent budget is negative
 * zero, which equals 0, but which options tell from the 0 that means no limit.
 */
export function remainingMs(deadline: number | undefined, clock: Clock): number | undefined {
  if (deadline === undefined) return undefined;
  const leftMs = deadline - clock.nowMs();
  return leftMs > 0 ? Math.max(1, Math.round(leftMs)) : -0;
}

/** A registered symbol, because a server and its interceptors may come from different copies of the package. */
const CALL = Symbol.for('flotilla-rpc.call');

type LinkedContext = CallContext & { readonly [CALL]: CallState };

const VISIBLE = { enumerable: true, configurable: true };
const PROTOTYPE = {};
const FIELDS = ['method', 'peer', 'headers', 'fairnessKey', 'remote', 'protocol', 'deadline', 'earlyData'] as const;
const GETTERS = ['signal', 'drainSignal', 'values', 'unsentBytes', 'propagateHeaders', 'earlierNames'] as const;
for (const name of [...FIELDS, ...GETTERS]) defineMember(name, (call) => call[name]);
for (const name of ['setHeader', 'heartbeat'] as const) defineMember(name, (call) => call[name].bind(call));
defineMember('remainingMs', ({ host }, context) => {
  // A copy may have another deadline, and a destructured function has no `this`.
  return function (this: CallContext | undefined) {
    return remainingMs((this !== undefined && CALL in this ? this : context).deadline, host.clock);
  };
});
defineMember('client', ({ host }, context) => host.clientFor(context));
const CLIENT = Object.getOwnPropertyDescriptor(PROTOTYPE, 'client') as PropertyDescriptor;

const COPYABLE: ProxyHandler<CallContext> = {
  ownKeys: (context) => Reflect.ownKeys(withOwnMembers(context)),
  preventExtensions: (context) => Reflect.preventExtensions(withOwnMembers(context)),
};

function withOwnMembers(context: CallContext): CallContext {
  for (let at = Object.getPrototypeOf(context); Object.getPrototypeOf(at) !== null; at = Object.getPrototypeOf(at)) {
    for (const key of Reflect.ownKeys(at)) {
      if (key === 'constructor' || Object.hasOwn(context, key)) continue;
      Reflect.defineProperty(context, key, Object.assign(Object.getOwnPropertyDescriptor(at, key) ?? {}, VISIBLE));
    }
  }
  return context;
}

/** Defines a getter that an assignment replaces, as it would replace a value. */
function defineMember(name: string, read: (call: CallState, context: CallContext) => unknown): void {
  Object.defineProperty(PROTOTYPE, name, {
    ...VISIBLE,
    get(this: LinkedContext) {
      return read(this[CALL], this);
    },
    set(this: object, value: unknown) {
      Object.defineProperty(this, name, { ...VISIBLE, value, writable: true });
    },
  });
}
