import { expect } from 'chai';
import {
  channelSettings,
  endpointSettings,
  gossipNodeOptions,
  OPTION_DOCS,
  parseOptions,
  schedulerSettings,
  serverLimits,
} from '../../../src/config/index.js';
import { ROLE_OPTIONS } from '../../../src/config/role-options.js';
import { groupOptions, peerNetworkOptions } from '../../../src/director/groups/options.js';
import { readProjectFile } from '../project/project-root.js';

describe('the documented default of an option reaches the component that uses it', () => {
  // FLOTILLA_ENGINE and FLOTILLA_PROTOCOL replace defaults.
  const { env } = process;
  before(() => {
    process.env = {};
  });
  after(() => {
    process.env = env;
  });

  it('transport', () => {
    const { main, bulk } = endpointSettings(parseOptions());
    expectDefaults('transport', main);
    expect(bulk.longPackets).to.equal('auto');
    expectDefaults('transport', { ...bulk, longPackets: main.longPackets });
  });

  it('network', () => {
    const { controlReserveBytes, streamQuantumBytes, bulkQuantumBytes } = schedulerSettings(parseOptions());
    const control = { reserveBytes: controlReserveBytes };
    const reached = { control, data: { quantumBytes: streamQuantumBytes }, bulk: { quantumBytes: bulkQuantumBytes } };
    // The others follow `transport` and `rpc`; a node reads `isolation` and `bufferMemoryShare`.
    const followers = ['windowBytes', 'streamsMax', 'timeoutMs', 'concurrentCallsMax', 'keepAliveMs'];
    const classes = ['control', 'data', 'bulk'];
    const elsewhere = classes.flatMap((trafficClass) => followers.map((name) => `${trafficClass}.${name}`));
    expectDefaults('network', reached, ['isolation', 'bufferMemoryShare', ...elsewhere]);
  });

  it('rpc, retry, reconnect and outlier', () => {
    const settings = parseOptions();
    const { classTimeoutsMs, reconnect, ...channel } = channelSettings(settings);
    expect(serverLimits(settings).messageBytesMax).to.equal(channel.messageBytesMax);
    const { queuedCallsMax } = settings.rpc;
    const rpc = { ...serverLimits(settings), ...channel, queuedCallsMax, timeoutMs: classTimeoutsMs.data };
    expectDefaults('reconnect', reconnect);
    // The client applies the default of the exception itself.
    expectDefaults('rpc', rpc, ['propagateHeaders']);
    expectDefaults('retry', settings.retry);
    expectDefaults('outlier', settings.outlier);
  });

  it('raft', () => {
    const { raft, compression } = parseOptions();
    const { raft: protocol, ...group } = groupOptions(raft);
    const { snapshot, heartbeatWindowMs } = peerNetworkOptions(raft, compression);
    expect(snapshot.bytesPerSecond, 'no limit').to.equal(Number.POSITIVE_INFINITY);
    const transfer = { ...snapshot, bytesPerSecond: 0 };
    const reached = { ...group, ...protocol, heartbeatWindowMs, snapshot: { ...transfer, ...group.snapshot } };
    expectDefaults('raft', reached, [
      // They reach the group under other names; see below.
      ...['persistence.strategy', 'persistence.flushPolicy', 'persistence.flushThreshold'],
      'persistence.flushIntervalMs',
      // Read by the director, its disk and the metadata.
      ...['foundingTimeoutMs', 'persistence.segmentBytes', 'read.defaultConsistency', 'read.allowClientOverride'],
      ...['history.autoCompact', 'history.ageMs', 'history.revisionsMax', 'history.bytesMax'],
      ...['members.voters', 'members.replaceAfterMs'],
    ]);
    expect(group).to.deep.include({
      persistence: 'diskFirst',
      flush: { type: 'batch', threshold: 1_000, intervalMs: 100 },
    });
  });

  it('gossip, with every profile', () => {
    for (const profile of ['local', 'lan', 'wan'] as const) {
      const { options, clockToleranceMs } = gossipNodeOptions(parseOptions({ gossip: { profile } }).gossip);
      for (const { key, default: documented } of OPTION_DOCS) {
        const value = valueAt({ ...options, clockToleranceMs }, key.replace('gossip.', ''));
        if (!key.startsWith('gossip.') || value === undefined || typeof value === 'function') continue;
        // `1 (local), 3 (lan, wan)`, or one value for all.
        const ofProfile = documented.split(/, (?=\d)/).find((part) => !part.includes('(') || part.includes(profile));
        expect(ofProfile?.replace(/ \(.*/, ''), `${key} of ${profile}`).to.equal(String(value));
      }
    }
  });
});

describe('the default of a role’s own option', () => {
  it('is the one that its comment names', () => {
    const sources = ['director', 'worker', 'client'].map((role) => `src/${role}/options.ts`);
    const text = sources.map(readProjectFile).join('\n');
    for (const [name, rule] of Object.entries(ROLE_OPTIONS)) {
      if (name === 'bulkPort') continue; // 0, which stands for any free port
      const [comment = ''] = new RegExp(`/\\*\\*((?!\\*/)[^])*\\*/\\s*readonly ${name}\\?:`).exec(text) ?? [];
      expect(comment, name).to.include(rule.default.toLocaleString('en-US'));
    }
  });
});

/** @param elsewhere options of the group that do not reach `part`, or reach it under another name */
function expectDefaults(group: string, part: object, elsewhere: readonly string[] = []): void {
  const missing: string[] = [];
  for (const { key, default: documented } of OPTION_DOCS) {
    if (!key.startsWith(`${group}.`)) continue;
    const path = key.slice(group.length + 1);
    const value = valueAt(part, path);
    if (value === undefined) missing.push(path);
    else expect(documented.split(',')[0], key).to.equal(String(value));
  }
  expect(missing).to.have.members(elsewhere);
}

function valueAt(part: object, path: string): unknown {
  let value: unknown = part;
  for (const key of path.split('.')) value = (value as Readonly<Record<string, unknown>> | undefined)?.[key];
  return value;
}
