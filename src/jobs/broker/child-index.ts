import type { JobRef } from '../protocol/messages.js';
import type { JobEntry } from './job-queue.js';
import { recordKey } from './record.js';

/** The children that have not ended or have such descendants, by parent. A parent may have ended, or be gone. */
export class ChildIndex {
  private readonly onChange: (parent: JobRef) => void;
  private readonly families = new Map<string, { readonly parent: JobRef; readonly children: Set<JobEntry> }>();

  /** @param onChange called when a parent gets its first such child, and when it loses its last */
  constructor(onChange: (parent: JobRef) => void) {
    this.onChange = onChange;
  }

  has(parent: JobRef): boolean {
    return this.families.size > 0 && this.families.has(recordKey(parent));
  }

  /** A live view. */
  of(parent: JobRef): Iterable<JobEntry> {
    return this.families.get(recordKey(parent))?.children ?? [];
  }

  parents(): JobRef[] {
    return Array.from(this.families.values(), ({ parent }) => parent);
  }

  add(parent: JobRef, child: JobEntry): void {
    const key = recordKey(parent);
    const family = this.families.get(key);
    if (family !== undefined) {
      family.children.add(child);
      return;
    }
    this.families.set(key, { parent, children: new Set([child]) });
    this.onChange(parent);
  }

  delete(parent: JobRef, child: JobEntry): void {
    const key = recordKey(parent);
    const children = this.families.get(key)?.children;
    children?.delete(child);
    if (children?.size !== 0) return;
    this.families.delete(key);
    this.onChange(parent);
  }
}
