import { type AbortSource, isPromise } from '../../base/index.js';
import type { CallOptions } from '../caller.js';
import type { ClientInvoke, ClientRequest } from '../interceptor.js';
import { override } from '../messages/override.js';
import { isNodeStream } from '../messages/source-kinds.js';

/**
 * Observes one interceptor's calls of `next`, to tell whether an abort reaches it from there. All calls share that function, so a
 * request carries an id. If the interceptor builds a request from scratch, only the signal is left, which calls may share.
 */
export class NextObserver {
  private readonly waits = new WeakMap<object, Waits>();

  /** Returns a function that tells whether an abort has reached the interceptor through `next`, or is on its way. */
  watch(request: Identified, signal: AbortSource): () => boolean {
    const all = keysOf(request).map((key) => {
      const waits = this.waits.get(key) ?? { pending: 0, signal, hasSeenAbort: false };
      this.waits.set(key, waits);
      // An outer interceptor may retry with a new signal.
      return Object.assign(waits, { signal, hasSeenAbort: false });
    });
    return () => all.some((waits) => waits.pending > 0 || waits.hasSeenAbort);
  }

  /** Call it with what `next` has returned for `request`. */
  observe(request: Identified, result: ReturnType<ClientInvoke>): void {
    const [key] = keysOf(request);
    const waits = key && this.waits.get(key);
    if (waits === undefined) return;
    const observeReads = (iterator: AsyncIterator<unknown>): AsyncIterator<unknown> => {
      override(iterator, 'next', (next) => () => counted(waits, next()));
      return iterator;
    };
    if (isPromise(result)) void counted(waits, result);
    else if (!isNodeStream(result)) observeReads(result as AsyncGenerator<unknown>);
    else override(result as AsyncIterable<unknown>, Symbol.asyncIterator, (iterate) => () => observeReads(iterate()));
  }
}

/** Returns `request` itself if it has an id, because interceptors may keep state on a request that they pass to each other. */
export function withId<Options extends CallOptions>(request: ClientRequest<Options>): ClientRequest<Options> {
  return CALL_ID in request ? request : Object.assign({}, request, { [CALL_ID]: {} });
}

function keysOf({ [CALL_ID]: id, options }: Identified): object[] {
  return [id, options?.signal ?? options?.context?.signal].filter((key) => key !== undefined);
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
type Identified = ClientRequest & { readonly [CALL_ID]?: object };
