/**
 * Measures how unusually late a member's answers are, by the phi of Hayashibara et al. ("The phi accrual failure
 * detector", 2004): `phi = -log10(P(an answer comes later than this one))`, from the mean and the variance of earlier
 * round trips. A phi of 1 means that 1 answer in 10 is this late, and a phi of 8 means 1 in 10^8.
 *
 * It differs from the paper in three ways:
 * - Samples are round trips of probes, not intervals between heartbeats, because a node probes each of N members only
 *   about once in N probe intervals.
 * - The window is exponential, which takes three numbers per member.
 * - A member without enough samples is judged by the round trips to all members.
 */
export class PhiAccrual {
  private readonly members = new Map<number, RoundTrips>();
  private readonly all = new RoundTrips();

  /** Records that an ack came after `rttMs`. */
  observe(slot: number, rttMs: number): void {
    const member = this.touch(slot);
    member.phi = this.phiAfter(slot, rttMs);
    member.add(rttMs);
    member.missed = 0;
    this.all.add(rttMs);
  }

  /** Records that no ack came within `waitedMs`. */
  miss(slot: number, waitedMs: number): void {
    const member = this.touch(slot);
    member.phi = this.phiAfter(slot, waitedMs);
    member.missed += 1;
  }

  /** Records that the member is alive, but answered only an indirect probe or a probe over a lane. */
  observeIndirect(slot: number): void {
    this.touch(slot).missed += 1;
  }

  /**
   * The mean recent round-trip time (`undefined` without samples), and the number of probes since the last direct ack.
   */
  pathTo(slot: number): { readonly meanMs: number | undefined; readonly missed: number } {
    const { count = 0, mean = 0, missed = 0 } = this.members.get(slot) ?? {};
    return { meanMs: count === 0 ? undefined : mean, missed };
  }

  forget(slot: number): void {
    this.members.delete(slot);
  }

  /** The phi of the member's last probe, answered or not; 0 if it was never probed. */
  lastPhi(slot: number): number {
    return this.members.get(slot)?.phi ?? 0;
  }

  /** The phi of an answer that comes after `waitedMs`; 0 while there are too few samples. */
  phiAfter(slot: number, waitedMs: number): number {
    const own = this.members.get(slot);
    const trips = own !== undefined && own.count >= SAMPLES_MIN ? own : this.all;
    return trips.count < SAMPLES_MIN ? 0 : phiOf(waitedMs, trips.mean, trips.deviation());
  }

  private touch(slot: number): RoundTrips {
    const known = this.members.get(slot);
    const member = known ?? new RoundTrips();
    this.members.delete(slot);
    this.members.set(slot, member);
    if (this.members.size > MEMBERS_MAX) this.members.delete(this.members.keys().next().value as number);
    return member;
  }
}

/** Exponentially weighted mean and variance (Finch 2009). The first samples are weighted equally. */
class RoundTrips {
  count = 0;
  mean = 0;
  phi = 0;
  /** Consecutive probes that the member has not acknowledged directly. */
  missed = 0;
  private variance = 0;

  add(sampleMs: number): void {
    this.count += 1;
    const weight = Math.max(WEIGHT_MIN, 1 / this.count);
    const difference = sampleMs - this.mean;
    this.mean += weight * difference;
    this.variance = (1 - weight) * (this.variance + weight * difference * difference);
  }

  /**
   * The standard deviation, but at least 25 % of the mean and 0.5 ms. Otherwise very regular answers would make a
   * slightly later one look like a failure.
   */
  deviation(): number {
    return Math.max(0.5, this.mean / 4, Math.sqrt(this.variance));
  }
}

/**
 * The phi of a wait, under a normal distribution. The tail is a logistic approximation with an error below 0.02 %. The
 * result is limited to 300, because smaller probabilities are near the end of a double's range.
 */
export function phiOf(waitedMs: number, meanMs: number, deviationMs: number): number {
  const y = (waitedMs - meanMs) / deviationMs;
  const exponent = y * (1.5976 + 0.070566 * y * y);
  // log10 of 1 / (1 + e^x), without e^x where it overflows.
  const phi = exponent > 30 ? exponent * Math.LOG10E : Math.log10(1 + Math.exp(exponent));
  return Math.min(300, phi);
}

/** Maps a phi to a health score: 1 for a phi of 0, down to 0 for `threshold` and more. */
export function healthScoreOf(phi: number, threshold: number): number {
  return Math.max(0, 1 - phi / threshold);
}

/** The number of members with their own statistics. The least recently probed are evicted first. */
const MEMBERS_MAX = 4_096;
const SAMPLES_MIN = 5;
const WEIGHT_MIN = 0.02;
