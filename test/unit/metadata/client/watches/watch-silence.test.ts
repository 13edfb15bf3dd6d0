import { expect } from 'chai';
import { WatchSilence } from '../../../../../src/metadata/client/watches/remote-watches.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';

describe('a director that goes silent on watches', () => {
  let clock: SimulatedClock;
  let silence: WatchSilence;
  let told: string[];
  beforeEach(() => {
    clock = new SimulatedClock({ startMs: 0 });
    silence = new WatchSilence(clock);
    told = [];
  });

  function listen(name: string, carrier: { heardMs: number }, waitingSinceMs = 0) {
    const onSilence = (): void => {
      told.push(name);
      stop();
    };
    const listener = { waitingSinceMs, onSilence };
    const stop = silence.add(carrier, 1_000, listener);
    return { listener, stop };
  }

  it('is detected per connection, with one check for all of its watches', async () => {
    let looks = 0;
    const alive = {
      get heardMs() {
        looks += 1;
        return clock.nowMs();
      },
    };
    for (let i = 0; i < 1_000; i += 1) listen('alive', alive);
    const dead = { heardMs: 0 };
    listen('a', dead);
    listen('gone', dead).stop();
    listen('b', dead);
    await clock.advance(999);
    expect(told).to.deep.equal([]);
    await clock.advance(2);
    expect(told).to.deep.equal(['a', 'b']);
    expect(looks).to.be.below(10);
  });

  it('does not end a watch whose reader is busy, until it has waited itself', async () => {
    const { listener } = listen('busy', { heardMs: 0 }, Number.POSITIVE_INFINITY);
    await clock.advance(2_900);
    listener.waitingSinceMs = clock.nowMs();
    await clock.advance(200);
    expect(told).to.deep.equal([]);
    await clock.advance(1_000);
    expect(told).to.deep.equal(['busy']);
  });
});
