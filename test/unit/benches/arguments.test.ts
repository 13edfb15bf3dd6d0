import { expect } from 'chai';
import { parseBenchArguments, UsageError, usage } from '../../../benches/harness/arguments.js';

const SUITES = { rpc: { cases: ['a', 'b', 'c'], systems: ['x', 'y'] }, codec: { cases: [], systems: ['x'] } };

describe('the benchmark command line', () => {
  it('has defaults for everything but the suite', () => {
    expect(parseBenchArguments(['rpc'], SUITES)).to.deep.equal({
      suite: 'rpc',
      seconds: 2,
      warmupSeconds: 1,
      settleSeconds: 20,
      idleSeconds: 300,
      rounds: 3,
      spreadPercent: undefined,
      starts: 1,
      jsonFile: undefined,
      fromFile: undefined,
      plotFile: undefined,
      profileDir: undefined,
      datagramBytes: undefined,
      longPackets: 'auto',
      socketBufferBytes: undefined,
      collectAfterBytes: 6_291_456,
      cases: [],
      systems: [],
      baselineDir: undefined,
      roundTripMs: undefined,
      liveObjects: 0,
      loads: [],
      ratePerSecond: undefined,
      busyProcesses: 0,
      workers: undefined,
      clients: undefined,
      smoke: false,
      check: false,
    });
  });

  it('accepts cases and systems repeated or separated by commas', () => {
    const options = parseBenchArguments(['rpc', '--case', 'a,c', '--case', 'b', '--system=y'], SUITES);
    expect(options?.cases).to.deep.equal(['a', 'c', 'b']);
    expect(options?.systems).to.deep.equal(['y']);
  });

  it('accepts live objects only for a suite that fills its heaps', () => {
    const argv = ['rpc', '--live-objects', '300000'];
    const suites = { rpc: { ...SUITES.rpc, acceptsLiveObjects: true } };
    expect(parseBenchArguments(argv, suites)?.liveObjects).to.equal(300_000);
    expect(() => parseBenchArguments(argv, SUITES)).to.throw(UsageError, 'has no --live-objects');
  });

  it('accepts a baseline only for a suite that measures one', () => {
    const argv = ['rpc', '--baseline', '../other'];
    const suites = { rpc: { ...SUITES.rpc, acceptsBaseline: true } };
    expect(parseBenchArguments(argv, suites)?.baselineDir).to.equal('../other');
    expect(() => parseBenchArguments(argv, SUITES)).to.throw(UsageError, 'has no --baseline');
  });

  it('accepts a round-trip time only for a suite that emulates one', () => {
    const argv = ['rpc', '--round-trip', '30'];
    const suites = { rpc: { ...SUITES.rpc, acceptsRoundTrip: true } };
    expect(parseBenchArguments(argv, suites)?.roundTripMs).to.equal(30);
    expect(() => parseBenchArguments(argv, SUITES)).to.throw(UsageError, 'has no --round-trip');
  });

  it('takes loads and defaults from a suite that has them', () => {
    const defaults = { seconds: 5, warmupSeconds: 3, rounds: 1 };
    const suites = { rpc: { ...SUITES.rpc, loads: ['3', '10'], defaults } };
    expect(parseBenchArguments(['rpc', '--load', '3'], suites)).to.deep.include({ loads: ['3'], ...defaults });
    expect(() => parseBenchArguments(['rpc', '--load', '4'], suites)).to.throw(UsageError, '3, 10');
    expect(() => parseBenchArguments(['rpc', '--load', '3'], SUITES)).to.throw(UsageError, 'has no --load');
  });

  it('accepts an alias for a system', () => {
    const suites = { rpc: { ...SUITES.rpc, aliases: { z: 'x' } } };
    expect(parseBenchArguments(['rpc', '--system', 'z,y'], suites)?.systems).to.deep.equal(['x', 'y']);
  });

  it('the smoke size is small unless a flag says otherwise', () => {
    expect(parseBenchArguments(['rpc', '--smoke'], SUITES)).to.include({ seconds: 0.2, rounds: 1 });
    expect(parseBenchArguments(['rpc', '--smoke', '--seconds', '1.5'], SUITES)).to.include({ seconds: 1.5, rounds: 1 });
  });

  for (const [argv, text] of [
    [[], 'give the name of a suite: rpc, codec'],
    [['toString'], 'unknown suite "toString"; the suites are: rpc, codec'],
    [['rpc', 'codec'], 'only one suite runs at a time; remove "codec"'],
    [['rpc', '--seconds', 'x'], '--seconds "x" is not a number from 0.05 to 3600'],
    [['rpc', '--seconds', ''], '--seconds "" is not a number from 0.05 to 3600'],
    [['rpc', '--rounds', '1.5'], '--rounds "1.5" is not a whole number'],
    [['rpc', '--rounds', '0'], '--rounds "0" is not a number from 1 to 1000'],
    [['rpc', '--spread', '15%'], '--spread "15%" is not a number from 1 to 100'],
    [['rpc', '--datagram', '900'], '--datagram "900" is not a number from 1200 to 65507'],
    [['rpc', '--case', 'z'], '--case "z" is not one of a, b, c'],
    [['rpc', '--system', 'z'], '--system "z" is not one of x, y'],
    [['rpc', '--fast'], "Unknown option '--fast'"],
  ] as const) {
    it(`answers ${JSON.stringify(argv)} with ${text}`, () => {
      expect(() => parseBenchArguments(argv, SUITES)).to.throw(UsageError, text);
    });
  }

  it('prints the suites with their cases when asked for help', () => {
    expect(parseBenchArguments(['--help'], SUITES)).to.equal(undefined);
    expect(usage(SUITES)).to.contain('cases a, b, c; systems x, y');
  });
});
