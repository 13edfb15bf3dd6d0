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
  /** How many attempts in a row to reach the worker have timed out. */
  readonly timeouts: number;
  /** The earliest clock time for the next attempt. */
  readonly retryAtMs: number;
  private readonly channel: NodeChannel;
  private readonly silenceMs: number;
  private readonly onConfirmed: () => void;
  /** Only packets after this clock time count. */
  private sinceMs: number;
  /** Time without packets, excluding pauses of this process and time in which the channel was idle. */
  private quietMs = 0;

  /**
   * @param timeouts above 0 if the worker is known to be silent
   * @param silenceMs the option `rpc.silenceMs`
   * @param onConfirmed called when `evidence` has become `responds`
   */
  constructor(channel: NodeChannel, timeouts: number, nowMs: number, silenceMs: number, onConfirmed: () => void) {
    this.channel = channel;
    this.evidence = timeouts === 0 ? 'none' : 'silent';
    this.timeouts = timeouts;
    this.retryAtMs = timeouts <= 1 ? nowMs : nowMs + Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** (timeouts - 2));
    this.sinceMs = nowMs;
    this.silenceMs = silenceMs;
    this.onConfirmed = onConfirmed;
  }

  /** Whether the worker should be pinged. No lease will report its death, so an idle connection is checked too. */
  get needsPing(): boolean {
    return this.channel.state !== 'idle' && this.quietMs >= this.pingAfterMs;
  }

  /** Whether the worker has left pings unanswered for `rpc.silenceMs`. */
  get hasTimedOut(): boolean {
    return this.quietMs >= this.pingAfterMs + this.silenceMs;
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

  private get pingAfterMs(): number {
    return this.evidence === 'responds' ? this.silenceMs / 2 : 0;
  }
}

/** The pause after the second timeout. It doubles with each further one, because the worker is probably dead. */
const RETRY_MS = 5_000;
const RETRY_MS_MAX = 60_000;
