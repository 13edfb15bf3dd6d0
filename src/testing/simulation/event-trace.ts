/**
 * Records the events of a simulation as lines of text. A hash over all lines lets a test check that the same seed
 * replays identically. The last lines are kept, so that a failed test can print them.
 */
export class EventTrace {
  /** Number of lines recorded so far. */
  count = 0;
  private readonly kept: string[] = [];
  private readonly keptMax: number;
  private low = 0x811c9dc5;
  private high = 0xcbf29ce4;

  /** @param keptMax number of lines that are kept for `tail`; default 200 */
  constructor(keptMax = 200) {
    this.keptMax = keptMax;
  }

  record(line: string): void {
    for (let index = 0; index < line.length; index += 1) this.mix(line.charCodeAt(index));
    this.mix(0x0a);
    this.kept[this.count % this.keptMax] = line;
    this.count += 1;
  }

  /** The hash of all lines so far, in order, as 16 hexadecimal digits. It is not cryptographic. */
  hash(): string {
    return hex(this.high) + hex(this.low);
  }

  /** The last lines, oldest first. */
  tail(): string[] {
    const oldest = this.count % this.keptMax;
    return this.count <= this.keptMax ? [...this.kept] : [...this.kept.slice(oldest), ...this.kept.slice(0, oldest)];
  }

  /** Updates two FNV-1a-style hashes with different offsets and multipliers. */
  private mix(unit: number): void {
    this.low = Math.imul(this.low ^ unit, 0x01000193);
    this.high = Math.imul(this.high ^ unit, 0x85ebca6b) ^ (this.low >>> 15);
  }
}

function hex(word: number): string {
  return (word >>> 0).toString(16).padStart(8, '0');
}
