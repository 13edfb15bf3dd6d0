import { expect } from 'chai';
import type { RaftMessage } from '../../../../src/raft/core/message.js';
import { SpareHeartbeats } from '../../../../src/raft/group/spare-heartbeats.js';
import type { MemberId } from '../../../../src/raft/log-entry.js';

/** Member 1 leads, with a heartbeat interval of 160 ms. `fastest` have answered its first round, in that order. */
function afterOneRound(voters: number[], fastest: number[], outgoing: number[] = []) {
  const sent: number[] = [];
  const spare = new SpareHeartbeats(1 as MemberId, ({ to }) => sent.push(to), 160);
  const followers = [...new Set([...voters, ...outgoing])].filter((id) => id !== 1);
  const electorate = { voters: voters as MemberId[], outgoing: outgoing as MemberId[] };
  let round = 0;
  /** Starts a round, and returns the members to which it is sent immediately. */
  const begin = (nowMs: number, commit = 7): number[] => {
    round += 1;
    for (const to of followers) spare.send({ type: 'heartbeat', to, term: 1, commit, round } as RaftMessage, nowMs);
    return sent.splice(0);
  };
  const answer = (...ids: number[]): void => {
    for (const id of ids) spare.answered(id as MemberId, round, electorate);
  };
  expect(begin(0)).to.deep.equal(followers);
  answer(...fastest);
  return { spare, sent, begin, answer };
}

describe('raft/group: heartbeats for spare members', () => {
  it('are dropped when the fastest quorum has answered', () => {
    const { spare, sent, begin, answer } = afterOneRound([1, 2, 3, 4, 5], [5, 3, 2, 4]);
    expect(begin(1)).to.deep.equal([3, 5]);
    answer(3);
    expect(spare.dueMs).to.equal(5);
    answer(5);
    expect(spare.dueMs).to.equal(Number.POSITIVE_INFINITY);
    spare.release();
    expect(sent).to.deep.equal([]);
  });

  it('are sent after 4 ms when that quorum stalls, and the next round goes to the new one', () => {
    const { spare, sent, begin, answer } = afterOneRound([1, 2, 3], [2, 3]);
    expect(begin(1)).to.deep.equal([2]);
    expect(spare.dueMs).to.equal(5);
    spare.release();
    expect(sent.splice(0)).to.deep.equal([3]);
    answer(3);
    expect(begin(6)).to.deep.equal([3]);
  });

  it('are sent eight times per heartbeat interval', () => {
    const { begin, answer } = afterOneRound([1, 2, 3], [2, 3]);
    const times: number[] = [];
    for (let nowMs = 1; nowMs <= 60; nowMs += 1) {
      const to = begin(nowMs);
      if (to.includes(3)) times.push(nowMs);
      answer(...to);
    }
    expect(times).to.deep.equal([20, 40, 60]);
  });

  it('are sent immediately with a new commit index', () => {
    expect(afterOneRound([1, 2, 3], [2, 3]).begin(1, 8)).to.deep.equal([2, 3]);
  });

  it('leave a quorum of both halves of a joint configuration', () => {
    expect(afterOneRound([1, 2, 3], [2, 4, 3, 5], [1, 4, 5]).begin(1)).to.deep.equal([2, 4]);
  });

  it('are sent immediately when the members change, and so are the next ones', () => {
    const { spare, sent, begin } = afterOneRound([1, 2, 3], [2, 3]);
    begin(1);
    spare.reset();
    expect(sent.splice(0)).to.deep.equal([3]);
    expect(begin(2)).to.deep.equal([2, 3]);
  });
});
