import { expect } from 'chai';
import { logIndex, memberId, term } from '../../../../src/raft/core/ids.js';
import { CoreHarness } from './core-harness.js';

describe('raft core: CPU starvation', () => {
  it('a single pause changes no timeout', () => {
    const h = new CoreHarness();
    pause(h, 1_000);
    expect(timeoutAfterHeartbeat(h)).to.be.within(100, 200);
  });

  it('a follower that keeps being late waits longer, up to a limit, and only until it is on time again', () => {
    const h = starved(150);
    expect(timeoutAfterHeartbeat(h)).to.be.within(400, 500);
    pause(h, 1_000);
    expect(timeoutAfterHeartbeat(h)).to.be.within(600, 700);
    h.nowMs += 2_000;
    expect(timeoutAfterHeartbeat(h)).to.be.within(100, 200);
  });

  it('a starved follower announces its log after the usual timeout, and ignores the replies', () => {
    const h = starved(150);
    heartbeat(h);
    h.nowMs += 200;
    h.core.tick(h.nowMs);
    expect(h.core.drain().sendNow.map(({ type }) => type)).to.deep.equal(['preVoteRequest', 'preVoteRequest']);
    h.step(2, { type: 'preVoteReply', term: term(2), isGranted: true });
    h.step(3, { type: 'preVoteReply', term: term(2), isGranted: false });
    expect(h.core.status()).to.include({ role: 'follower', term: 1, leader: 2 });
  });

  it('a pre-candidate that is writing its vote for another member starts no election by announcing its log', () => {
    const h = new CoreHarness();
    timeoutAfterHeartbeat(h);
    const last = { index: logIndex(100), term: term(1) };
    h.step(2, { type: 'voteRequest', term: term(1), last, isTransfer: false });
    h.core.drain();
    h.nowMs += 200;
    h.core.tick(h.nowMs);
    h.step(3, { type: 'preVoteReply', term: term(2), isGranted: true });
    expect(h.core.status()).to.include({ role: 'preCandidate', term: 1 });
  });

  it('a starved follower stops waiting longer when the connection to its leader breaks', () => {
    const h = starved(150);
    heartbeat(h);
    expect(h.core.reportUnreachable(memberId(2), h.nowMs)).to.equal(true);
    expect(msUntilPreVote(h)).to.be.within(100, 200);
  });

  it('a starved leader waits longer for a quorum, but its lease is no longer', () => {
    const h = starved(150);
    timeoutAfterHeartbeat(h);
    h.lead();
    const { term: current, lastIndex } = h.core.status();
    h.step(2, { type: 'appendAccept', term: current, match: lastIndex });
    h.step(2, { type: 'heartbeatReply', term: current, round: 1, isBehind: false, diskRoom: 2 });
    expect(h.core.status().leaseUntilMs - h.nowMs).to.be.within(1, 100);
    h.core.tick(h.nowMs + 399);
    expect(h.core.status().role).to.equal('leader');
    h.core.tick(h.nowMs + 400);
    expect(h.core.status().role).to.equal('follower');
  });
});

function starved(pauseMs: number): CoreHarness {
  const h = new CoreHarness();
  pause(h, pauseMs);
  pause(h, pauseMs);
  return h;
}

function pause(h: CoreHarness, ms: number): void {
  h.nowMs += ms;
  h.core.reportLateTimer(ms, h.nowMs);
}

function timeoutAfterHeartbeat(h: CoreHarness): number {
  heartbeat(h);
  return msUntilPreVote(h);
}

function heartbeat(h: CoreHarness): void {
  h.step(2, { type: 'heartbeat', term: term(1), commit: logIndex(0), round: 1 });
  h.settle();
}

function msUntilPreVote(h: CoreHarness): number {
  const startMs = h.nowMs;
  while (h.core.status().role === 'follower') {
    h.nowMs = h.core.nextDeadlineMs();
    h.core.tick(h.nowMs);
  }
  return h.nowMs - startMs;
}
