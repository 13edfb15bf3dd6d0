import { Denque, RpcError, type Timer } from '../../base/index.js';
import type { LeaderWorkDependencies } from './lease-expirer.js';

/**
 * How much history the store keeps, for reads at past revisions and for watches that resume after a disconnect. More
 * history uses more memory on every director.
 */
export interface HistoryOptions {
  /** With false the other options are ignored, and the history is compacted only when the store is nearly full. */
  readonly autoCompact: boolean;
  /** Revisions older than this are compacted, in milliseconds. */
  readonly ageMs: number;
  /** Approximate maximum number of revisions to keep. */
  readonly revisionsMax: number;
  /** Maximum size of superseded keys and values, in bytes. */
  readonly bytesMax: number;
}

/** Proposes compactions while this director is the leader, so that the history stays within its limits. */
export class HistoryCompactor {
  private readonly deps: LeaderWorkDependencies;
  private readonly options: HistoryOptions;
  private samples: { readonly atMs: number; readonly revision: number }[] = [];
  /** The revisions at which callers read the rest of their results, oldest first. A follower needs them when it is elected. */
  private readonly holds = new Denque<{ readonly untilMs: number; readonly revision: number }>();
  private proposedAtMs = 0;
  private timer: Timer | undefined;
  private running = false;

  constructor(deps: LeaderWorkDependencies, options: HistoryOptions) {
    this.deps = deps;
    this.options = options;
    deps.machine.onOmission.add((revision) => {
      this.dropEndedHolds();
      this.holds.push({ untilMs: deps.clock.nowMs() + HOLD_MS, revision });
    });
  }

  start(): void {
    this.stop();
    this.running = true;
    this.proposedAtMs = this.deps.clock.nowMs();
    this.arm();
  }

  stop(): void {
    this.running = false;
    this.samples = [];
    this.timer?.cancel();
  }

  private arm(): void {
    if (!this.running) return;
    this.timer?.cancel();
    const { isReclaiming, memory } = this.deps.machine;
    const delayMs = isReclaiming && memory.share > PRESSURE_SHARE ? PRESSURE_INTERVAL_MS : CHECK_MS;
    this.timer = this.deps.clock.setTimer(delayMs, () => void this.compactIfDue(), { unref: true });
  }

  private async compactIfDue(): Promise<void> {
    const { machine, clock, logger } = this.deps;
    this.dropEndedHolds();
    const heldRevision = this.holds.peekFront()?.revision ?? Number.POSITIVE_INFINITY;
    const due = this.dueRevision(clock.nowMs());
    if (due !== undefined && (machine.isReclaiming || heldRevision > machine.compactRevision)) {
      const revision = Math.min(due, heldRevision);
      this.proposedAtMs = clock.nowMs();
      try {
        await this.deps.execute({ type: 'compact', revision });
        logger.debug({ revision, bytes: machine.bytes }, 'metadata history compacted');
      } catch (thrown) {
        logger.debug({ error: RpcError.from(thrown).message }, 'the metadata history could not be compacted yet');
      }
    }
    this.arm();
  }

  private dropEndedHolds(): void {
    const { machine, clock } = this.deps;
    for (let hold = this.holds.peekFront(); hold !== undefined; hold = this.holds.peekFront()) {
      if (hold.untilMs > clock.nowMs() && hold.revision >= machine.compactRevision) return;
      this.holds.shift();
    }
  }

  /** The revision to compact to now; `undefined` when the history is within its limits. */
  private dueRevision(nowMs: number): number | undefined {
    const { revision, compactRevision, historyBytes, isReclaiming, memory, fullness } = this.deps.machine;
    const { autoCompact, ageMs, revisionsMax, bytesMax } = this.options;
    const agedRevision = this.aged(nowMs, ageMs, revision);
    // Memory of the last compaction is still being freed. Proposing the same revision again speeds that up.
    if (isReclaiming) return compactRevision;
    if (!autoCompact) {
      // The cluster keeps its own records in this store, and they have a history even if no client ever compacts.
      const isNeeded = fullness > FULL_SHARE && historyBytes > 0 && revision > compactRevision;
      return isNeeded ? compactRevision + Math.ceil((revision - compactRevision) / 2) : undefined;
    }
    const tooMany = revision - revisionsMax;
    const isUnderPressure = memory.share > PRESSURE_SHARE && historyBytes > 0;
    const surplus = Math.ceil((revision - compactRevision) * (memory.share > FULL_SHARE ? 1 : 0.5));
    const tooLarge = historyBytes > bytesMax || isUnderPressure ? compactRevision + surplus : 0;
    const target = Math.max(agedRevision, tooMany, tooLarge);
    if (target <= compactRevision) return undefined;
    const isWorthIt = target === tooLarge || target - compactRevision >= revisionsMax / 10;
    return isWorthIt || nowMs - this.proposedAtMs >= Math.min(ageMs, AGE_ONLY_MS_MIN) ? target : undefined;
  }

  /** The newest revision that is older than `ageMs`; 0 for none. */
  private aged(nowMs: number, ageMs: number, revision: number): number {
    const last = this.samples.at(-1);
    if (last === undefined || nowMs - last.atMs >= ageMs / SAMPLES_PER_AGE)
      this.samples.push({ atMs: nowMs, revision });
    let aged = 0;
    while (this.samples[0] !== undefined && nowMs - this.samples[0].atMs >= ageMs) {
      aged = this.samples.shift()?.revision ?? 0;
    }
    // The sample stays, because it is the answer until the next one is old enough.
    if (aged > 0) this.samples.unshift({ atMs: nowMs - ageMs, revision: aged });
    return aged;
  }
}

const CHECK_MS = 1_000;
/** How long a caller has to read the results that its reply has omitted. */
const HOLD_MS = 60_000;
/** Above the first fraction of the memory budget, 50 % of the history is compacted; above the second, all of it. */
const PRESSURE_SHARE = 0.75;
const FULL_SHARE = 0.95;
/** Interval between compaction commands under memory pressure. Each takes about 10 ms. */
const PRESSURE_INTERVAL_MS = 50;
/** Minimum time between compactions whose only reason is the age of the history. */
const AGE_ONLY_MS_MIN = 60_000;
const SAMPLES_PER_AGE = 100;
