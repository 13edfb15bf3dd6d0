import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import { GOSSIP_BOUNDS } from '../../../../src/gossip/core/bounds.js';
import { GossipCore } from '../../../../src/gossip/core/gossip-core.js';
import type { Alive } from '../../../../src/gossip/core/messages.js';
import { testGossipOptions } from '../../../support/options.js';

const address = { host: '10.0.0.1', port: 1_000 };
const alive = (id: string): Alive => ({ type: 'alive', id: nodeId(id), incarnation: 1, address, tags: {} });

describe('a member table that one worker has filled with invented members', () => {
  let core: GossipCore;
  const push = (sender: string, ids: readonly string[], state: 'alive' | 'suspect' | 'left' = 'alive'): void =>
    core.acceptPush({ sender: nodeId(sender), entries: ids.map((id) => ({ state, lastAlive: alive(id) })) }, 0);
  const statesOf = (...ids: readonly string[]) => ids.map((id) => core.member(nodeId(id))?.state);
  const invented = (prefix: string): string[] =>
    Array.from({ length: GOSSIP_BOUNDS.membersMax }, (_, at) => `${prefix}${at}`);

  beforeEach(() => {
    const times = { nowMs: 0, wallMs: Date.UTC(2026, 0, 1) };
    core = new GossipCore({ id: nodeId('d1'), address, options: testGossipOptions(), seed: 1, ...times });
    push('early', ['early']);
    push('greedy', invented('x'), 'suspect');
  });

  it('admits and keeps the nodes that announce themselves in an exchange', () => {
    core.answerExchange({ self: alive('asking'), digest: core.beginExchange().digest }, 0);
    push('answering', ['answering']);
    push('greedy', invented('y'));
    expect(statesOf('early', 'asking', 'answering', 'y0')).to.deep.equal(['alive', 'alive', 'alive', undefined]);
    expect(core.memberCount).to.equal(GOSSIP_BOUNDS.membersMax);
  });

  it('keeps its earlier members, however many replicas announce themselves', () => {
    for (const id of invented('greedy-').slice(GOSSIP_BOUNDS.membersMax / 2 - 10)) push(id, [id]);
    push('late', ['late']);
    expect(statesOf('early', 'late')).to.deep.equal(['alive', 'alive']);
  });

  it('replaces a member that has left by any new one', () => {
    push('early', ['x7'], 'left');
    push('early', ['relayed']);
    expect(statesOf('x7', 'relayed')).to.deep.equal([undefined, 'alive']);
  });
});
