import { expect } from 'chai';
import { loadResultOf } from '../../../benches/systems/raft/go-client.js';
import { KEY_COUNT, keySequence, textOf, VALUE } from '../../../benches/systems/raft/keys.js';
import { share } from '../../../benches/systems/raft/tested-system.js';

describe('the raft suite', () => {
  it('uses 8-byte keys, each once before any repeats, and 256-byte values', () => {
    const key = keySequence(2);
    const seen = new Set(Array.from({ length: KEY_COUNT }, key));
    expect(seen.size).to.equal(KEY_COUNT);
    expect(new Set([...seen].map(textOf)).size).to.equal(KEY_COUNT);
    for (const one of seen) expect(textOf(one)).to.have.length(8);
    expect(VALUE).to.have.length(256);
  });

  it('divides the concurrency among the client processes without losing any', () => {
    expect([0, 1, 2].map((at) => share(512, 3, at))).to.deep.equal([171, 171, 170]);
    expect([0, 1, 2].map((at) => share(64, 3, at))).to.deep.equal([22, 21, 21]);
    expect(share(1, 1, 0)).to.equal(1);
  });

  it('takes the percentiles of a Go client from its latencies', () => {
    const { calls, latency } = loadResultOf({ elapsedMs: 10, cpuUs: 5, latenciesMs: [1, 2, 2, 8] });
    const rounded = new Map(latency.map(({ metric, value }) => [metric, Math.round(value)]));
    expect([calls, rounded.get('p50Ms'), rounded.get('maxMs')]).to.deep.equal([4, 2, 8]);
  });
});
