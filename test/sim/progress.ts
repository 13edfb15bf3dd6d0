/** Progress output: one line that is overwritten on a terminal, and periodic lines elsewhere. */
export class Progress {
  private readonly total: number;
  private readonly what: string;
  private readonly startMs = performance.now();
  private readonly isTerminal = process.stdout.isTTY;
  private shownMs = performance.now();

  constructor(total: number, what = 'seeds') {
    this.total = total;
    this.what = what;
  }

  get seconds(): number {
    return (performance.now() - this.startMs) / 1_000;
  }

  show(done: number): void {
    const nowMs = performance.now();
    if (nowMs - this.shownMs < (this.isTerminal ? TERMINAL_MS : PLAIN_MS)) return;
    this.shownMs = nowMs;
    const left = Math.round((this.seconds / done) * (this.total - done));
    const line = `sim: ${done} of ${this.total} ${this.what}, ${left} s left`;
    process.stdout.write(this.isTerminal ? `\r${line}\u001b[K` : `${line}\n`);
  }

  end(): void {
    if (this.isTerminal) process.stdout.write('\r\u001b[K');
  }
}

const TERMINAL_MS = 200;
const PLAIN_MS = 10_000;
