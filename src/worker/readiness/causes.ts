import { Listeners } from '../../base/index.js';
import { printableReason } from '../../rpc/index.js';

/**
 * What keeps a worker from taking work: health checks, declarations, pools and their runners, and expired access rules. It is ready
 * without any.
 */
export class UnreadyCauses {
  /** The reasons of all causes as one printable line; `undefined` while the worker is ready. */
  reason: string | undefined;
  private readonly byOwner = new Map<object, string>();
  private readonly changes = new Listeners();

  /** Replaces the reason of one owner. `undefined` removes it. */
  set(owner: object, reason: string | undefined): void {
    if (reason === undefined) this.byOwner.delete(owner);
    else this.byOwner.set(owner, printableReason(reason));
    const before = this.reason;
    // The runners of a pool often report the same.
    const reasons = [...new Set(this.byOwner.values())];
    this.reason = reasons.length === 0 ? undefined : printableReason(reasons.join('; '));
    if (this.reason !== before) this.changes.emit();
  }

  /** Calls `listener` whenever {@link reason} has changed. */
  onChange(listener: () => void): void {
    this.changes.add(listener);
  }
}
