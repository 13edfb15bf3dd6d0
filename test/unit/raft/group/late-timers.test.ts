import { STALL_MS } from '../../../../src/base/index.js';
import { GroupCluster } from '../../../support/group-cluster.js';

describe('a group whose timers are always late', () => {
  it('replaces a dead leader', async () => {
    const cluster = await GroupCluster.start();
    const leader = await cluster.leader();
    const { clock } = cluster;
    const setTimer = clock.setTimer.bind(clock);
    clock.setTimer = (delayMs, fire) => setTimer(delayMs + 1.5 * STALL_MS, fire);
    cluster.kill(leader);
    const hasLeader = (): boolean => cluster.others(leader).some(({ group }) => group.leadership.isLeading);
    await cluster.until(hasLeader, 'a new leader');
  });
});
