import { expect } from 'chai';
import { Prng, parseAddress, RpcError, silentLogger } from '../../../src/base/index.js';
import { Directors } from '../../../src/discovery/index.js';
import type { ChannelTarget, OpenChannel } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

/** Directors that answer no call. Their packets arrive at the given times. */
function unresponsive(packetsMs: readonly number[]) {
  const clock = new SimulatedClock();
  const drained: string[] = [];
  const open = ({ address }: ChannelTarget) => ({
    state: 'ready',
    get heardMs() {
      return packetsMs.findLast((ms) => ms <= clock.nowMs()) ?? 0;
    },
    connect() {},
    onSilence() {},
    begin(
      _method: unknown,
      _input: unknown,
      { timeoutMs }: { timeoutMs: number },
      { reject }: PromiseWithResolvers<0>,
    ) {
      clock.setTimer(timeoutMs, () => reject(RpcError.of('DEADLINE', 'no answer')));
    },
    unary: () => new Promise(() => {}),
    rttMs: () => 0,
    drain: async () => drained.push(address.host),
  });
  const directors = new Directors({
    clock,
    random: new Prng('route'),
    logger: silentLogger,
    seeds: [parseAddress('a:1')],
    open: open as unknown as OpenChannel,
  });
  return { clock, directors, drained };
}

/** Whether a director counts as lost after its probe, from 300 to 1,300 ms, has timed out. */
async function isLostWith(packetsMs: readonly number[]) {
  const { clock, directors } = unresponsive(packetsMs);
  const { route, near } = directors;
  await clock.advance(300);
  route.refresh(near);
  await clock.advance(1_050);
  return near.isLost;
}

describe('a director that does not answer a probe', () => {
  const transfer = Array.from({ length: 14 }, (_, at) => at * 100);

  it('is kept while its packets keep arriving, as they do on a slow link', async () => {
    expect(await isLostWith(transfer)).to.equal(false);
  });

  it('is kept if the transfer has a gap just when the probe ends', async () => {
    expect(await isLostWith(transfer.filter((ms) => ms <= 1_000))).to.equal(false);
  });

  it('is lost if only its heartbeats arrive, even just before the probe ends', async () => {
    expect(await isLostWith([250, 1_250])).to.equal(true);
  });

  it('keeps no channel if it has left the cluster during the probe', async () => {
    const { clock, directors, drained } = unresponsive([]);
    directors.learn(['b:1']);
    directors.route.refresh(directors.named('b:1')!);
    directors.learn([]);
    await clock.advance(600_000);
    expect(drained).to.deep.equal(['b']);
  });
});
