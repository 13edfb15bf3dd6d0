import { type Clock, pause } from '../base/index.js';
import type { UserMemory } from './memory.js';

interface Waiter {
  readonly isWanted: () => boolean;
  readonly resolve: () => void;
}

/** The streams that wait for room in the reply budget. A check visits all connections, so a user's streams share one. */
export class ReplyWaiters {
  private readonly clock: Clock;
  private readonly byUser = new Map<string, Set<Waiter>>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Resolves, in order of arrival, when the budget has room or the reply is no longer wanted. It reserves nothing. */
  wait(user: string, memory: UserMemory, isWanted: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const waiters = this.byUser.get(user);
      if (waiters === undefined) void this.poll(user, memory, new Set([{ isWanted, resolve }]));
      else waiters.add({ isWanted, resolve });
    });
  }

  private async poll(user: string, memory: UserMemory, waiters: Set<Waiter>): Promise<void> {
    this.byUser.set(user, waiters);
    while (waiters.size > 0) {
      await pause(this.clock, POLL_MS);
      const isFull = memory.isFull();
      for (const waiter of waiters) {
        if (isFull && waiter.isWanted()) continue;
        waiters.delete(waiter);
        waiter.resolve();
      }
    }
    this.byUser.delete(user);
  }
}

const POLL_MS = 50;
