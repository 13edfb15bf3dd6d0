import { expect } from 'chai';
import {
  classTimeoutsMs,
  endpointSettings,
  mergeOptions,
  type Options,
  PRESET_NAMES,
  PRESET_TEXTS,
  schedulerSettings,
  serverLimits,
} from '../../../src/config/index.js';
import { parseOptions, parseWorkerOptions } from '../../../src/config/parse-options.js';

const MiB = 2 ** 20;
/** Those for lanes and for calls of the cluster. */
const OWN_STREAMS = 32;

describe('presets', () => {
  for (const name of PRESET_NAMES) {
    it(`${name} is valid, documented and changes something`, () => {
      const settings = parseOptions(mergeOptions(name, undefined));
      expect(settings).to.not.deep.equal(parseOptions());
      expect(PRESET_TEXTS[name]).to.not.equal('');
      const { main, bulk } = endpointSettings(settings);
      for (const endpoint of [main, bulk]) {
        expect(endpoint.streamWindowBytes).to.be.at.most(endpoint.connectionWindowBytes);
        expect(endpoint.keepAliveMs).to.be.below(endpoint.idleTimeoutMs);
      }
      expect(settings.lease.ttlMs * settings.lease.renewRatio).to.be.at.least(2 * 20);
    });
  }

  it('merges flags over file over preset, key by key', () => {
    const file: Options = { transport: { idleTimeoutMs: '90s' }, rpc: { lanes: 8 } };
    const flags: Options = { rpc: { timeoutMs: '3s', lanes: undefined } };
    const settings = parseOptions(mergeOptions('wan', file, flags));
    expect(settings.transport).to.include({ congestionControl: 'bbr', idleTimeoutMs: 90_000, keepAliveMs: 20_000 });
    expect(settings.rpc).to.include({ lanes: 8, timeoutMs: 3_000 });
  });

  it('does not modify its arguments', () => {
    const file: Options = { transport: { idleTimeoutMs: '90s' } };
    mergeOptions('wan', file, { transport: { keepAliveMs: 0 } });
    expect(file).to.deep.equal({ transport: { idleTimeoutMs: '90s' } });
    expect(parseOptions(mergeOptions('wan', undefined)).transport.keepAliveMs).to.equal(20_000);
  });

  it('rejects an unknown preset', () => {
    expect(() => mergeOptions('moon', undefined))
      .to.throw('option preset is "moon"; allowed: local, lan, cloud, wan, development')
      .with.property('code', 'OPTION_INVALID');
    expect(() => mergeOptions('toString', undefined)).to.throw(/preset is "toString"/);
  });
});

describe('settings derived for the components of a node', () => {
  it('give both sockets the transport’s settings unless a class overrides them', () => {
    const settings = parseOptions({ transport: { idleTimeoutMs: '20s' } });
    expect(endpointSettings(settings)).to.deep.equal({ main: settings.transport, bulk: settings.transport });
  });

  it('give long packets to the sockets that the option names', () => {
    const sockets = (['off', 'bulk', 'all'] as const).map((longPackets) => {
      const { main, bulk } = endpointSettings(parseOptions({ transport: { longPackets } }));
      return [main.longPackets === 'all', bulk.longPackets === 'all'];
    });
    expect(sockets).to.deep.equal([
      [false, false],
      [false, true],
      [true, true],
    ]);
  });

  it('add up what control and data need on their shared connection', () => {
    const { main, bulk } = endpointSettings(
      parseOptions({
        network: {
          control: { windowBytes: '1MiB', streamsMax: 10, keepAliveMs: '5s' },
          data: { windowBytes: '8MiB', streamsMax: 20, keepAliveMs: 0 },
          bulk: { windowBytes: '32MiB', streamsMax: 9, keepAliveMs: 0 },
        },
      }),
    );
    expect(main).to.include({ connectionWindowBytes: 9 * MiB, streamsMax: 30 + OWN_STREAMS, keepAliveMs: 5_000 });
    expect(bulk).to.include({
      connectionWindowBytes: 4 * 32 * MiB,
      streamWindowBytes: 32 * MiB,
      streamsMax: 9 + OWN_STREAMS,
      keepAliveMs: 0,
    });
  });

  it('are those of all classes for one connection when bulk has none of its own', () => {
    const bulk = { windowBytes: '32MiB', streamsMax: 9, keepAliveMs: '3s' } as const;
    const { main } = endpointSettings(parseOptions({ network: { isolation: 'streams', bulk } }));
    expect(main).to.include({ connectionWindowBytes: 50 * MiB, streamWindowBytes: 32 * MiB, keepAliveMs: 3_000 });
    expect(main.streamsMax).to.equal(100 + 1_024 + 9 + OWN_STREAMS);
  });

  it('count an unconfigured class with its default share, within the transport’s limits', () => {
    const dataOnly = endpointSettings(parseOptions({ network: { data: { windowBytes: '1MiB' } } })).main;
    expect(dataOnly).to.include({
      connectionWindowBytes: 3 * MiB,
      streamWindowBytes: (3 * MiB) / 4,
      streamsMax: 1_024,
    });
    const large = endpointSettings(parseOptions({ network: { data: { windowBytes: '256MiB' } } })).main;
    expect(large.connectionWindowBytes).to.equal(256 * MiB);
  });

  it('turn off the shared keep-alive only when both classes do, or the only one that sets it does', () => {
    const keepAlive = (network: Options['network']): number =>
      endpointSettings(parseOptions({ network })).main.keepAliveMs;
    expect(keepAlive({ control: { keepAliveMs: 0 }, data: { keepAliveMs: 0 } })).to.equal(0);
    expect(keepAlive({ control: { keepAliveMs: 0 }, data: { keepAliveMs: 700 } })).to.equal(700);
    expect(keepAlive({ data: { keepAliveMs: 0 } })).to.equal(0);
  });

  it('give each class its own call limits, else those of rpc', () => {
    const settings = parseOptions({
      rpc: { timeoutMs: 500 },
      network: { control: { timeoutMs: 70 }, bulk: { concurrentCallsMax: 4 } },
    });
    expect(classTimeoutsMs(settings)).to.deep.equal({ control: 70, data: 500, bulk: 500 });
    expect(serverLimits(settings).classCallsMax).to.deep.equal({ bulk: 4 });
  });

  it("leave room for a gateway's subscribers in every preset, unless a limit is lowered", () => {
    for (const name of [undefined, ...PRESET_NAMES]) {
      const settings = parseWorkerOptions(mergeOptions(name, undefined));
      expect(serverLimits(settings)).to.include({ serverStreamsMax: 24_000 });
      expect(serverLimits(settings).classStreamsMax.data).to.equal(undefined);
      for (const { streamsMax } of Object.values(endpointSettings(settings))) expect(streamsMax).to.be.above(13_000);
    }
    expect(serverLimits(parseOptions({ rpc: { concurrentCallsMax: 4 } })).serverStreamsMax).to.equal(undefined);
    expect(parseWorkerOptions({ transport: { streamsMax: 8 } }).transport.streamsMax).to.equal(8);
  });

  it('give a server its limits', () => {
    const rpc = { concurrentCallsMax: 5, connectionsPerPeerMax: 7, messageBytesMax: 2_048 };
    const settings = parseOptions({ rpc, network: { data: { concurrentCallsMax: 3 } } });
    expect(serverLimits(settings)).to.deep.include({ ...rpc, classCallsMax: { data: 3 } });
  });

  it('use the scheduler’s names for its shares', () => {
    const network: Options['network'] = { control: { reserveBytes: 1 }, data: { quantumBytes: 2_048 } };
    expect(schedulerSettings(parseOptions({ network }))).to.deep.equal({
      controlReserveBytes: 1,
      streamQuantumBytes: 2_048,
      bulkQuantumBytes: 262_144,
    });
  });
});
