/** The latest changes of something, in revision order. All watches read the same log, each from its own position. */
export class ChangeLog<Entry extends { readonly revision: number }> {
  /** The log has all changes after this revision. */
  oldestRevision = 0;
  private readonly bytesOf: (entry: Entry) => number;
  private entries: Entry[] = [];
  private bytes = 0;

  /** @param bytesOf the size of an entry, for logs whose entries can be large */
  constructor(bytesOf: (entry: Entry) => number = () => 0) {
    this.bytesOf = bytesOf;
  }

  /** The revision of the last change. */
  get revision(): number {
    return this.entries.at(-1)?.revision ?? this.oldestRevision;
  }

  append(entry: Entry): void {
    this.entries.push(entry);
    this.bytes += this.bytesOf(entry);
    while (this.entries.length > ENTRIES_MAX || this.bytes > BYTES_MAX) {
      // Each removal moves all other entries, so they are removed in batches.
      for (const oldest of this.entries.splice(0, Math.ceil(this.entries.length * DISCARDED_SHARE))) {
        this.bytes -= this.bytesOf(oldest);
        this.oldestRevision = oldest.revision;
      }
    }
  }

  /** Discards all changes. The log continues after `revision`. */
  restartAt(revision: number): void {
    this.entries = [];
    this.bytes = 0;
    this.oldestRevision = revision;
  }

  /** The changes after a revision; `undefined` if the log does not reach back that far. */
  after(revision: number): readonly Entry[] | undefined {
    if (revision < this.oldestRevision) return undefined;
    return this.entries.slice(this.entries.findLastIndex((entry) => entry.revision <= revision) + 1);
  }
}

/** A client that is further behind gets the whole state. */
const ENTRIES_MAX = 4_096;
const BYTES_MAX = 16 * 1024 * 1024;
const DISCARDED_SHARE = 1 / 64;
