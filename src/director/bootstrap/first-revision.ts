import type { Clock, Random } from '../../base/index.js';
import type { KvMachine } from '../../metadata/index.js';

/**
 * Returns the revision at which a new history begins: after a bootstrap, a restore or a recovery. It has to exceed all
 * revisions of earlier histories, including those that the data does not show.
 *
 * It is the time in microseconds. No store sustains a million revisions per second, so a history falls behind the clock
 * from its first moment, and the next one begins above it. If the data is ahead of the clock all the same, then this
 * clock or an earlier one is wrong, and the history skips more revisions than can have been lost. Only then: a history that
 * runs ahead of correct clocks could not be overtaken by one that starts empty, or from an older backup.
 *
 * @param wallTimesMs the clock of each director that begins the history. Their median counts
 * @param lastRevision the revision of the data that it begins with
 */
export function firstRevision(wallTimesMs: readonly number[], lastRevision: number): number {
  const times = wallTimesMs
    .map((wallMs) => Math.floor(wallMs) - EPOCH_MS)
    .filter((timeMs) => timeMs > 0 && timeMs < TIME_MS_MAX)
    .sort((a, b) => a - b);
  const timeMs = times[Math.floor((times.length - 1) / 2)] ?? 0;
  const byClock = timeMs * REVISIONS_PER_MS;
  // The time is added so that a later restore of the same data begins higher.
  return byClock > lastRevision ? byClock : lastRevision + SKIPPED_MIN + timeMs;
}

/**
 * Returns the id of a new data directory: random digits, a dot, and the time. The founders of a cluster agree on their
 * data ids, and keep them across a crash, so all derive the same first revision from them.
 */
export function newDataId({ clock, random }: { readonly clock: Clock; readonly random: Random }): string {
  return `${Buffer.from(random.bytes(16)).toString('hex')}.${Math.floor(clock.wallMs())}`;
}

/**
 * Begins the history of a new cluster in its initial state. A founder whose data id has no time leaves that state as it
 * is, and the others have to do the same.
 *
 * @param founders the data ids of the founders, by node
 */
export function beginFirstHistory(machine: KvMachine, founders: Readonly<Record<string, string>>): void {
  const wallTimesMs = Object.values(founders).map((dataId) => Number(dataId.split('.')[1]));
  if (!wallTimesMs.some(Number.isNaN)) machine.beginHistory(firstRevision(wallTimesMs, machine.revision));
}

/** Founders of different versions have to compute the same revision, so these constants cannot change. */
const EPOCH_MS = Date.UTC(2025, 0, 1);
const REVISIONS_PER_MS = 1_000;
/** A clock beyond this, in the year 2167, is ignored. That leaves 50 % of the safe integers for writes. */
const TIME_MS_MAX = 2 ** 52 / REVISIONS_PER_MS;
const SKIPPED_MIN = 10_000_000_000;
