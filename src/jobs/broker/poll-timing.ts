/**
 * Tells from the timing of a worker's requests whether it is probably alive. A held poll does not show that, because the
 * leader is not notified when a process is killed. But a worker follows each reply with its next poll, so an empty reply
 * serves as a ping.
 */
export class PollTiming {
  private requestedMs = Number.NEGATIVE_INFINITY;
  /** When the latest poll was answered; `undefined` while the leader has it. */
  private repliedMs: number | undefined;
  /** The time from the previous reply to the poll that followed it. */
  private turnaroundMs = 0;

  onPoll(nowMs: number): void {
    if (this.repliedMs !== undefined) this.turnaroundMs = nowMs - this.repliedMs;
    this.repliedMs = undefined;
    this.requestedMs = nowMs;
  }

  onReport(nowMs: number): void {
    this.requestedMs = nowMs;
  }

  onReply(nowMs: number): void {
    this.repliedMs = nowMs;
  }

  /** Whether the worker's last request is too old to show that it is alive. */
  isQuiet(nowMs: number): boolean {
    return nowMs - this.requestedMs > QUIET_MS;
  }

  /** The time until the next poll is overdue, at the least. A distant or slow worker gets more, or it could never get a job. */
  timeLeftMs(nowMs: number): number {
    return (this.repliedMs ?? nowMs) + TURNAROUND_MARGIN_MS + 2 * this.turnaroundMs - nowMs;
  }

  isOverdue(nowMs: number): boolean {
    return this.timeLeftMs(nowMs) <= 0;
  }
}

const QUIET_MS = 500;
/** About how long a dead worker delays the jobs that it was chosen for. */
const TURNAROUND_MARGIN_MS = 250;
