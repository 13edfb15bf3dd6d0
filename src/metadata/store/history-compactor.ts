import { RpcError, type Timer } from '../../base/index.js';
import type { LeaderWorkDependencies } from './lease-expirer.js';

/**
 * How much history the store keeps, for reads of the past and for watches that continue after a break. More history
 * takes more memory at every director.
 */
export interface HistoryOptions {
  /** With false the other options are ignored, and the history is compacted only when the store is nearly full. */
  readonly autoCompact: boolean;
  /** Revisions older than this are compacted, in milliseconds. */
  readonly ageMs: number;
  /** About how many revisions are kept at most. */
  readonly revisionsMax: number;
  /** Size of the keys and values that are no longer current, in bytes. */
  readonly bytesMax: number;
}

/** Proposes compactions while this director leads, so that the history stays within its limits. */
export class HistoryCompactor {
  private readonly deps: LeaderWorkDependencies;
  private readonly options: HistoryOptions;
  private samples: { readonly atMs: number; readonly revision: number }[] = [];
  private proposedAtMs = 0;
  private timer: Timer | undefined;
  private running = false;

  constructor(deps: LeaderWorkDependencies, options: HistoryOptions) {
    this.deps = deps;
    this.options = options;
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
    const delayMs = isReclaiming && memory.share > SHORT_SHARE ? HURRY_MS : CHECK_MS;
    this.timer = this.deps.clock.setTimer(delayMs, () => void this.compactIfDue(), { unref: true });
  }

  private async compactIfDue(): Promise<void> {
    const { machine, clock, logger } = this.deps;
    const revision = this.dueRevision(clock.nowMs());
    if (revision !== undefined) {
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

  /** The revision to be compacted to now; `undefined` when the history is within its limits. */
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
    const isShort = memory.share > SHORT_SHARE && historyBytes > 0;
    const surplus = Math.ceil((revision - compactRevision) * (memory.share > FULL_SHARE ? 1 : 0.5));
    const tooLarge = historyBytes > bytesMax || isShort ? compactRevision + surplus : 0;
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
/** When more of the memory is in use, half of the history goes, and then all of it. */
const SHORT_SHARE = 0.75;
const FULL_SHARE = 0.95;
/** The pause between two commands that free memory which is needed. Each takes about ten milliseconds. */
const HURRY_MS = 50;
/** Minimum time between compactions whose only reason is the age of the history. */
const AGE_ONLY_MS_MIN = 60_000;
const SAMPLES_PER_AGE = 100;
