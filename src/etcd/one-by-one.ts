import { FixedQueue } from '../base/index.js';

/**
 * Lets each user do one thing at a time, or a few. Long reads of the same user that take turns would all be half done at the same
 * time, and need memory for all of them until the first one is complete.
 */
export class OneByOne {
  private readonly atOnce: number;
  /** For each user who has a turn: how many, and those who wait for one. */
  private readonly users = new Map<string, { turns: number; readonly waiting: FixedQueue<() => void> }>();

  constructor(atOnce = 1) {
    this.atOnce = atOnce;
  }

  /** Takes a turn of the user if one is free. */
  takeNow(user: string): boolean {
    const known = this.users.get(user);
    if (known === undefined) this.users.set(user, { turns: 1, waiting: new FixedQueue() });
    else if (known.turns < this.atOnce) known.turns += 1;
    else return false;
    return true;
  }

  /** Resolves when it is the caller's turn, which lasts until {@link give}. */
  async take(user: string): Promise<void> {
    if (this.takeNow(user)) return;
    await new Promise<void>((resolve) => this.users.get(user)?.waiting.push(resolve));
  }

  give(user: string): void {
    const known = this.users.get(user);
    const next = known?.waiting.shift();
    if (next !== undefined) next();
    else if (known !== undefined && known.turns > 1) known.turns -= 1;
    else this.users.delete(user);
  }

  /** Does `work` in a turn of the user. */
  async run<Result>(user: string, work: () => Promise<Result>): Promise<Result> {
    await this.take(user);
    try {
      return await work();
    } finally {
      this.give(user);
    }
  }
}
