import type { ActorMethod } from './api.js';

/** A stream that cannot resume, so that its shard waits for it before it moves. */
export interface HoldingStream {
  readonly method: ActorMethod;
  readonly openedAtMs: number;
  /** Whether it has used `changes()`, so that its end depends on other calls. */
  readonly followsChanges: boolean;
}

/**
 * Predicts when streams end, from those of their methods that have completed on this worker. A prediction only decides
 * whether a new stream starts or waits for the next owner. It never ends a running one.
 */
export class StreamDurations {
  private readonly longestMs = new Map<ActorMethod, number>();

  onCompleted({ method, openedAtMs }: HoldingStream, nowMs: number): void {
    this.longestMs.set(method, Math.max(nowMs - openedAtMs, this.longestMs.get(method) ?? 0));
  }

  /** Whether a running stream is likely to complete within `ms`. */
  endsWithin({ method, openedAtMs, followsChanges }: HoldingStream, ms: number, nowMs: number): boolean {
    const longestMs = this.longestMs.get(method);
    if (followsChanges || longestMs === undefined) return false;
    return SAFETY_FACTOR * Math.max(longestMs, nowMs - openedAtMs) < ms;
  }

  /** Whether a stream is likely to follow the state for ever. */
  isSubscription({ method, followsChanges }: HoldingStream): boolean {
    return followsChanges && !this.longestMs.has(method);
  }
}

const SAFETY_FACTOR = 2;
