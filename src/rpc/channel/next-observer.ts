import { type AbortSource, isPromise } from '../../base/index.js';
import type { CallOptions } from '../caller.js';
import { type ClientInvoke, type ClientRequest, hasStreamResult } from '../interceptor.js';
import { END, iteratorOf } from '../messages/readers.js';

/**
 * Observes one interceptor's calls of `next`, to tell whether an abort reaches it from there. All calls share that function, so it
 * recognises a call by its id and its signal. Neither is enough: the branches of a hedged call share the id, and calls may share a signal.
 */
export class NextObserver {
  /** By id, and then by signal. An interceptor may drop the one or replace the other, which is then `UNKNOWN`. */
  private readonly waits = new WeakMap<object, WeakMap<object, Waits>>();

  /** Returns a function that tells whether an abort has reached the interceptor through `next`, or is on its way. */
  watch(request: ClientRequest, signal: AbortSource): () => boolean {
    const [id, signalKey] = keysOf(request);
    const all = [
      this.begin(id, signalKey, signal),
      this.begin(id, UNKNOWN, signal),
      this.begin(UNKNOWN, signalKey, signal),
    ];
    return () => all.some((waits) => waits.pending > 0 || waits.hasSeenAbort);
  }

  /** Takes what `next` has returned for `request`, and returns it for the interceptor. */
  observe(request: ClientRequest, result: ReturnType<ClientInvoke>): ReturnType<ClientInvoke> {
    const [id, signalKey] = keysOf(request);
    const bySignal = this.waits.get(id);
    const waits = bySignal?.get(signalKey) ?? bySignal?.get(UNKNOWN);
    if (waits === undefined) return result;
    if (isPromise(result)) return counted(waits, result);
    // A synchronous answer to a unary call may be any value, also one with a `next` method.
    if (!hasStreamResult(request.method.definition.kind)) return result;
    const replies = iteratorOf(result);
    const observed: AsyncIterableIterator<unknown> = {
      next: () => counted(waits, replies.next()),
      return: async () => (await replies.return?.()) ?? END,
      [Symbol.asyncIterator]: () => observed,
    };
    return observed;
  }

  private begin(id: object, signalKey: object, signal: AbortSource): Waits {
    const bySignal = this.waits.get(id) ?? new WeakMap<object, Waits>();
    const waits = bySignal.get(signalKey) ?? { pending: 0, signal, hasSeenAbort: false };
    this.waits.set(id, bySignal.set(signalKey, waits));
    // An outer interceptor may retry with a new signal.
    return Object.assign(waits, { signal, hasSeenAbort: false });
  }
}

/** Gives an id to a request and to its options, because an interceptor may rebuild either. */
export function withId<Options extends CallOptions>(request: ClientRequest<Options>): ClientRequest<Options> {
  if (keysOf(request)[0] !== UNKNOWN) return request;
  const id = {};
  const options = tagged(request.options, id);
  return tagged(options === request.options ? request : { ...request, options }, id);
}

/**
 * Copies `target` only if it is frozen, because interceptors may keep state on what they pass to each other. The options of the
 * caller have been copied before.
 */
function tagged<Target extends object>(target: Target, id: object): Target {
  const extensible: Target = Object.isExtensible(target)
    ? target
    : Object.create(Object.getPrototypeOf(target), Object.getOwnPropertyDescriptors(target));
  return Object.assign(extensible, { [CALL_ID]: id });
}

function keysOf(request: ClientRequest): [id: object, signal: object] {
  const { options } = request;
  const id = (request as Identified)[CALL_ID] ?? (options as Identified | undefined)?.[CALL_ID];
  return [id ?? UNKNOWN, options?.signal ?? options?.context?.signal ?? UNKNOWN];
}

function counted<Value>(waits: Waits, wait: Promise<Value>): Promise<Value> {
  const end = (): void => {
    waits.pending -= 1;
    waits.hasSeenAbort ||= waits.signal.aborted;
  };
  waits.pending += 1;
  Promise.resolve(wait).then(end, end);
  return wait;
}

interface Waits {
  pending: number;
  signal: AbortSource;
  hasSeenAbort: boolean;
}

/** An interceptor passes a symbol on with a copy of its request, but does not see it among the keys. */
const CALL_ID = Symbol('intercepted call');
type Identified = { readonly [CALL_ID]?: object };
const UNKNOWN = {};
