/**
 * How much the one-way delay of a path varies for reasons other than our transfers, as on Wi-Fi or through a VPN.
 *
 * While none of our data is sent or arrives, our queue can only drain. So any rise of the delay during such a silence is
 * jitter. Pauses provide silences, and so does a window that is too small for its path.
 */
export class Jitter {
  /** About the 95th percentile of those rises. It moves in fixed steps, so the long delay of a lost probe counts little. */
  ms = JITTER_MS_MIN;
  private last: Arrival | undefined;
  /** The lowest one-way delay of the present silence. */
  private lowestMs: number | undefined;

  onArrival(arrival: Arrival): void {
    const { last } = this;
    this.last = arrival;
    if (last === undefined) return;
    // The other probes of a read have waited for the receiver, or for a lost probe.
    const wasLastOfRead = arrival.arrivedMs - last.arrivedMs >= READ_MS;
    if (wasLastOfRead) this.record(last.arrivedMs - last.sentMs);
    const isSilent = arrival.sentBytes === last.sentBytes && arrival.receivedBytes === last.receivedBytes;
    if (!isSilent) this.lowestMs = undefined;
  }

  private record(oneWayMs: number): void {
    if (this.lowestMs !== undefined) {
      const step = oneWayMs - this.lowestMs > this.ms ? STEP.up : STEP.down;
      this.ms = Math.min(JITTER_MS_MAX, Math.max(JITTER_MS_MIN, step * this.ms));
    }
    this.lowestMs = Math.min(this.lowestMs ?? oneWayMs, oneWayMs);
  }
}

/** When a probe was sent and when the peer read it, all bytes that were sent before it, and all that the peer had read. */
interface Arrival {
  readonly sentMs: number;
  readonly arrivedMs: number;
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

/** Probes that arrive less than this apart were read in one go. */
export const READ_MS = 1;
const STEP = { up: 1.5, down: 0.98 };
/** Below the target, so that a single rise changes nothing. */
const JITTER_MS_MIN = 3;
/** The queue of a transfer peaks at several times this, and must stay below an election timeout. */
const JITTER_MS_MAX = 100;
