import type { GroupEngine } from '../../../../src/raft/group/engine.js';
import type { GroupCluster, GroupNode } from '../../../support/group-cluster.js';
import type { ListMachine } from '../../../support/list-machine.js';

/** Reports two timers of one member as 1.5 s late, so that it considers itself starved of CPU. Takes 4 s. */
export async function starve({ clock }: GroupCluster, { group }: GroupNode<ListMachine>): Promise<void> {
  const { engine } = group as unknown as { readonly engine: GroupEngine };
  for (let count = 0; count < 2; count += 1) {
    await clock.advance(2_000);
    engine.core.reportLateTimer(1_500, clock.nowMs());
  }
}
