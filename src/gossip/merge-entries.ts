import { type Clock, WorkSlices } from '../base/index.js';
import type { GossipCore } from './core/gossip-core.js';
import type { ExchangePush } from './core/messages.js';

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

/** So many new members take about a millisecond. */
const STEP_ENTRIES = 100;
