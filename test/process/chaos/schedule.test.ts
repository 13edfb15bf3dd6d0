import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import { FaultSchedule, type FaultTarget } from './schedule.js';

const KINDS = ['kill', 'pause', 'outage'];

/** Records faults in virtual time. */
class Recorder implements FaultTarget<string> {
  readonly faults: { kind: string; atMs: number; lastsMsMin: number }[] = [];
  conflicting: string | undefined;
  private elapsedMs = 0;

  get kinds(): string[] {
    return this.faults.map(({ kind }) => kind);
  }

  nowMs(): number {
    return this.elapsedMs;
  }

  async sleep(ms: number): Promise<void> {
    this.elapsedMs += ms;
  }

  begin(kind: string, _random: Prng, lastsMsMin: number): boolean {
    if (kind === this.conflicting) return false;
    this.faults.push({ kind, atMs: this.elapsedMs, lastsMsMin });
    return true;
  }
}

async function storm(seed: number, forMs: number): Promise<Recorder> {
  const target = new Recorder();
  await new FaultSchedule(KINDS, target, new Prng(seed)).storm(1, forMs);
  return target;
}

describe('the fault schedule of a chaos run', () => {
  it('applies every kind for 3 s, with any seed and however short the storm is', async () => {
    for (let seed = 1; seed <= 200; seed += 1) {
      const target = await storm(seed, 1);
      expect(target.kinds, `seed ${seed}`).to.have.members(KINDS);
      expect(target.nowMs(), `seed ${seed}`).to.be.at.most(15_000);
      for (const { atMs, lastsMsMin } of target.faults) {
        expect(Math.min(lastsMsMin, Math.round(target.nowMs() - atMs)), `seed ${seed}`).to.equal(3_000);
      }
    }
  });

  it('keeps a kind that could not begin for the next storm', async () => {
    const target = new Recorder();
    const schedule = new FaultSchedule(KINDS, target, new Prng(1));
    target.conflicting = 'pause';
    await schedule.storm(1, 1);
    expect(target.kinds).to.have.members(['kill', 'outage']);
    expect(schedule.hasAppliedAll).to.equal(false);
    target.conflicting = undefined;
    await schedule.storm(2, 1);
    expect(target.kinds).to.have.members(KINDS);
    expect(schedule.hasAppliedAll).to.equal(true);
  });

  it('fills the remaining time with faults that the seed determines', async () => {
    const { faults } = await storm(1, 20_000);
    expect(faults).to.have.length.above(KINDS.length);
    expect((await storm(1, 20_000)).faults).to.deep.equal(faults);
    expect((await storm(2, 20_000)).faults).not.to.deep.equal(faults);
  });
});
