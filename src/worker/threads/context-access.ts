/** The worker's side of the context of a pooled handler. */
import type { ContextClient } from '../../client/index.js';
import {
  type BatchContext,
  type CallContext,
  type CallPeer,
  type ClusterCallOptions,
  jobAttemptOf,
  type MethodRef,
  type PropagatingContext,
} from '../../rpc/index.js';
import { ByReference } from './references.js';

/** The members that a handler can read without waiting for the worker. */
export interface ContextFacts
  extends PropagatingContext,
    Pick<CallContext, 'method' | 'remote' | 'protocol' | 'earlyData' | 'fairnessKey'> {
  readonly peer: Omit<CallPeer, 'may' | 'demand'>;
  readonly jobAttempt: string | undefined;
}

/** Returns {@link ContextFacts} as JSON, which is cheaper to send, and which most handlers never parse. */
export function contextFacts(context: CallContext & PropagatingContext): string {
  const { method, headers, remote, protocol, earlyData, fairnessKey, propagateHeaders } = context;
  const { id, role, organizations = [], notAfterMs, fingerprint } = context.peer;
  const peer = { id, role, organizations, notAfterMs, fingerprint };
  const facts: ContextFacts = {
    method,
    headers,
    remote,
    protocol,
    earlyData,
    fairnessKey,
    propagateHeaders,
    peer,
    jobAttempt: jobAttemptOf(context),
  };
  return JSON.stringify(facts);
}

export type ContextPart = 'context' | 'keys' | 'values' | 'peer' | 'signal' | 'drainSignal' | 'client' | 'calls';

/** Returns a part of the context of a call, or with `index`, of one call of a batch. */
export type ContextAccess = (part: ContextPart, index?: number) => unknown;

/** Called when a nested call to `method` begins. The result is called when it has ended. */
type OnNestedCall = (method: string, isStream: boolean) => (() => void) | undefined;

export function contextAccess(own: CallContext, onNestedCall: OnNestedCall): ContextAccess {
  return (part, index) => {
    const { calls } = own as CallContext & BatchContext;
    const context = index === undefined ? own : (calls[index] as CallContext);
    if (part === 'calls') return calls.map((call) => [contextFacts(call), call.remainingMs()]);
    if (part === 'keys') return Object.keys(context);
    if (part === 'signal' || part === 'drainSignal') return context[part];
    if (part === 'client') return new ByReference(observed(context.client, onNestedCall));
    return new ByReference(part === 'context' ? context : context[part]);
  };
}

function observed(client: ContextClient, onNestedCall: OnNestedCall): ContextClient {
  const wrapper = Object.create(client);
  for (const name of ['unary', 'clientStream', 'callWorker', 'callAllWorkers'] as const) {
    wrapper[name] = (method: MethodRef | string, ...rest: unknown[]) => {
      const reply: Promise<unknown> = Reflect.apply(client[name], client, [method, ...rest]);
      return reply.finally(onNestedCall(typeof method === 'string' ? method : method?.name, name === 'clientStream'));
    };
  }
  wrapper.gather = (method: MethodRef, input: unknown, options?: ClusterCallOptions) => {
    const begun = client.gather(method, input, options);
    const onEnd = onNestedCall(method.name, false);
    if (onEnd !== undefined) begun.then((gathering) => gathering.entries()).then(onEnd, onEnd);
    return begun;
  };
  async function* read(method: string, replies: AsyncIterable<unknown>): AsyncGenerator<unknown> {
    const onEnd = onNestedCall(method, true);
    try {
      yield* replies;
    } finally {
      onEnd?.();
    }
  }
  for (const name of ['serverStream', 'bidiStream'] as const) {
    wrapper[name] = (method: MethodRef, ...rest: unknown[]) =>
      read(method.name, Reflect.apply(client[name], client, [method, ...rest]));
  }
  return wrapper;
}
