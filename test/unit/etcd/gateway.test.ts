import { expect } from 'chai';
import { LeaderWatch } from '../../../src/etcd/gateway.js';
import type { LeadershipView } from '../../../src/raft/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('etcd: streams that require a leader', () => {
  it('end when there is none for three seconds', async () => {
    const clock = new SimulatedClock();
    let listener: (view: LeadershipView) => void = () => undefined;
    const group = {
      leadership: { leader: 'd1' } as LeadershipView,
      onLeadership: (added: (view: LeadershipView) => void) => {
        listener = added;
        return () => undefined;
      },
    };
    const become = (leader: string | undefined): void => {
      group.leadership = { leader } as LeadershipView;
      listener(group.leadership);
    };
    const watch = new LeaderWatch(group, clock);
    const ended: string[] = [];
    watch.add(({ message }) => ended.push(message));
    watch.add(() => ended.push('forgotten'))();
    become(undefined);
    await clock.advance(2_900);
    become('d2');
    await clock.advance(10_000);
    expect(ended).to.deep.equal([]);
    become(undefined);
    await clock.advance(3_000);
    expect(ended).to.deep.equal(['etcdserver: no leader']);
    watch.close();
  });
});
