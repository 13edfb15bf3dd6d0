import { expect } from 'chai';
import { nodeId, silentLogger } from '../../../../src/base/index.js';
import { ViolationLog } from '../../../../src/raft/group/engine.js';
import type { GroupId } from '../../../../src/raft/replicated-group.js';

describe('raft/group: the log of invalid messages', () => {
  it('has one line a minute for each member, and counts the others', () => {
    const lines: object[] = [];
    const log = new ViolationLog({ ...silentLogger, warn: (fields) => lines.push(fields) }, 0 as GroupId);
    const [d2, d3] = [nodeId('d2'), nodeId('d3')];
    for (let atMs = 0; atMs <= 60_000; atMs += 100) log.dropped(d2, 'it acknowledged 5', atMs);
    log.dropped(d3, 'entry 3 after 1', 10);
    expect(lines).to.deep.equal([
      { group: 0, from: 'd2' },
      { group: 0, from: 'd2', andMore: 599 },
      { group: 0, from: 'd3' },
    ]);
  });
});
