import { expect } from 'chai';
import { timeByFunction } from '../../../benches/harness/profile.js';

describe('benchmarks: CPU profiles', () => {
  it('are summed by function without idle time, longest first, with repository-relative paths', () => {
    const url = 'file:///somewhere/dist/src/transport/quic/endpoint.js';
    const profile = {
      nodes: [
        { id: 1, callFrame: { functionName: '(idle)', url: '' } },
        { id: 4, callFrame: { functionName: '(garbage collector)', url: '' } },
        { id: 2, callFrame: { functionName: 'find', url } },
        { id: 3, callFrame: { functionName: 'find', url } },
      ],
      samples: [1, 2, 4, 3],
      timeDeltas: [900, 500, 250, 250],
    };
    expect(timeByFunction(profile)).to.deep.equal([
      { place: 'find src/transport/quic/endpoint.ts', percent: 75 },
      { place: '(garbage collector)', percent: 25 },
    ]);
  });
});
