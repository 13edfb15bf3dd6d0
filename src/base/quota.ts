/**
 * Shares a fixed number of slots or bytes among users. A user may hold at most as many as are still free, so that one
 * user cannot starve the others.
 */
export class Quota {
  private readonly max: number;
  private readonly byUser = new Map<string, number>();
  private used = 0;

  constructor(max: number) {
    this.max = max;
  }

  /** Acquires slots. Returns false if that would exceed the user's share. */
  take(user: string, count = 1): boolean {
    const own = (this.byUser.get(user) ?? 0) + count;
    if (own > this.max - this.used) return false;
    this.byUser.set(user, own);
    this.used += count;
    return true;
  }

  /** Slots held by all users. */
  get total(): number {
    return this.used;
  }

  /** Slots held by one user. */
  of(user: string): number {
    return this.byUser.get(user) ?? 0;
  }

  /** The users that hold slots, with their numbers. */
  entries(): Iterable<[string, number]> {
    return this.byUser.entries();
  }

  /** Releases slots. */
  give(user: string, count = 1): void {
    const left = (this.byUser.get(user) ?? 0) - count;
    if (left > 0) this.byUser.set(user, left);
    else this.byUser.delete(user);
    this.used -= count;
  }
}
