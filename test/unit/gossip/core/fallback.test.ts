import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import type { FallbackProbe } from '../../../../src/gossip/core/effects.js';
import { GossipCore } from '../../../../src/gossip/core/gossip-core.js';
import type { Alive } from '../../../../src/gossip/core/messages.js';
import type { GossipOptions } from '../../../../src/gossip/core/options.js';
import { testGossipOptions } from '../../../support/options.js';

const w = (index: number) => nodeId(`w${index}`);
const at = (index: number) => ({ host: '10.0.0.1', port: 1_000 + index });

function coreOf(self: number, others: readonly number[], options: Partial<GossipOptions> = {}): GossipCore {
  const known = others.map((i): Alive => ({ type: 'alive', id: w(i), incarnation: 1, address: at(i), tags: {} }));
  return new GossipCore({
    id: w(self),
    address: at(self),
    options: testGossipOptions(options),
    seed: 1,
    nowMs: 0,
    wallMs: Date.UTC(2026, 0, 1),
    known,
  });
}

/** Drops all datagrams until a probe over a lane is requested. */
function firstFallback(core: GossipCore): {
  readonly fallback: FallbackProbe;
  readonly pingMs: number;
  readonly atMs: number;
} {
  let pingMs = Number.NaN;
  for (let step = 0; step < 1_000; step += 1) {
    const atMs = core.nextDeadlineMs();
    core.tick(atMs);
    const { fallbacks, datagrams } = core.drain();
    if (datagrams.some((out) => out.messages.some((each) => each.type === 'ping'))) pingMs = atMs;
    const fallback = fallbacks[0];
    if (fallback !== undefined) return { fallback, pingMs, atMs };
  }
  throw new Error('no probe over a lane');
}

describe('a probe over a lane', () => {
  it('is requested when the indirect probes bring no ack within 25 % of the probe timeout', () => {
    const { fallback, pingMs, atMs } = firstFallback(coreOf(0, [1, 2, 3, 4, 5]));
    expect(atMs - pingMs).to.equal(625);
    expect(fallback.messages.map((each) => each.type)).to.deep.equal(['ping']);
    expect(fallback.accusedIncarnation).to.equal(0);
  });

  it('is requested immediately when no member can probe indirectly, and never when it is disabled', () => {
    const { pingMs, atMs } = firstFallback(coreOf(0, [1]));
    expect(atMs - pingMs).to.equal(500);
    expect(() => firstFallback(coreOf(0, [1], { fallbackProbes: false }))).to.throw('no probe over a lane');
  });

  it('saves the member from suspicion when it answers in time', () => {
    const core = coreOf(0, [1]);
    const { fallback, pingMs, atMs } = firstFallback(core);
    const messages = coreOf(1, [0]).answerFallback({ sender: w(0), messages: fallback.messages }, at(0), 0);
    expect(messages.map((each) => each.type)).to.deep.equal(['ack', 'alive']);
    core.finishFallback(fallback, { sender: w(1), messages }, atMs + 400);
    core.tick(pingMs + 1_001);
    expect(core.member(w(1))?.state).to.equal('alive');
    expect(core.counters.probesFailed).to.equal(0);
  });

  it('sends the member the accusation against it when its reply is late, so that it can refute it', () => {
    const core = coreOf(0, [1]);
    const { fallback, pingMs } = firstFallback(core);
    core.tick(pingMs + 1_001);
    expect(core.member(w(1))?.state).to.equal('suspect');
    core.drain();
    const other = coreOf(1, [0]);
    const ask = (asked: FallbackProbe) => ({
      sender: w(1),
      messages: other.answerFallback({ sender: w(0), messages: asked.messages }, at(0), 0),
    });
    core.finishFallback(fallback, ask(fallback), pingMs + 1_200);
    const [second] = core.drain().fallbacks as [FallbackProbe];
    expect(second.messages[0]).to.deep.include({ type: 'suspect', id: w(1), incarnation: 1 });
    core.finishFallback(second, ask(second), pingMs + 1_210);
    expect(core.member(w(1))).to.include({ state: 'alive', incarnation: 2 });
    expect(core.drain().fallbacks).to.deep.equal([]);
  });

  it('is not repeated for a member that does not refute, and its answer counts only from that member', () => {
    const core = coreOf(0, [1, 2]);
    const { fallback, pingMs } = firstFallback(core);
    core.tick(pingMs + 1_001);
    core.drain();
    const accused = { ...fallback, accusedIncarnation: 1 };
    core.finishFallback(accused, { sender: fallback.peer, messages: [] }, pingMs + 1_100);
    core.finishFallback(fallback, { sender: nodeId('other'), messages: [] }, pingMs + 1_100);
    expect(core.drain().fallbacks).to.deep.equal([]);
  });

  it('introduces the member to a node that does not know it, which requests an exchange', () => {
    const core = coreOf(1, []);
    core.answerFallback({ sender: w(0), messages: [{ type: 'ping', seq: 1, target: w(1) }] }, at(0), 2_000);
    expect(core.drain().exchanges).to.deep.equal([{ to: at(0), peer: w(0), cause: 'unknownNode' }]);
  });
});
