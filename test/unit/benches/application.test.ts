import { expect } from 'chai';
import { openBurst } from '../../../benches/harness/burst.js';
import { findValue } from '../../../benches/harness/row.js';
import { compareSystems } from '../../../benches/systems/application/comparison.js';
import { callWithImage, getImage, type ImageCalls, putImage } from '../../../benches/systems/application/images.js';
import { makeNested, makeOrder, ORDER_ITEMS } from '../../../benches/systems/application/order.js';
import { Rounds } from '../../../benches/systems/application/rounds.js';

describe('the application benchmark', () => {
  const BURST = {
    calls: 1,
    elapsedMs: 1,
    cpuUs: 1,
    clientCpuUs: 1,
    fullCollections: 0,
    answeredPercent: 100,
    latenciesMs: [1],
  };
  const roundsOf = (...bursts: Partial<typeof BURST>[]) => {
    const rounds = new Rounds('case', 'system');
    for (const burst of bursts) rounds.addBurst({ ...BURST, ...burst });
    return rounds;
  };
  const valuesOf = (rounds: Rounds) => Object.fromEntries(rounds.rows().map(({ metric, value }) => [metric, value]));

  it('sends orders of the sizes that it names', () => {
    for (const [size, items] of Object.entries(ORDER_ITEMS)) {
      expect(JSON.stringify(makeOrder(items)).length / Number.parseInt(size, 10)).to.be.within(1_000, 1_100);
    }
  });

  it('sends nested messages of about the size of the orders', () => {
    for (const size of ['1KB', '100KB'] as const) {
      const sizeBytes = Buffer.byteLength(JSON.stringify(makeNested(ORDER_ITEMS[size])));
      expect(sizeBytes / Number.parseInt(size, 10)).to.be.within(900, 1_100);
    }
  });

  it('rejects a call whose image arrives incomplete', async () => {
    const outcomeOf = (calls: ImageCalls) =>
      Promise.all((['request', 'reply'] as const).map((side) => callWithImage(calls, side).then(() => 'ok', String)));
    expect(await outcomeOf({ put: putImage, get: getImage })).to.deep.equal(['ok', 'ok']);
    const truncating: ImageCalls = {
      put: ({ name, data }) => putImage({ name, data: data.subarray(1) }),
      get: async (name) => ({ name, data: new Uint8Array(999_999) }),
    };
    for (const outcome of await outcomeOf(truncating)) expect(outcome).to.contain('with 999999 bytes');
  });

  it('reports the full garbage collections of a closed loop per 100 calls', () => {
    const rounds = new Rounds('case', 'system');
    rounds.addBurst({ calls: 200, elapsedMs: 500, cpuUs: 1_000, clientCpuUs: 400, fullCollections: 18 });
    expect(valuesOf(rounds)).to.include({ rps: 400, cpuUsPerCall: 5, fullGcsPer100Calls: 9 });
  });

  it('reports the CPU time of token streams per message', () => {
    const rounds = new Rounds('case', 'system');
    rounds.addBurst({ ...BURST, calls: 10, cpuUs: 500, clientCpuUs: 200 }, 'Message');
    expect(valuesOf(rounds)).to.include({ cpuUsPerMessage: 50, clientCpuUsPerMessage: 20, p50Ms: 1, p99Ms: 1 });
  });

  it('reports no latency, CPU time or ratio for an overloaded system', () => {
    const overloaded = roundsOf({ answeredPercent: 80 }, { answeredPercent: 90 }, {});
    expect(valuesOf(overloaded)).to.deep.equal({ answered: 90 });
    expect(roundsOf({}, {}, {}).ratioRows('p99Ms', overloaded, 'peer')).to.deep.equal([]);
  });

  it('shows a single stall in the p99 of all rounds, and not as overload', () => {
    const stalled = roundsOf({ answeredPercent: 50, latenciesMs: [200] }, {}, {});
    expect(valuesOf(stalled)).to.include({ p99Ms: 1, allRoundsP99Ms: 200 });
    expect(stalled.isFarBehind).to.equal(false);
  });

  it('compares two systems round by round', () => {
    const ours = roundsOf({ cpuUs: 10 }, { cpuUs: 30 }, { cpuUs: 40 });
    const theirs = roundsOf({ cpuUs: 20 }, { cpuUs: 60 }, { cpuUs: 10 });
    expect(ours.ratioRows('cpuUsPerCall', theirs, 'peer')[0]).to.include({ metric: 'cpuUsPerCall/peer', value: 0.5 });
  });

  it('takes the peer with the best median as the best peer, and never a build of Flotilla', () => {
    const values = { matrixai: [8, 8, 8], 'matrixai-baseline': [9, 9, 9], nats: [4, 1, 4], fastify: [2, 16, 2] };
    const bySystem = new Map<string, Rounds>();
    for (const [system, samples] of Object.entries(values)) {
      const rounds = new Rounds('case', system);
      for (const value of samples) rounds.add([{ metric: 'score', value, unit: '' }]);
      bySystem.set(system, rounds);
    }
    const ratioIf = (better: 'higher' | 'lower') =>
      findValue(compareSystems(bySystem, { metric: 'score', better }), 'case', 'matrixai', 'score/bestPeer');
    expect(ratioIf('higher')).to.equal(2);
    expect(ratioIf('lower')).to.equal(4);
  });

  it('counts the calls that an open loop could not start as unanswered', async () => {
    const burst = await openBurst(async () => {}, 5_000_000, 1);
    expect(burst.latenciesMs?.length).to.be.within(5_000, 5_001);
    expect(burst.answeredPercent).to.be.below(50);
  });

  it('ends an open loop with the error of a failed call', async () => {
    const outcome = await openBurst(() => Promise.reject(new Error('refused')), 1_000, 1).catch((error) => error);
    expect(outcome).to.have.property('message', 'refused');
  });
});
