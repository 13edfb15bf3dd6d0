import { expect } from 'chai';
import { MethodLoad, OpenStreams } from '../../../../src/client/balancing/load.js';

/** A stream of this client that begins (`+a`) or ends (`-a`), or a worker's report of all streams by method. */
type Step = `${'+' | '-'}${'a' | 'b'}` | 'forget' | Record<string, number>;

function streamsAfter(steps: readonly Step[]): OpenStreams {
  const streams = new OpenStreams();
  for (const step of steps) {
    if (step === 'forget') streams.forgetOthers();
    else if (typeof step === 'string') streams.count(step.startsWith('+') ? 1 : -1, step.slice(1));
    else streams.update(new Map(Object.entries(step)));
  }
  return streams;
}

describe('the open streams of a worker', () => {
  const cases: [string, Step[], { own: number; others: number; a: number; b: number }][] = [
    ['include those of this client by method', ['+a', '+a', '+b', '-a'], { own: 2, others: 0, a: 1, b: 1 }],
    ['include those of other clients by method', [{ a: 3, b: 2 }], { own: 0, others: 5, a: 3, b: 2 }],
    ['count a reported stream of this client once', ['+a', '+a', { a: 3 }], { own: 2, others: 1, a: 3, b: 0 }],
    ['do not confuse the methods in a report', ['+b', { a: 3 }], { own: 1, others: 3, a: 3, b: 1 }],
    ['include streams that a report lacks', ['+a', '+a', { a: 1, b: 1 }], { own: 2, others: 1, a: 2, b: 1 }],
    ['follow this client between reports', ['+a', { a: 3 }, '-a', '+b'], { own: 1, others: 2, a: 2, b: 1 }],
    ['follow only the latest report', [{ a: 3, b: 2 }, { b: 1 }], { own: 0, others: 1, a: 0, b: 1 }],
    ['keep those of this client without a report', ['+a', { a: 3 }, 'forget'], { own: 1, others: 0, a: 1, b: 0 }],
  ];
  for (const [name, steps, expected] of cases) {
    it(name, () => {
      const streams = streamsAfter(steps);
      expect({ own: streams.own, others: streams.others, a: streams.of('a'), b: streams.of('b') }).to.eql(expected);
    });
  }

  for (const [name, isStream, othersLoad, expected] of [
    ['are the load for a stream, if they are of its method', true, 20, 4],
    ['are no load for a unary call', false, 20, 8 + 15],
    ["do not hide this client's calls if the reported load is lower", false, 1, 8],
  ] as const) {
    it(name, () => {
      const streams = streamsAfter(['+a', '+b', { a: 4, b: 3 }]);
      const load = Object.assign(new MethodLoad('a'), { isStream });
      expect(load.callsAlike({ outstanding: 10, othersLoad, streams, weight: 1 })).to.equal(expected);
    });
  }
});
