import { expect } from 'chai';
import { nodeId, Prng, parseAddress, pause } from '../../../../src/base/index.js';
import { CopyGuard } from '../../../../src/director/members/copy-guard.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const BOUND = parseAddress('127.0.0.1:1');
const STORED = parseAddress('127.0.0.1:2');

/** A director, and a process at its stored address that started `olderByMs` earlier. */
function world({ olderByMs = 100, clusterId = 'cluster', storedAddress = STORED } = {}) {
  const clock = new SimulatedClock();
  const startedAtMs = clock.nowMs();
  const other = { asks: 0, isReachable: true, delaysMs: [] as number[] };
  const ask = async () => {
    other.asks += 1;
    if (!other.isReachable) throw new Error('no answer');
    const status = { clusterId, address: '127.0.0.1:2', uptimeMs: clock.nowMs() - startedAtMs + olderByMs };
    await pause(clock, other.delaysMs.shift() ?? 1);
    return status;
  };
  const failures: string[] = [];
  const ending = new AbortController();
  const guard = new CopyGuard({
    node: nodeId('d1'),
    clusterId: 'cluster',
    boundAddress: BOUND,
    storedAddress,
    startedAtMs,
    channels: { ask },
    reconnect: { baseMs: 100, maxMs: 100 },
    clock,
    random: new Prng('copies'),
    ending: ending.signal,
    onFailed: ({ code }) => failures.push(code),
  });
  const published = Promise.withResolvers<void>();
  const watch = () => void guard.watchUntil(published.promise);
  return { clock, other, failures, ending, guard, published, watch };
}

describe('CopyGuard', () => {
  it('stops the director although the first reply of the older copy is late', async () => {
    const { clock, other, failures, guard } = world();
    other.delaysMs.push(1_000);
    const mayContinue = guard.check(STORED);
    await clock.advance(2_000);
    expect(await mayContinue).to.equal(false);
    expect(failures).to.deep.equal(['DATA_DIR_LOCKED']);
  });

  for (const [what, options] of [
    ['this process', { olderByMs: 0 }],
    ['a younger copy', { olderByMs: -100 }],
    ['a director of another cluster', { clusterId: 'other' }],
  ] as const) {
    it(`lets the director continue if the address leads to ${what}`, async () => {
      const { clock, failures, guard } = world(options);
      const mayContinue = guard.check(STORED);
      await clock.advance(2_000);
      expect(await mayContinue).to.equal(true);
      expect(failures).to.deep.equal([]);
    });
  }

  it('keeps looking at the stored address while the director has not published its own', async () => {
    const { clock, other, failures, watch } = world();
    other.isReachable = false;
    watch();
    await clock.advance(10_000);
    expect(failures).to.deep.equal([]);
    other.isReachable = true;
    await clock.advance(10_000);
    expect(failures).to.deep.equal(['DATA_DIR_LOCKED']);
  });

  it('stops looking when the director has published its address', async () => {
    const { clock, other, published, watch } = world();
    other.isReachable = false;
    watch();
    published.resolve();
    await clock.advance(10_000);
    expect(other.asks).to.equal(1);
  });

  it('does not ask the address that this process has bound', async () => {
    const { clock, other, watch } = world({ storedAddress: BOUND });
    watch();
    await clock.advance(10_000);
    expect(other.asks).to.equal(0);
  });

  it('reports nothing after the director has begun to close', async () => {
    const { clock, failures, ending, watch } = world();
    watch();
    ending.abort();
    await clock.advance(10_000);
    expect(failures).to.deep.equal([]);
  });
});
