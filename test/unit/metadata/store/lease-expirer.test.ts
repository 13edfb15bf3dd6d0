import { expect } from 'chai';
import { silentLogger } from '../../../../src/base/index.js';
import type { KvMachine } from '../../../../src/metadata/index.js';
import { ClusterTime } from '../../../../src/metadata/machine/cluster-time.js';
import type { LeaseDeadlines } from '../../../../src/metadata/store/lease-deadlines.js';
import { LeaseExpirer } from '../../../../src/metadata/store/lease-expirer.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';
import { reportContention } from '../../base/time/contention.js';

/** A leader with one lease that expires after 5 s. Commands take `delayMs()`. */
function leader(delayMs: () => number) {
  const clock = new SimulatedClock();
  const ended: number[] = [];
  const machine = { leaseCount: 1, nextLeaseExpiryMs: 5_000 };
  const ending = new Set<number>();
  const endDue = (nowMs: number): void => {
    if (nowMs >= machine.nextLeaseExpiryMs) ending.add(1);
  };
  const revoke = async (): Promise<void> => {
    await new Promise<void>((resolve) => clock.setTimer(delayMs(), resolve));
    ended.push(clock.nowMs());
    machine.nextLeaseExpiryMs = Number.POSITIVE_INFINITY;
  };
  const process = new SimulatedProcess({ clock });
  const expirer = new LeaseExpirer({
    machine: machine as KvMachine,
    clock: process,
    logger: silentLogger,
    time: new ClusterTime(0, 0),
    deadlines: { ending, endDue } as LeaseDeadlines,
    revoke,
    logTime: async () => undefined,
  });
  return { clock, process, machine, expirer, ended };
}

describe('lease expiry', () => {
  it('happens soon after the deadline', async () => {
    const { clock, ended } = leader(() => 5);
    await clock.advance(20_000);
    expect(ended).to.have.length(1);
    expect(ended[0]).to.be.within(5_000, 6_100);
  });

  it('leaves time for a renewal that arrived during a short pause of the leader', async () => {
    const { clock, process, machine, expirer, ended } = leader(() => 5);
    expirer.expectLease();
    await clock.advance(4_500);
    process.pause();
    await clock.advance(900);
    process.resume();
    await clock.advance(30);
    machine.nextLeaseExpiryMs = 10_000;
    await clock.advance(10_000);
    expect(ended).to.have.length(1);
    expect(ended[0]).to.be.within(10_000, 10_200);
  });

  for (const [fromMs, toMs] of [
    [2_800, 3_500],
    [2_100, 3_050],
  ] as const) {
    it(`leaves time for a renewal that arrived while a new leader was paused from ${fromMs} to ${toMs} ms`, async () => {
      const { clock, process, machine, ended } = leader(() => 5);
      machine.nextLeaseExpiryMs = 1_000;
      await clock.advance(fromMs);
      process.pause();
      await clock.advance(toMs - fromMs);
      process.resume();
      await clock.advance(30);
      machine.nextLeaseExpiryMs = 10_000;
      await clock.advance(10_000);
      expect(ended).to.have.length(1);
      expect(ended[0]).to.be.within(10_000, 10_200);
    });
  }

  it('is delayed by at most two pauses of a leader that is starved of CPU', async () => {
    const { clock, process, expirer, ended } = leader(() => 5);
    expirer.expectLease();
    process.starve(0.05, 600);
    await clock.advance(20_000);
    expect(ended[0]).to.be.within(5_000, 6_300);
  });

  it('waits longer after the election of a starved leader', async () => {
    const { clock, process, ended } = leader(() => 5);
    reportContention(process);
    await clock.advance(40_000);
    expect(ended[0]).to.be.within(24_000, 25_500);
  });

  it('is 7 s later at a starved leader, so that a queued renewal still counts', async () => {
    const { clock, process, machine, ended } = leader(() => 200);
    reportContention(process);
    machine.nextLeaseExpiryMs = 60_000;
    await clock.advance(64_000);
    expect(ended).to.deep.equal([]);
    machine.nextLeaseExpiryMs = 70_000;
    await clock.advance(30_000);
    expect(ended[0]).to.be.within(77_000, 77_500);
  });

  it('is left to the next leader, which has its own grace period', async () => {
    const { clock, expirer, ended } = leader(() => 500);
    await clock.advance(4_900);
    expirer.stop();
    await clock.advance(10_000);
    expect(ended).to.deep.equal([]);
  });

  it('is proposed once, however long the commit takes', async () => {
    const { clock, ended } = leader(() => 9_000);
    await clock.advance(30_000);
    expect(ended).to.have.length(1);
  });
});
