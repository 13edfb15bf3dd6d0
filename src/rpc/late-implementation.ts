import { RpcError } from '../base/index.js';
import type { Implementation, Service, UntypedHandler } from './service.js';

/**
 * Implements a service whose handlers are created after the server has started. Until then its calls are rejected with
 * `NO_LEADER`, and callers retry them.
 */
export function lateImplementation(
  service: Service,
  current: () => Implementation | undefined,
  why = 'the director is starting: it serves no metadata yet',
): Implementation {
  const handlers: Record<string, UntypedHandler> = {};
  for (const name of Object.keys(service.methods)) {
    handlers[name] = (input, context) => {
      const handler = current()?.handlers[name];
      if (handler === undefined) throw RpcError.of('NO_LEADER', why);
      return handler(input, context);
    };
  }
  return { service, handlers };
}
