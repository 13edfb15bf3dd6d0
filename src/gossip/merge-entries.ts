import { type Clock, sameAddress, WorkSlices } from '../base/index.js';
import type { GossipCore } from './core/gossip-core.js';
import { type ExchangePush, type StateEntry, sameTags } from './core/messages.js';

export interface MergeParts {
  readonly core: Pick<GossipCore, 'acceptPush'>;
  readonly clock: Clock;
  /** Carries out the effects of the core. */
  pump(): void;
}

/**
 * Merges the members that another node has sent. Thousands of new ones are slow to merge, so this yields to the event
 * loop in between.
 */
export async function mergeEntries(
  { sender, entries }: ExchangePush,
  { core, clock, pump }: MergeParts,
): Promise<void> {
  const slices = new WorkSlices(clock);
  for (let from = 0; from < entries.length; from += STEP_ENTRIES) {
    if (slices.isOver) await slices.next();
    core.acceptPush({ sender, entries: entries.slice(from, from + STEP_ENTRIES) }, clock.nowMs(), entries.length);
    pump();
  }
}

/**
 * Filters out the live members that the peer has just sent with identical data. Otherwise a joining node would send all
 * of them back.
 */
export function entriesUnknownTo({ entries: received }: ExchangePush, entries: readonly StateEntry[]): StateEntry[] {
  const alive = new Map(
    received.filter(({ state }) => state === 'alive').map(({ lastAlive }) => [lastAlive.id, lastAlive]),
  );
  return entries.filter(({ state, lastAlive }) => {
    const known = alive.get(lastAlive.id);
    if (state !== 'alive' || known?.incarnation !== lastAlive.incarnation) return true;
    return !sameAddress(known.address, lastAlive.address) || !sameTags(known.tags, lastAlive.tags);
  });
}

/** Merging this many new members takes about a millisecond. */
const STEP_ENTRIES = 100;
