import { isRecord, type Settle } from '../../base/index.js';
import type { NodeChannel } from '../../rpc/index.js';
import { sendPing } from './ping.js';

/**
 * What a client has observed of a demoted worker:
 *
 * - `none`: nothing yet. The worker gets no calls, but a call without an alternative waits for the outcome.
 * - `responds`: it has answered a ping since the demotion. The worker gets calls as a last resort.
 * - `silent`: nothing has arrived for `rpc.silenceMs`. The worker gets no calls until it answers again.
 */
export type Evidence = 'none' | 'responds' | 'silent';

export interface DemotionOptions {
  /** Reading `channel` creates one, and reading `openChannel` does not. */
  readonly worker: { readonly channel: NodeChannel; readonly openChannel: NodeChannel | undefined };
  /** The process that the client expects at the other end. */
  readonly instance: string;
  /** How many attempts in a row to reach the worker have timed out. Above 0, it is known to be silent. */
  readonly timeouts: number;
  readonly nowMs: number;
  /** The option `rpc.silenceMs`. */
  readonly silenceMs: number;
  /** Called when the evidence has become `responds`. */
  readonly onConfirmed: () => void;
}

/**
 * A client's own evidence about a worker that the cluster has given up on: its lease has expired, or gossip has declared
 * it failed. The worker may be dead, but it may also be slow or cut off from the directors, or the directors may be late.
 */
export class Demotion implements Settle {
  evidence: Evidence;
  readonly timeouts: number;
  /** The earliest clock time for the next attempt to reach a silent worker. */
  readonly retryAtMs: number;
  private readonly options: DemotionOptions;
  private heardMs: number;
  /** Time without packets, excluding pauses of this process and time in which the channel was idle. */
  private quietMs = 0;
  private isPinging = false;
  /** Whether another process has answered at the worker's address. */
  private isReplaced = false;

  constructor(options: DemotionOptions) {
    const { worker, timeouts, nowMs } = options;
    this.options = options;
    this.evidence = timeouts === 0 ? 'none' : 'silent';
    this.timeouts = timeouts;
    this.retryAtMs = timeouts <= 1 ? nowMs : nowMs + Math.min(RETRY_MS_MAX, RETRY_MS * 2 ** (timeouts - 2));
    this.heardMs = worker.openChannel?.heardMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Whether the worker has left a ping unanswered for `rpc.silenceMs`, or its process has ended. */
  get hasFailed(): boolean {
    return this.isReplaced || this.quietMs >= this.pingAfterMs + this.options.silenceMs;
  }

  /**
   * Must be called periodically. No lease will report the worker's death, so it is also pinged while it has no calls.
   * Packets only postpone the timeout: `heardMs` also advances when this process stalls, so it proves nothing.
   */
  advance(stepMs: number): void {
    const channel = this.options.worker.openChannel;
    if (channel === undefined || channel.state === 'idle') return;
    const { hello, heardMs } = channel;
    this.quietMs = hello !== undefined && heardMs > this.heardMs ? 0 : this.quietMs + stepMs;
    this.heardMs = heardMs;
    if (this.quietMs >= this.pingAfterMs) this.ping();
  }

  /** Connects if necessary. The timeout is long, because a CPU-starved worker may miss every short one. */
  ping(): void {
    if (this.isPinging) return;
    this.isPinging = true;
    sendPing(this.options.worker.channel, this.options.silenceMs, this);
  }

  /** The worker has answered a ping. */
  resolve(pong: unknown): void {
    const { instance, onConfirmed } = this.options;
    this.isPinging = false;
    this.isReplaced = isRecord(pong) && pong.instance !== undefined && pong.instance !== instance;
    this.quietMs = 0;
    if (this.isReplaced || this.evidence === 'responds') return;
    this.evidence = 'responds';
    onConfirmed();
  }

  reject(): void {
    this.isPinging = false;
  }

  private get pingAfterMs(): number {
    return this.evidence === 'responds' ? this.options.silenceMs / 2 : 0;
  }
}

/** The pause after the second timeout. It doubles with each further one, because the worker is probably dead. */
const RETRY_MS = 5_000;
const RETRY_MS_MAX = 60_000;
