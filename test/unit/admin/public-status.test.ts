import { expect } from 'chai';
import { type ClusterEvent, type ClusterStatus, publicStatus } from '../../../src/admin/index.js';

describe('the public status of a director', () => {
  it('has no ejections, which name clients', () => {
    const events: readonly ClusterEvent[] = ['ejected', 'joined'].map((type) => ({
      id: type,
      atMs: 0,
      type,
      text: '',
    }));
    expect(publicStatus({ events } as ClusterStatus).events?.map(({ type }) => type)).to.deep.equal(['joined']);
  });
});
