import { expect } from 'chai';
import { AccessControl, AccessFollower } from '../../../src/access/index.js';
import { Prng, pause, silentLogger } from '../../../src/base/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('an access follower at a new history', () => {
  it('keeps the former rules, but does not count them as known until the new cluster has sent its own', async () => {
    const clock = new SimulatedClock();
    const control = new AccessControl();
    const sent = Promise.withResolvers<void>();
    let watches = 0;
    async function* serverStream(_method: unknown, _input: unknown, { signal }: { signal: AbortSignal }) {
      if (++watches > 1) await sent.promise;
      yield { rules: [], denied: [], digest: `watch ${watches}` };
      await pause(clock, 1e6, signal);
      signal.throwIfAborted();
    }
    const channel = { serverStream, onState: () => () => undefined, onSilence: () => undefined };
    const follower = new AccessFollower({
      control,
      director: () => ({ host: '10.0.0.1', port: 1 }),
      channels: { acquire: () => ({ channel, release: () => undefined }) } as never,
      reconnect: { baseMs: 60_000, maxMs: 60_000 },
      clock,
      random: new Prng(1),
      logger: silentLogger,
    });
    follower.start();
    await clock.advance(10);
    follower.onNewHistory();
    const seen: unknown[] = [];
    void follower.known(1_000).then(() => seen.push(control.state?.digest));
    await clock.advance(100);
    expect([seen, control.state?.digest]).to.deep.equal([[], 'watch 1']);
    sent.resolve();
    await clock.advance(10);
    expect(seen).to.deep.equal(['watch 2']);
    await follower.close();
  });
});
