import type { NodeChannel } from '../../rpc/index.js';

/**
 * What a client has observed of a demoted worker:
 *
 * - `none`: nothing yet. The worker gets no calls, but a call without an alternative waits for the outcome.
 * - `responds`: packets have arrived since the demotion. The worker gets calls as a last resort.
 * - `silent`: nothing has arrived for `rpc.silenceMs`. The worker gets no calls until it responds again.
 */
export type Evidence = 'none' | 'responds' | 'silent';

/**
 * A client's own evidence about a worker that the cluster has given up on: its lease has expired, or gossip has declared
 * it failed. The worker may be dead, but it may also be slow or cut off from the directors, or the directors may be late.
 */
export class Demotion {
  evidence: Evidence;
  private readonly channel: NodeChannel;
  private readonly silenceMs: number;
  private readonly onConfirmed: () => void;
  /** Only packets after this clock time count. */
  private sinceMs: number;
  /** Time without packets, excluding pauses of this process and time in which the channel was idle. */
  private quietMs = 0;

  /**
   * @param silenceMs the option `rpc.silenceMs`
   * @param onConfirmed called when `evidence` has become `responds`
   */
  constructor(channel: NodeChannel, evidence: Evidence, nowMs: number, silenceMs: number, onConfirmed: () => void) {
    this.channel = channel;
    this.evidence = evidence;
    this.sinceMs = nowMs;
    this.silenceMs = silenceMs;
    this.onConfirmed = onConfirmed;
  }

  /** Whether the worker should be pinged. No lease will report its death, so an idle connection is checked too. */
  get needsPing(): boolean {
    return this.channel.state !== 'idle' && (this.evidence !== 'responds' || this.quietMs >= this.silenceMs / 2);
  }

  /** Whether the worker has not responded for `rpc.silenceMs`, although the channel is in use. */
  get hasTimedOut(): boolean {
    return this.quietMs >= this.silenceMs;
  }

  /** Must be called periodically. Any packet counts, because a CPU-starved worker may miss the timeout of every ping. */
  advance(stepMs: number): void {
    const { hello, heardMs, state } = this.channel;
    if (hello !== undefined && heardMs > this.sinceMs) this.onResponse();
    else if (state !== 'idle') this.quietMs += stepMs;
  }

  onResponse(): void {
    this.sinceMs = Math.max(this.sinceMs, this.channel.heardMs);
    this.quietMs = 0;
    if (this.evidence === 'responds') return;
    this.evidence = 'responds';
    this.onConfirmed();
  }
}
