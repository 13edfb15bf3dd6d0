import { LIMITS } from '../../../base/index.js';
import { LoadShedder, timeoutOf } from '../../overload/load-shedder.js';
import type { Transfer, UploadTicket } from './ticket.js';

/** What a channel has learnt about a method whose requests have timed out on a busy link. */
export class Congestion {
  /** Decides which calls are threatened, and for how long. It only makes them wait; their own flow sheds them. */
  readonly shedder = new LoadShedder();
  /** A moving average of the rates of the calls that were crowded out, and its minimum. */
  private recentBytesPerMs: number | undefined;
  private shareBytesPerMs = Number.POSITIVE_INFINITY;
  private largestBytes: number | undefined;

  /** Records a call that has not waited, and for which an equal share of the link was too little. */
  onCrowdedOut(upload: UploadTicket, { sentBytes, isDemoted }: Transfer, nowMs: number): void {
    this.shedder.onMiss(upload, nowMs);
    const bytesPerMs = Math.max(sentBytes, isDemoted ? LIMITS.transferBytes : 0) / timeoutOf(upload);
    this.recentBytesPerMs = ((this.recentBytesPerMs ?? bytesPerMs) + bytesPerMs) / 2;
    // Later calls get more only because the queue holds the others back.
    this.shareBytesPerMs = Math.min(this.shareBytesPerMs, this.recentBytesPerMs);
  }

  /** Records a call that has waited for its turn, and succeeded. */
  onSucceeded({ sentBytes }: Transfer): void {
    this.largestBytes = Math.max(this.largestBytes ?? 0, sentBytes);
  }

  /** What an equal share of the link carries within a call's timeout. A request up to this size succeeds without a turn. */
  shareBytes(upload: UploadTicket): number {
    return Math.max(SHARE_BYTES_MIN, this.shareBytesPerMs * timeoutOf(upload));
  }

  /** A request that goes on for longer may be endless, so the others stop waiting for it. */
  get turnBytesMax(): number {
    return 2 * (this.largestBytes ?? Number.POSITIVE_INFINITY);
  }
}

/** The transfer gate lets requests of this size overtake the others. */
const SHARE_BYTES_MIN = 4 * 1024;
