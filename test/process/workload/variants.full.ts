import type { Options } from '../../../src/index.js';
import { sample } from '../../support/sample.js';
import { runWithShortLifetimes } from './lifetimes/run-with-short-lifetimes.js';
import { DIRECTIONS } from './plan.js';
import { drainRound, fastStreamsRound, largeUnaryRound, mixedRound, pausedRound, sourceRounds } from './rounds.js';
import { runWorkload, SEED } from './run-workload.js';

/** QUIC is the default, with the engine of the test runner's `--engine`. */
const TRANSPORTS: Readonly<Record<string, Options>> = { QUIC: {}, TCP: { transport: { protocol: 'tcp' } } };

/** The lowest share selects the minimum budget, which a machine with 1 GiB has by default. That holds up to 187 GiB. */
const SMALL_NODES = { bufferMemoryShare: 0.001 };

/** `sockets` is the default isolation. */
const NETWORKS: Readonly<Record<string, NonNullable<Options['network']>>> = {
  'default options': {},
  'isolation by streams': { isolation: 'streams' },
  'the buffers of 1 GiB nodes': SMALL_NODES,
};

for (const [transport, transportOptions] of Object.entries(TRANSPORTS)) {
  describe(`a workload over ${transport} with lifetimes of seconds (SEED=${SEED})`, () => {
    it('loses no call while connections age, keys rotate and renewed certificates expire', async () => {
      await runWithShortLifetimes({ options: transportOptions });
    });

    // A maximum age, or a renewal at the other end, would replace the connections even if this renewal did not.
    for (const renews of sample([['client'], ['director', 'worker']] as const)) {
      it(`loses no call if only renewed ${renews.join(' and ')} certificates replace connections`, async () => {
        const options = { transport: { ...transportOptions.transport, connectionAgeMsMax: 0 } };
        await runWithShortLifetimes({ options, renews });
      });
    }
  });

  describe(`a workload over ${transport} with common sources (SEED=${SEED})`, () => {
    it('delivers every kind of source completely on cold, idle, queued and intercepted calls', async () => {
      await runWorkload({ options: transportOptions, rounds: sourceRounds });
    });
  });

  const stressed = sample(Object.keys(NETWORKS));

  for (const [variant, network] of Object.entries(NETWORKS)) {
    describe(`a workload over ${transport} with ${variant} (SEED=${SEED})`, () => {
      const options = { ...transportOptions, network };

      it('completes mixed calls alongside paused readers, and through a drain', async () => {
        await runWorkload({ options, rounds: (random) => [mixedRound(random), drainRound(random)] });
      });

      for (const direction of stressed.includes(variant) ? sample(DIRECTIONS) : []) {
        // A small worker would reject some of 1,000 paused uploads, and the workload expects every call to finish.
        const paused = network === SMALL_NODES && direction === 'request' ? 400 : 1_000;

        it(`completes other calls alongside ${paused} paused ${direction} streams`, async () => {
          await runWorkload({ options, rounds: (random) => [pausedRound(random, direction, paused)] });
        });

        it(`completes 200 concurrent unary calls with a large ${direction}`, async () => {
          await runWorkload({ options, rounds: (random) => [largeUnaryRound(random, direction, 200)] });
        });

        it(`completes 200 concurrent ${direction} streams with fast readers`, async () => {
          await runWorkload({ options, rounds: (random) => [fastStreamsRound(random, direction, 200)] });
        });
      }
    });
  }
}
