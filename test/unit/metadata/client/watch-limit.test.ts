import { expect } from 'chai';
import { Prng, RpcError } from '../../../../src/base/index.js';
import type { MetadataBackend } from '../../../../src/metadata/backend.js';
import { Histories } from '../../../../src/metadata/client/history.js';
import { MetadataWatch, singleKey } from '../../../../src/metadata/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('a watch that is rejected at capacity', () => {
  const full = RpcError.of('OVERLOADED', 'full');

  /** Reads a watch for a minute. `answerAt` gives the error of each attempt, or nothing for one that begins and then breaks. */
  async function outcome(answerAt: (nowMs: number) => RpcError | undefined) {
    const clock = new SimulatedClock({ startMs: 0 });
    const watch: MetadataBackend['watch'] = async function* () {
      const error = answerAt(clock.nowMs());
      if (error !== undefined) throw error;
      yield { type: 'started', revision: 1, heartbeatMs: 1_000 };
    };
    const host = { backend: { watch } as MetadataBackend, clock, random: new Prng('room'), histories: new Histories() };
    let failure: { readonly error: RpcError; readonly atMs: number } | undefined;
    const reading = new MetadataWatch(host, singleKey('k'), {}).batches().next();
    reading.catch((error: RpcError) => {
      failure = { error, atMs: clock.nowMs() };
    });
    await clock.advance(60_000);
    return failure;
  }

  for (const [reason, option] of [
    ['OVERLOADED', 'rpc.callsPerPeerMax'],
    ['STREAM_LIMIT', 'transport.streamsMax'],
  ] as const) {
    it(`with ${reason} fails after five seconds, and names ${option}`, async () => {
      const failure = await outcome(() => RpcError.of(reason, 'full'));
      expect(failure?.error.reason).to.equal('KV_WATCH_LIMIT');
      expect(failure?.error.message).to.contain(option);
      expect(failure?.atMs).to.be.within(5_000, 7_000);
    });
  }

  it('restarts the five seconds when it got a slot but could not start', async () => {
    const leaderless = RpcError.of('NO_LEADER', 'no leader');
    const failure = await outcome((nowMs) => (nowMs >= 2_000 && nowMs < 10_000 ? leaderless : full));
    expect(failure?.error.reason).to.equal('KV_WATCH_LIMIT');
    expect(failure?.atMs).to.be.within(15_000, 19_000);
  });

  it('waits indefinitely once it has started', async () => {
    expect(await outcome((nowMs) => (nowMs >= 2_000 && nowMs < 4_500 ? undefined : full))).to.equal(undefined);
  });
});
