import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks';

/**
 * The async context in which it was created, from which each call gets a copy.
 *
 * Calls start in callbacks that they share, such as a socket's, or in a timer that another call has set. What one of them
 * stores with `AsyncLocalStorage` would otherwise reach the others.
 */
export class RootContext {
  private readonly resource = new AsyncResource('FlotillaRoot');

  /** Runs `work` in a copy of the root context. It sees nothing of the current context, and leaves nothing in it. */
  run<Result>(work: () => Result): Result {
    if (HAS_IMMUTABLE_CONTEXTS) return this.resource.runInAsyncScope(work);
    return this.resource.runInAsyncScope(newResource).runInAsyncScope(work);
  }
}

function newResource(): AsyncResource {
  return new AsyncResource('FlotillaCall');
}

/**
 * With `--no-async-context-frame`, `enterWith` modifies the current resource, so each call needs its own. That implementation
 * has the property `enabled`.
 */
const HAS_IMMUTABLE_CONTEXTS = !('enabled' in new AsyncLocalStorage());
