import type { ClusterCallOptions } from './caller.js';
import { type PropagatingContext, withInheritedHeaders } from './propagation.js';
import type { CallContext } from './service.js';

/** The header that carries the fairness key of a call. Handlers see it as `context.fairnessKey`. */
export const FAIRNESS_HEADER = 'flotilla-fairness-key';

/** Calls without a fairness key share this one's turn, but have no limit per key. */
export const NO_KEY = '';

/**
 * The key of a call is its own, or else that of the call whose handler makes it. A method that calls itself does not pass its
 * key on, because it could wait for its own `concurrencyPerKey`.
 */
export function fairnessKeyOf(method: string, options: ClusterCallOptions | undefined): string {
  const context: (CallContext & PropagatingContext) | undefined = options?.context;
  const callsItself = context?.method === method || context?.earlierNames?.includes(method);
  return options?.fairnessKey ?? (callsItself ? undefined : context?.fairnessKey) ?? NO_KEY;
}

/** The headers of a call as they are sent: with its key, and those that it inherits from its context. */
export function headersWithKey(method: string, options: ClusterCallOptions): ClusterCallOptions['headers'] {
  const key = fairnessKeyOf(method, options);
  const headers = withInheritedHeaders(options);
  return key === NO_KEY ? headers : Object.assign({}, headers, { [FAIRNESS_HEADER]: key });
}
