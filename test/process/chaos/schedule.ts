import type { Prng } from '../../../src/base/index.js';

/** What a schedule injects its faults into. */
export interface FaultTarget<Kind> {
  nowMs(): number;
  sleep(ms: number): Promise<void>;
  /** Starts a fault that lasts at least `lastsMsMin`. Returns false if it conflicts with an active fault. */
  begin(kind: Kind, random: Prng, lastsMsMin: number): boolean;
}

/** Decides when which kind of fault begins. Every kind is applied once, in a shuffled order, before any is repeated. */
export class FaultSchedule<Kind> {
  private readonly kinds: readonly Kind[];
  private readonly target: FaultTarget<Kind>;
  private readonly random: Prng;
  private readonly unapplied: Set<Kind>;

  constructor(kinds: readonly Kind[], target: FaultTarget<Kind>, random: Prng) {
    this.kinds = kinds;
    this.target = target;
    this.random = random;
    this.unapplied = new Set(random.fork('order').shuffle([...kinds]));
  }

  get hasAppliedAll(): boolean {
    return this.unapplied.size === 0;
  }

  /**
   * Starts one fault after another for `forMs`, but at most for {@link STORM_MS_MAX}. While a kind has not been applied,
   * it continues up to that limit. Some faults may still be active afterwards.
   */
  async storm(round: number, forMs: number, signal?: AbortSignal): Promise<void> {
    const { target } = this;
    const random = this.random.fork(`storm ${round}`);
    // Each storm repeats only some kinds of faults, because the others could mask their effects.
    const repeated = random.shuffle([...this.kinds]).slice(random.int((this.kinds.length >> 1) + 1));
    const startedMs = target.nowMs();
    let heldUntilMs = startedMs;
    for (let number = 0; ; number += 1) {
      const own = random.fork(`fault ${number}`);
      const gapMs = own.float() * GAP_MS_MAX;
      const endMs = startedMs + (this.hasAppliedAll ? Math.min(forMs, STORM_MS_MAX) : STORM_MS_MAX);
      if (target.nowMs() + gapMs >= endMs) {
        await target.sleep(Math.max(0, Math.max(endMs, heldUntilMs) - target.nowMs()));
        return;
      }
      await target.sleep(gapMs);
      if (signal?.aborted) return;
      if (this.hasAppliedAll) target.begin(repeated[own.int(repeated.length)] as Kind, own, 0);
      else if (this.beginUnapplied(own)) heldUntilMs = target.nowMs() + FIRST_FAULT_MS_MIN;
    }
  }

  /** Returns false if all remaining kinds conflict with active faults. */
  private beginUnapplied(random: Prng): boolean {
    for (const kind of this.unapplied) {
      if (!this.target.begin(kind, random, FIRST_FAULT_MS_MIN)) continue;
      this.unapplied.delete(kind);
      return true;
    }
    return false;
  }
}

/** The first fault of a kind may be the only one, so it has to last long enough for the cluster to react. */
const FIRST_FAULT_MS_MIN = 3_000;
const STORM_MS_MAX = 25_000;
const GAP_MS_MAX = 4_000;
