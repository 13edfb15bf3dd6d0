import { escapeText } from '../../base/index.js';

/** A stream to show progress on: a terminal, or a file or pipe. */
export interface ProgressOutput {
  readonly isTTY?: boolean;
  readonly columns?: number;
  readonly rows?: number;
  write(text: string): unknown;
}

/**
 * Progress of a long operation: one line that is redrawn on a terminal, or a plain line every few seconds elsewhere.
 */
export class ProgressLine {
  private readonly output: ProgressOutput;
  private readonly nowMs: () => number;
  private lastText = '';
  private lastMs: number;
  private drawn = false;

  constructor(output: ProgressOutput = process.stderr, nowMs: () => number = () => performance.now()) {
    this.output = output;
    this.nowMs = nowMs;
    this.lastMs = nowMs() - PLAIN_INTERVAL_MS + PLAIN_FIRST_MS;
  }

  show(progress: string): void {
    const text = escapeText(progress);
    const { output } = this;
    if (output.isTTY === true) {
      output.write(`\r\u001b[K${text.slice(0, (output.columns ?? 80) - 1)}`);
      this.drawn = true;
      return;
    }
    if (text === this.lastText || this.nowMs() - this.lastMs < PLAIN_INTERVAL_MS) return;
    this.lastText = text;
    this.lastMs = this.nowMs();
    output.write(`${text}\n`);
  }

  /** Removes the line from the terminal. */
  end(): void {
    if (this.drawn) this.output.write('\r\u001b[K');
    this.drawn = false;
  }
}

/** Work that ends within this time shows no plain line. */
const PLAIN_FIRST_MS = 1_000;
const PLAIN_INTERVAL_MS = 5_000;
