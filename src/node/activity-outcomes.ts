import type { RpcCode } from '../base/index.js';
import type { MethodOutcomes } from '../rpc/index.js';
import { FAULT_SHARE_MIN, FAULT_WINDOW_MS, type RecentCalls } from './activity.js';

/**
 * Derives how each method's recent calls have ended from its totals, which it saves at each step. Recent calls are those of the
 * last minute. If none of them was served, they reach back to the last one that was, so the faults of a rare method add up.
 */
export class RecentOutcomes {
  private readonly pasts = new Map<string, MethodPast>();
  private readonly windowSteps: number;

  constructor(stepMs: number) {
    this.windowSteps = FAULT_WINDOW_MS / stepMs;
  }

  step(methods: readonly MethodOutcomes[], wallMs: number): void {
    for (const outcomes of methods) {
      const { method, served, faults } = outcomes;
      if (served === 0 && faults.latest === undefined) continue;
      const past = this.pasts.getOrInsertComputed(method, () => ({ steps: [NOTHING], lastServed: NOTHING }));
      const totals = { served, byCode: new Map(faults.byCode), wallMs };
      if (served > past.lastServed.served) past.lastServed = totals;
      past.steps = [...past.steps, totals].slice(-this.windowSteps - 1);
      // An occasional fault is not the beginning of later trouble.
      const { calls, codes } = this.recent(outcomes);
      if (codes.length === 0 || sumOf(codes) < calls * FAULT_SHARE_MIN) faults.sinceMs = undefined;
    }
  }

  /** Omits the methods without calls in the last hour. */
  report(methods: readonly MethodOutcomes[], wallMs: number, hasMessages: boolean): RecentCalls[] {
    return methods.flatMap((outcomes): RecentCalls[] => {
      const { method, served, openStreams, faults } = outcomes;
      const { lastServed = NOTHING } = this.pasts.get(method) ?? {};
      const servedAtMs = served > lastServed.served || openStreams > 0 ? wallMs : lastServed.wallMs;
      const { calls, codes } = this.recent(outcomes);
      const { latest } = faults;
      // A stream may never end, so one that stays open shows that the method works again.
      const keptMs = openStreams > 0 ? FAULT_WINDOW_MS : KEPT_MS;
      if (latest === undefined || codes.length === 0 || wallMs - latest.atMs > keptMs) {
        return wallMs - servedAtMs > KEPT_MS ? [] : [{ method, calls: calls - sumOf(codes), servedAtMs }];
      }
      const { message: _, ...withheld } = latest;
      const sinceMs = faults.sinceMs ?? latest.atMs;
      return [{ method, calls, servedAtMs, faults: { codes, sinceMs, latest: hasMessages ? latest : withheld } }];
    });
  }

  private recent({ method, served, openStreams, faults }: MethodOutcomes) {
    const { steps: [windowStart = NOTHING] = [], lastServed = NOTHING } = this.pasts.get(method) ?? {};
    const start = served > windowStart.served ? windowStart : lastServed;
    const codes = [...faults.byCode]
      .map(([code, total]) => ({ code, count: total - (start.byCode.get(code) ?? 0) }))
      .filter(({ count }) => count > 0);
    return { calls: served - start.served + openStreams + sumOf(codes), codes };
  }
}

interface Totals {
  readonly served: number;
  readonly byCode: ReadonlyMap<RpcCode, number>;
  readonly wallMs: number;
}

interface MethodPast {
  /** The totals at the steps of the last minute, oldest first. */
  steps: readonly Totals[];
  /** The totals at the end of the last step in which a call was served. */
  lastServed: Totals;
}

function sumOf(codes: readonly { readonly count: number }[]): number {
  return codes.reduce((sum, { count }) => sum + count, 0);
}

const NOTHING: Totals = { served: 0, byCode: new Map(), wallMs: 0 };
/** How long faults are reported if no call follows them. */
const KEPT_MS = 3_600_000;
