import { Listeners } from '../../base/index.js';
import { printableReason } from '../../rpc/index.js';

/**
 * What keeps a worker from taking work: health checks, declarations, pools and their runners, and expired access rules. It is ready
 * without any.
 */
export class UnreadyCauses {
  /** The reasons of all causes as one printable line; `undefined` while the worker is ready. */
  reason: string | undefined;
  /** The same without the application's texts: a check or declaration appears only by its name. */
  names: string | undefined;
  private readonly byOwner = new Map<object, { readonly reason: string; readonly name: string }>();
  private readonly changes = new Listeners();

  /** Replaces the reason of one owner. `undefined` removes it. */
  set(owner: object, reason: string | undefined, name?: string): void {
    if (reason === undefined) this.byOwner.delete(owner);
    else this.byOwner.set(owner, { reason: printableReason(reason), name: name ?? reason });
    const before = this.reason;
    this.reason = this.joined('reason');
    this.names = this.joined('name');
    if (this.reason !== before) this.changes.emit();
  }

  /** Calls `listener` whenever {@link reason} has changed. */
  onChange(listener: () => void): void {
    this.changes.add(listener);
  }

  private joined(field: 'reason' | 'name'): string | undefined {
    // The runners of a pool often report the same.
    const texts = new Set([...this.byOwner.values()].map((cause) => cause[field]));
    return texts.size === 0 ? undefined : printableReason([...texts].join('; '));
  }
}
