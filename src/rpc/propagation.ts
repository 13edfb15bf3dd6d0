/**
 * The headers that follow a call into the calls and jobs of its handler (`rpc.propagateHeaders`). They travel only with the
 * context, never with the async context, so work that several calls share cannot get those of one of them.
 */
import { USER_HEADER } from './headers.js';
import type { CallContext, Headers } from './service.js';

/** The context of a batch or of a test has no names, and so passes nothing on. */
export interface PropagatingContext extends Pick<CallContext, 'headers'> {
  /** The names in lower case, from the options of the node that serves the call. */
  readonly propagateHeaders?: readonly string[] | undefined;
  /** Those of the method, by which a nested call of the same method is recognised. */
  readonly earlierNames?: readonly string[] | undefined;
}

/** Adds the headers that follow `context` to the explicit ones of a call, which take precedence. */
export function withPropagatedHeaders(
  context: PropagatingContext | undefined,
  explicit: Headers | undefined,
): Headers | undefined {
  if (context?.propagateHeaders === undefined) return explicit;
  let propagated: Record<string, string> | undefined;
  for (const name of context.propagateHeaders) {
    const value = context.headers[name];
    if (typeof value !== 'string' || hasHeader(explicit, name)) continue;
    propagated ??= {};
    propagated[name] = value;
  }
  return propagated === undefined ? explicit : Object.assign(propagated, explicit);
}

/** Like {@link withPropagatedHeaders}, but also passes on the user of a gateway. */
export function withInheritedHeaders(options: {
  readonly context?: PropagatingContext | undefined;
  readonly headers?: Headers | undefined;
}): Headers | undefined {
  const user = options.context?.headers?.[USER_HEADER];
  const given = withPropagatedHeaders(options.context, options.headers);
  return user === undefined ? given : { [USER_HEADER]: user, ...given };
}

function hasHeader(headers: Headers | undefined, name: string): boolean {
  return headers !== undefined && Object.keys(headers).some((given) => given.toLowerCase() === name);
}
