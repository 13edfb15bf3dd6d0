import { setMaxListeners } from 'node:events';

/**
 * Replaces `AbortSignal.any` until the returned function is called. Node.js retains a combined signal for as long as it
 * has listeners. Killed simulated processes never remove theirs, which would leak the whole simulated cluster.
 */
export function usePlainSignals(): () => void {
  const original = AbortSignal.any;
  AbortSignal.any = (signals) => {
    const either = new AbortController();
    for (const signal of signals) {
      if (signal.aborted) either.abort(signal.reason);
      if (either.signal.aborted) break;
      setMaxListeners(0, signal);
      signal.addEventListener('abort', () => either.abort(signal.reason), { once: true });
    }
    return either.signal;
  };
  return () => {
    AbortSignal.any = original;
  };
}
