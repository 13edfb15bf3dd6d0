/** Prints the steps of the demo with their results, and shows progress, which is redrawn on a terminal. */
export class Screen {
  private readonly out: NodeJS.WriteStream;
  private progressAtMs = 0;
  private rewriting = false;
  private shownAtMs = performance.now();

  constructor(out: NodeJS.WriteStream) {
    this.out = out;
  }

  /** The time since the last progress was shown, in milliseconds. */
  get silentMs(): number {
    return performance.now() - this.shownAtMs;
  }

  step(title: string): void {
    this.line(`\n${title}`);
    this.progressAtMs = performance.now();
  }

  print(text: string): void {
    this.line(`  ${text}`);
  }

  /** Prints a line, and removes the progress. */
  line(text: string): void {
    this.shownAtMs = performance.now();
    this.notice(text);
  }

  /** Prints a line that does not count as progress. */
  notice(text: string): void {
    if (this.rewriting) this.out.write('\r\x1b[K');
    this.rewriting = false;
    this.out.write(`${text}\n`);
  }

  /** Shows progress: in the last line of a terminal, or about once a second as a plain line elsewhere. */
  progress(text: string): void {
    const nowMs = performance.now();
    if (nowMs - this.progressAtMs < (this.out.isTTY ? 100 : 950)) return;
    this.progressAtMs = nowMs;
    this.shownAtMs = nowMs;
    if (!this.out.isTTY) {
      this.line(`  ${text}`);
      return;
    }
    // A line that wraps cannot be redrawn, so it is truncated. Some terminals report 0 columns.
    this.out.write(`\r\x1b[K${`  ${text}`.slice(0, (this.out.columns || 80) - 1)}`);
    this.rewriting = true;
  }
}

/** `1,234,567` */
export function count(value: number): string {
  return Math.round(value).toLocaleString('en-US');
}

/** `0.47 ms`, `45 ms`, `2.3 s` */
export function duration(valueMs: number): string {
  if (valueMs >= 1000) return `${(valueMs / 1000).toFixed(1)} s`;
  return `${valueMs < 10 ? valueMs.toFixed(2) : Math.round(valueMs)} ms`;
}

/** `w1 120 (33 %), w2 124 (34 %), w3 121 (33 %)` */
export function shares(byWorker: ReadonlyMap<string, number>): string {
  const total = Math.max(
    1,
    [...byWorker.values()].reduce((sum, value) => sum + value, 0),
  );
  return [...byWorker]
    .map(([id, value]) => `${id} ${count(value)} (${Math.round((100 * value) / total)} %)`)
    .join(', ');
}
