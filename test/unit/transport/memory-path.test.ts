import { expect } from 'chai';
import { SimulatedClock } from '../../../src/testing/index.js';
import { MemoryPath } from '../../../src/transport/memory/path.js';

/** A packet's delay and stream. */
type Packet = readonly [delayMs: number, streamId: number | undefined];

const CASES: readonly (readonly [name: string, packets: readonly Packet[], arrivalsMs: readonly number[]])[] = [
  [
    'lets a packet overtake one of another stream',
    [
      [50, 0],
      [10, 4],
    ],
    [50, 10],
  ],
  [
    'keeps the order within a stream',
    [
      [50, 0],
      [90, 4],
      [10, 0],
    ],
    [50, 90, 50],
  ],
  [
    'lets no packet overtake one without a stream',
    [
      [50, undefined],
      [10, 4],
    ],
    [50, 50],
  ],
  [
    'lets a packet without a stream overtake none',
    [
      [50, 0],
      [10, undefined],
    ],
    [50, 50],
  ],
];

describe('MemoryPath', () => {
  for (const [name, packets, expected] of CASES) {
    it(name, async () => {
      const clock = new SimulatedClock();
      const startMs = clock.nowMs();
      const path = new MemoryPath({
        clock,
        defer: (run) => run(),
        delayMs: (bytes = 0) => bytes,
        resendDelayMs: () => 0,
      });
      const arrivalsMs: number[] = [];
      for (const [at, [delayMs, streamId]] of packets.entries()) {
        const arrive = (): void => {
          arrivalsMs[at] = clock.nowMs() - startMs;
        };
        path.send(arrive, delayMs, streamId);
      }
      await clock.advance(100);
      expect(arrivalsMs).to.deep.equal(expected);
    });
  }
});
