import { expect } from 'chai';
import { OverloadWitness } from '../../support/overload-witness.js';

/** The verdict on a call with a timeout of 2 s that is shed after 1.9 s. It begins `agoMs` after another call has ended. */
function seesOverloadAfter({ timeoutMs = 2_000, workMs = 100, tookMs = 100, agoMs = 0 }): boolean {
  let nowMs = 0;
  const witness = new OverloadWitness(() => nowMs);
  const other = witness.begin(timeoutMs, workMs);
  nowMs += tookMs;
  witness.end(other);
  nowMs += agoMs;
  const shed = witness.begin(2_000, 0);
  nowMs += 1_900;
  // A new call makes the witness discard old ones.
  witness.begin(2_000, 0);
  return witness.sawOverload(shed);
}

describe('the evidence of an overload', () => {
  it('is neither the shed call itself nor a call that was on time', () => {
    expect(seesOverloadAfter({ tookMs: 150 })).to.equal(false);
  });

  it('is a missed deadline, unless its timeout was much shorter', () => {
    expect(seesOverloadAfter({ workMs: 1_700, tookMs: 2_000 })).to.equal(true);
    expect(seesOverloadAfter({ timeoutMs: 200, workMs: 300, tookMs: 200 })).to.equal(false);
  });

  it('is a call that has stalled, unless that was long ago', () => {
    expect(seesOverloadAfter({ tookMs: 900, agoMs: 9_000 })).to.equal(true);
    expect(seesOverloadAfter({ tookMs: 900, agoMs: 11_000 })).to.equal(false);
  });

  it('is an in-flight call whose timer a CPU-starved client has not run yet', () => {
    let nowMs = 0;
    const witness = new OverloadWitness(() => nowMs);
    witness.begin(200);
    const shed = witness.begin(210);
    nowMs = 205;
    expect(witness.sawOverload(shed)).to.equal(true);
  });
});
