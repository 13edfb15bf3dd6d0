import { type Clock, IdleTimer } from '../../../base/index.js';
import type { Carrier } from '../../../rpc/index.js';

/** A watch that has to hear of it when its director falls silent. */
export interface SilenceListener {
  /** Since when the watch waits for its next message; `Infinity` while its reader is busy with the last one. */
  waitingSinceMs: number;
  onSilence(sinceMs: number): void;
}

/** Notices connections on which nothing arrives any more. The watches of a connection share one timer, however many they are. */
export class WatchSilence {
  private readonly clock: Clock;
  private readonly groups = new Map<Carrier, Group>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns a function that removes the listener. The first listener of a connection chooses `timeoutMs` for all. */
  add(carrier: Carrier, timeoutMs: number, listener: SilenceListener): () => void {
    const group = this.groups.get(carrier) ?? { listeners: new Set(), timer: this.arm(carrier, timeoutMs) };
    this.groups.set(carrier, group);
    group.listeners.add(listener);
    return () => {
      if (!group.listeners.delete(listener) || group.listeners.size > 0) return;
      group.timer.stop();
      this.groups.delete(carrier);
    };
  }

  private arm(carrier: Carrier, timeoutMs: number): IdleTimer {
    const onTimeout = (sinceMs: number): void => {
      const group = this.groups.get(carrier);
      if (group === undefined) return;
      group.timer = this.arm(carrier, timeoutMs);
      // A reader that was busy may have been the cause of the silence. Its watch is judged the next time.
      const latestMs = this.clock.nowMs() - timeoutMs / 2;
      for (const listener of [...group.listeners]) if (listener.waitingSinceMs <= latestMs) listener.onSilence(sinceMs);
    };
    return new IdleTimer(this.clock, timeoutMs, onTimeout, () => carrier.heardMs);
  }
}

interface Group {
  readonly listeners: Set<SilenceListener>;
  timer: IdleTimer;
}
