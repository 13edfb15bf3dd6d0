import { expect } from 'chai';
import { Prng, processHealth, SLOW_TCP_PEER } from '../../../../src/base/index.js';
import { Dial, type StartHandshake } from '../../../../src/rpc/channel/dial.js';
import { Dialer, HANDSHAKES_MAX } from '../../../../src/rpc/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';
import { closedLocally } from '../../../../src/transport/close-reasons.js';
import type { Connection } from '../../../../src/transport/index.js';
import { reportContention } from '../../base/time/contention.js';

const REFUSED = closedLocally('transport', 0, 'refused', false);
const TOO_SLOW = closedLocally('timeout', 0, SLOW_TCP_PEER, false);
const at = (port: number) => ({ host: '10.0.0.1', port });

describe('the dialer of a node', () => {
  let clock: SimulatedClock;
  let dialer: Dialer;
  let started: Map<Dial, Parameters<StartHandshake>[0]>;
  beforeEach(() => {
    clock = new SimulatedClock();
    dialer = new Dialer({ clock, random: new Prng('dialer'), backoffMsMax: 5_000 });
    started = new Map();
  });

  function dial(port: number, handshake = { isAnswered: false }): Dial {
    const added: Dial = new Dial(at(port), (pace) => {
      started.set(added, pace);
      return handshake as Connection;
    });
    dialer.add(added);
    return added;
  }

  it('runs one handshake with a slow peer at a time, without delaying other peers', async () => {
    const [first, second, , other] = [dial(1, { isAnswered: true }), dial(1), dial(1), dial(2)];
    await clock.advance(4_000);
    expect([...started.keys()]).to.have.ordered.members([first, other]);
    dialer.onOpen(first);
    expect([...started.keys()]).to.have.ordered.members([first, other, second]);
  });

  it('does not wait long behind a handshake that may be lost', async () => {
    const [first, second] = [dial(1), dial(1)];
    await clock.advance(1_000);
    expect(second.startedMs - first.startedMs).to.equal(500);
  });

  it('keeps an answered handshake past its timeout if the process is starved', async () => {
    const [answered, unanswered] = [dial(1, { isAnswered: true }), dial(2)];
    const areKept = () => [answered, unanswered].map((each) => started.get(each)?.isWorthWaiting?.());
    await clock.advance(6_000);
    expect(areKept()).to.deep.equal([false, false]);
    reportContention(clock);
    expect(areKept()).to.deep.equal([true, false]);
    await clock.advance(10_000);
    expect(areKept()).to.deep.equal([false, false]);
  });

  it('leaves no timer behind, even if a handshake never ends', async () => {
    const opened = dial(1);
    dialer.onOpen(opened);
    for (const closed of [opened, dial(2)]) dialer.onClosed(closed, REFUSED);
    expect(clock.timersPending).to.equal(0);
    const endless = dial(3);
    await clock.advance(20_000);
    expect(clock.timersPending).to.equal(0);
    expect(endless.hasJustResumed(processHealth(clock))).to.equal(false);
  });

  it('leaves no timer behind for a dial that has ended during a backoff', () => {
    dialer.onClosed(dial(1), REFUSED);
    const waiting = dial(1);
    expect([started.has(waiting), clock.timersPending]).to.deep.equal([false, 1]);
    dialer.onClosed(waiting, REFUSED);
    expect(clock.timersPending).to.equal(0);
  });

  it('never starts a dial that has ended while it waited', async () => {
    const [first, second] = [dial(1), dial(1)];
    dialer.onClosed(second, REFUSED);
    dialer.onOpen(first);
    await clock.advance(1_000);
    expect(started.has(second)).to.equal(false);
  });

  it('limits concurrent handshakes, but not for as long as peers are paused', async () => {
    for (let port = 1; port <= HANDSHAKES_MAX + 10; port += 1) dial(port, { isAnswered: true });
    expect(started.size).to.equal(HANDSHAKES_MAX);
    await clock.advance(501);
    expect(started.size).to.equal(HANDSHAKES_MAX + 10);
  });

  it('makes all callers of an absent peer share one backoff', async () => {
    for (let step = 0; step < 200; step += 1) {
      dial(1);
      for (const each of [...started.keys()]) dialer.onClosed(each, REFUSED);
      await clock.advance(10);
    }
    expect(started.size).to.be.within(10, 21);
  });

  it('extends only a repeated handshake with a slow peer, while that is there, and not forever', async () => {
    const handshake = { isAnswered: true };
    const first = dial(1, handshake);
    expect(started.get(first)?.isWorthWaiting?.()).to.equal(false);
    dialer.onClosed(first, TOO_SLOW);
    const second = dial(1, handshake);
    await clock.advance(6_000);
    const isWorthWaiting = started.get(second)!.isWorthWaiting!;
    expect(isWorthWaiting()).to.equal(true);
    handshake.isAnswered = false;
    expect(isWorthWaiting()).to.equal(false);
    handshake.isAnswered = true;
    await clock.advance(12_000);
    expect(isWorthWaiting()).to.equal(false);
  });

  it('attributes late answers of one peer to that peer, and those of two to all, for a while', async () => {
    const state = () => [dialer.patienceMs(at(1)), dialer.patienceMs(at(3)), dialer.hasSpareTime];
    dialer.onAnswer(at(1), 2_000);
    dialer.onAnswer(at(1), 2_000);
    expect(state()).to.deep.equal([4_000, 0, true]);
    dialer.onAnswer(at(2), 1_000);
    expect(state()).to.deep.equal([4_000, 2_000, false]);
    await clock.advance(90_000);
    expect(state()).to.deep.equal([62.5, 31.25, true]);
  });

  it('does not count a pause of its own process as the delay of a peer', async () => {
    const process = new SimulatedProcess({ clock });
    dialer = new Dialer({ clock: process, random: new Prng('dialer'), backoffMsMax: 5_000 });
    const handshake = dial(1);
    process.pause();
    await clock.advance(5_000);
    process.resume();
    dialer.onOpen(handshake);
    // The pause is known from when the first timer was due.
    expect(dialer.patienceMs(at(1))).to.equal(500);
  });
});
