import type { Metadata } from 'flotilla-rpc';

// ANCHOR: change
/** Increments a counter `steps` times. It is safe to run concurrently. */
export async function increment(metadata: Metadata, key: string, steps: number): Promise<void> {
  for (let done = 0; done < steps;) {
    const entry = await metadata.get(key);
    const next = Number(entry?.text() ?? 0) + 1;
    // The `modRevision` of a key that does not exist is 0.
    const { succeeded } = await metadata.txn({
      if: [{ key, modRevision: entry?.modRevision ?? 0 }],
      do: [{ put: key, value: String(next) }],
    });
    if (succeeded) done += 1;
  }
}
// ANCHOR_END: change

// ANCHOR: ledger
/** A resource protected by a lock. It rejects any fencing token lower than one that it has seen. */
export class Ledger {
  readonly lines: string[] = [];
  private newest = 0;

  /** Returns false when another client has acquired the lock since this token was issued. */
  write(fencingToken: number, line: string): boolean {
    if (fencingToken < this.newest) return false;
    this.newest = fencingToken;
    this.lines.push(line);
    return true;
  }
}
// ANCHOR_END: ledger
