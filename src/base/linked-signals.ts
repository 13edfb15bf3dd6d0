/** A signal that aborts when any of its sources does, until it is unlinked. */
export interface LinkedSignal {
  readonly signal: AbortSignal;
  unlink(): void;
}

/**
 * Links signals like `AbortSignal.any`, but `unlink` removes everything from the sources. `AbortSignal.any` retains
 * memory for as long as a source exists, which leaks with long-lived sources.
 */
export function linkSignals(...sources: readonly (AbortSignal | undefined)[]): LinkedSignal {
  const controller = new AbortController();
  const unlink = (): void => {
    for (const source of sources) offAbort(source, abort);
  };
  const abort = (): void => {
    unlink();
    controller.abort(sources.find((source) => source?.aborted)?.reason);
  };
  for (const source of sources) onAbort(source, abort);
  if (sources.some((source) => source?.aborted)) abort();
  return { signal: controller.signal, unlink };
}

/** What cancels a call: one signal, or the first of several. */
export type AbortSource = AbortSignal | SignalPair;

/**
 * Combines two signals for {@link onAbort}. Unlike {@link linkSignals}, it registers nothing until a listener is
 * added.
 */
export function eitherSignal(first: AbortSource | undefined, second: AbortSource | undefined): AbortSource | undefined {
  return first === undefined || second === undefined ? (first ?? second) : new SignalPair(first, second);
}

class SignalPair {
  readonly first: AbortSource;
  readonly second: AbortSource;

  constructor(first: AbortSource, second: AbortSource) {
    this.first = first;
    this.second = second;
  }

  get aborted(): boolean {
    return this.first.aborted || this.second.aborted;
  }

  get reason(): unknown {
    return this.first.aborted ? this.first.reason : this.second.reason;
  }
}

/**
 * Calls `listener` when the signal is aborted, or each signal of a pair, until {@link offAbort}. All listeners of a signal share one
 * event listener, because Node.js warns of a leak above 10 listeners, and adds and removes them in O(n).
 */
export function onAbort(source: AbortSource | undefined, listener: () => void): void {
  if (source === undefined) return;
  if (source instanceof SignalPair) {
    onAbort(source.first, listener);
    onAbort(source.second, listener);
    return;
  }
  let shared = sharedListeners.get(source);
  if (shared === undefined) {
    const listeners = new Set<() => void>();
    const notify = (): void => {
      for (const each of [...listeners]) if (listeners.has(each)) each();
    };
    shared = { listeners, notify };
    sharedListeners.set(source, shared);
    source.addEventListener('abort', notify, { once: true });
  }
  shared.listeners.add(listener);
}

/** Removes a listener of {@link onAbort}. Removing the last one also removes the shared event listener. */
export function offAbort(source: AbortSource | undefined, listener: () => void): void {
  if (source === undefined) return;
  if (source instanceof SignalPair) {
    offAbort(source.first, listener);
    offAbort(source.second, listener);
    return;
  }
  const shared = sharedListeners.get(source);
  if (shared === undefined || !shared.listeners.delete(listener) || shared.listeners.size > 0) return;
  sharedListeners.delete(source);
  source.removeEventListener('abort', shared.notify);
}

const sharedListeners = new WeakMap<
  AbortSignal,
  { readonly listeners: Set<() => void>; readonly notify: () => void }
>();
