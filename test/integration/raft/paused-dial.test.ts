import { expect } from 'chai';
import { SimulatedProcess } from '../../../src/testing/index.js';
import { heartbeat, MemoryNetWorld, say } from './net-world.js';

/** Longer than `connectMsMax`. */
const PAUSE_MS = 1_500;

describe('a link that a director dials before it is paused', () => {
  let world: MemoryNetWorld;
  beforeEach(() => {
    world = new MemoryNetWorld();
  });
  afterEach(() => world.close());

  /** `a` dials with its first heartbeat, and then sends one every 100 ms. */
  async function dial() {
    const [own, other] = [new SimulatedProcess({ clock: world.clock }), new SimulatedProcess({ clock: world.clock })];
    const [a, b] = [await world.director('d1', { process: own }), await world.director('d2', { process: other })];
    const beat = (round: number): void => {
      say(a, b, heartbeat(round));
      own.setTimer(100, () => beat(round + 1));
    };
    await world.pass(1); // A link uses the time 0 to mean that nothing is unanswered.
    beat(1);
    return { a, b, own, other };
  }

  for (const pauseAtMs of [10, 850]) {
    it(`is kept if its answer arrives in a pause that begins after ${pauseAtMs} ms`, async () => {
      const { a, b, own, other } = await dial();
      other.pause();
      await world.pass(pauseAtMs);
      own.pause();
      other.resume();
      await world.pass(PAUSE_MS);
      own.resume();
      await world.until('heartbeats', () => b.group.rounds.length >= 20);
      expect(b.group.rounds[0]).to.equal(1);
      expect([a.group.lost, b.group.lost]).to.deep.equal([[], []]);
    });
  }

  it('is abandoned if the director has found no answer since its pause', async () => {
    const { a, own, other } = await dial();
    other.pause();
    own.pause();
    await world.pass(PAUSE_MS);
    own.resume();
    await world.pass(1_000);
    other.resume();
    expect(a.network.counters.silences).to.equal(1);
  });
});
