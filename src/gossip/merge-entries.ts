import { type Clock, sameAddress, WorkSlices } from '../base/index.js';
import type { GossipCore } from './core/gossip-core.js';
import { type ExchangePush, type StateEntry, sameTags } from './core/messages.js';

export interface MergeParts {
  readonly core: Pick<GossipCore, 'acceptPush'>;
  readonly clock: Clock;
  /** Carries out the effects of the core. */
  pump(): void;
}

/** Merges the members that another node has sent. Thousands of new ones take long, so the event loop does other work in between. */
export async function mergeEntries(
  { sender, entries }: ExchangePush,
  { core, clock, pump }: MergeParts,
): Promise<void> {
  const slices = new WorkSlices(clock);
  for (let from = 0; from < entries.length; from += STEP_ENTRIES) {
    if (slices.isOver) await slices.next();
    core.acceptPush({ sender, entries: entries.slice(from, from + STEP_ENTRIES) }, clock.nowMs());
    pump();
  }
}

/** Leaves out the live members that a node has just named in the same way. A node that joins would send it all of them back. */
export function newTo({ entries: told }: ExchangePush, entries: readonly StateEntry[]): StateEntry[] {
  const alive = new Map(told.filter(({ state }) => state === 'alive').map(({ facts }) => [facts.id, facts]));
  return entries.filter(({ state, facts }) => {
    const known = alive.get(facts.id);
    if (state !== 'alive' || known?.incarnation !== facts.incarnation) return true;
    return !sameAddress(known.address, facts.address) || !sameTags(known.tags, facts.tags);
  });
}

/** So many new members take about a millisecond. */
const STEP_ENTRIES = 100;
