import type { JobRef } from './protocol/messages.js';

/**
 * Remembers which ids of a handler's children belong to jobs with another input, so that `get(id)` does not give it their
 * results either. A client that does not belong to a handler remembers nothing.
 */
export class IdConflicts {
  /** Each use of `context.client` returns a new object, which may come from another copy of the package. */
  private readonly context: object | undefined;

  constructor(client: object) {
    this.context = (client as { readonly context?: object }).context;
  }

  has({ method, id }: JobRef): boolean {
    return this.context !== undefined && BY_CONTEXT.get(this.context)?.has(`${method}/${id}`) === true;
  }

  set({ method, id }: JobRef, isConflict: boolean): void {
    const { context } = this;
    if (context === undefined) return;
    if (isConflict) BY_CONTEXT.set(context, (BY_CONTEXT.get(context) ?? new Set<string>()).add(`${method}/${id}`));
    else BY_CONTEXT.get(context)?.delete(`${method}/${id}`);
  }
}

const BY_CONTEXT = new WeakMap<object, Set<string>>();
