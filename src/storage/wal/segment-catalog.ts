import type { LogIndex } from '../../raft/index.js';

/** The file of one segment. */
export interface SegmentFile {
  readonly sequence: number;
  readonly sizeBytes: number;
}

interface CatalogEntry extends SegmentFile {
  /** Highest index of an entry in the segment that may still be needed, or 0 when there is none. */
  lastIndex: number;
}

/** The segments of a log, oldest first. It knows which of them may be deleted. */
export class SegmentCatalog {
  private readonly segments: CatalogEntry[] = [];

  get length(): number {
    return this.segments.length;
  }

  add(sequence: number, sizeBytes: number): void {
    this.segments.push({ sequence, sizeBytes, lastIndex: 0 });
  }

  /** Records that the newest segment has entries up to `index`. */
  noteEntries(index: LogIndex): void {
    const newest = this.segments.at(-1);
    if (newest !== undefined && index > newest.lastIndex) newest.lastIndex = index;
  }

  /** Records that a snapshot has replaced the log. Call it when that is durable: older segments are then useless. */
  noteSnapshot(): void {
    for (const segment of this.segments.slice(0, -1)) segment.lastIndex = 0;
  }

  /**
   * Removes and returns the segments whose entries all have indices up to `index`. The files must be deleted in this
   * order, so that a crash leaves no gap. The newest segment stays, since it is being written.
   */
  removeUpTo(index: LogIndex): readonly SegmentFile[] {
    const newest = this.segments.length - 1;
    const kept = this.segments.findIndex((segment, at) => at === newest || segment.lastIndex > index);
    return this.segments.splice(0, Math.max(0, kept));
  }
}
