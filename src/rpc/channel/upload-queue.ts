import type { Clock, RpcError, Timer } from '../../base/index.js';
import { shedError } from '../overload/errors.js';
import { LoadShedder, type TimedCall } from '../overload/load-shedder.js';
import { QueueDiscipline } from '../overload/queue-discipline.js';
import { SenderShares } from '../overload/sender-shares.js';

/**
 * The large requests of a channel that wait to be sent. Normally none does, and they share the connection equally. But when
 * they come faster than it can carry them, each is then still incomplete at its deadline. So in an overload they are sent one
 * after another.
 */
export class UploadQueue {
  private readonly clock: Clock;
  private readonly shedder = new LoadShedder();
  private readonly shares = new SenderShares();
  private discipline = new QueueDiscipline(this.shedder);
  private readonly waiting = new Set<WaitingUpload>();
  /** The requests that have left the queue and may not have been sent completely. */
  private sending: Upload[] = [];
  private timer: Timer | undefined;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Whether a new call must be passed to {@link add}. */
  mustWait(call: TimedCall): boolean {
    const nowMs = call.startedAtMs;
    if (this.waiting.size === 0 && this.unsentBytes() === 0) this.shedder.onSpareCapacity(nowMs);
    return this.shedder.affects(call, nowMs);
  }

  add(call: WaitingUpload): void {
    if (this.waiting.size === 0) this.discipline = new QueueDiscipline(this.shedder);
    this.waiting.add(call);
    this.shares.count(1, call.fairnessKey);
    if (this.timer === undefined) this.advance();
  }

  /** Removes a call that has stopped waiting. */
  remove(call: WaitingUpload): void {
    if (this.waiting.delete(call)) this.shares.count(-1, call.fairnessKey);
  }

  /** Records the start of a request that has waited. */
  onSending(upload: Upload): void {
    this.sending.push(upload);
  }

  /** Records the end of any large call, whether it has waited or not. */
  onEnd(call: TimedCall, sentMs: number, upload: Upload): void {
    const nowMs = this.clock.nowMs();
    this.shedder.onEnd(call, sentMs, nowMs);
    if (upload.wasCrowdedOut) this.shedder.onMiss(call, nowMs);
  }

  private readonly advance = (): void => {
    const nowMs = this.clock.nowMs();
    for (const call of this.waiting) {
      if (this.discipline.sheds(call, this.shares.sizeFor(call.fairnessKey), nowMs)) {
        this.remove(call);
        call.reject(shedError('the connection is', call.method));
      } else if (this.unsentBytes() < UNSENT_BYTES_MAX) {
        this.remove(call);
        this.discipline.onStart();
        call.start();
      } else break;
    }
    // A stream reports no event when it has been sent.
    this.timer = this.waiting.size === 0 ? undefined : this.clock.setTimer(POLL_MS, this.advance);
  };

  private unsentBytes(): number {
    this.sending = this.sending.filter(({ unsentBytes }) => unsentBytes > 0);
    return this.sending.reduce((sum, { unsentBytes }) => sum + unsentBytes, 0);
  }
}

export interface WaitingUpload extends TimedCall {
  readonly method: string;
  readonly fairnessKey: string;
  start(): void;
  reject(error: RpcError): void;
}

interface Upload {
  readonly unsentBytes: number;
  /** Whether it has timed out unsent while it shared the connection with others. */
  readonly wasCrowdedOut: boolean;
}

/** Enough to keep a link of 1 Gbit/s busy until the next poll. */
const UNSENT_BYTES_MAX = 128 * 1024;
const POLL_MS = 1;
