/**
 * Limits the processor time for datagrams that open no connection. One that looks like the first packet of a client costs
 * up to 0.4 ms before it turns out to be garbage, and an answer with a Retry or with the supported versions 0.04 ms. So
 * each address may send {@link SOURCE_PER_S} of them a second, and all addresses together {@link ALL_PER_S}. What comes
 * beyond that is dropped at once. Attempts that lead to a connection cost nothing, however many there are.
 *
 * A flood uses up the budget of a second within milliseconds. So only the first few are decrypted, and the others get a Retry.
 */
export class SourceBudget {
  private readonly all: Bucket = { left: ALL_PER_S, atMs: 0 };
  private readonly bySource = new Map<string, Bucket>();

  /** Whether a datagram from this address may cost something. */
  admits(host: string, nowMs: number): boolean {
    if (refill(this.all, ALL_PER_S, nowMs) < 1) return false;
    const source = this.bySource.get(host);
    return source === undefined || refill(source, SOURCE_PER_S, nowMs) >= 1;
  }

  /** Whether so much has been wasted lately that this address has to answer a Retry first. Call it after `admits`. */
  wantsProof(host: string): boolean {
    const left = this.bySource.get(host)?.left ?? SOURCE_PER_S;
    return left < SOURCE_PER_S - SOURCE_UNPROVEN || this.all.left < ALL_PER_S - ALL_UNPROVEN;
  }

  /** A datagram from this address has cost something, and has not led to a connection yet. */
  spend(host: string, nowMs: number): void {
    let source = this.bySource.get(host);
    if (source === undefined) {
      // Forged addresses can fill the table. The budget of all addresses limits them then.
      if (this.bySource.size >= SOURCES_MAX) this.bySource.clear();
      source = { left: SOURCE_PER_S, atMs: nowMs };
      this.bySource.set(host, source);
    }
    source.left -= 1;
    this.all.left -= 1;
  }

  /** The client at this address has answered its Retry. */
  refund(host: string): void {
    const source = this.bySource.get(host);
    if (source !== undefined) source.left += 1;
    this.all.left += 1;
  }
}

interface Bucket {
  left: number;
  atMs: number;
}

/** Adds what has become free since the last call, up to the amount of one second. */
function refill(bucket: Bucket, perS: number, nowMs: number): number {
  bucket.left = Math.min(perS, bucket.left + ((nowMs - bucket.atMs) * perS) / 1_000);
  bucket.atMs = nowMs;
  return bucket.left;
}

export const SOURCE_PER_S = 100;
export const ALL_PER_S = 500;
/** So many datagrams at once may be garbage before a Retry is wanted. */
const SOURCE_UNPROVEN = 8;
/** One address alone must not cost the clients at all others a round trip. */
const ALL_UNPROVEN = SOURCE_PER_S + SOURCE_UNPROVEN;
const SOURCES_MAX = 4_096;
