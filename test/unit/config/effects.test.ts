import { expect } from 'chai';
import {
  bufferBytesMax,
  channelSettings,
  classTimeoutsMs,
  directorCompression,
  endpointSettings,
  gossipNodeOptions,
  mergeOptions,
  OPTION_DOCS,
  type OptionDoc,
  type Options,
  PRESET_NAMES,
  parseOptions,
  replyCompression,
  type Settings,
  schedulerSettings,
  serverLimits,
} from '../../../src/config/index.js';
import { groupOptions, peerNetworkOptions } from '../../../src/director/groups/options.js';

/** The settings that a node's components derive from a combination of options. */
function partsOf(settings: Settings): unknown {
  const { raft, lease, retry, balancing, outlier, gossip, network, metadata, backup } = settings;
  return {
    endpoints: endpointSettings(settings),
    buffers: bufferBytesMax(settings, 2 ** 40),
    scheduler: schedulerSettings(settings),
    channels: channelSettings(settings),
    timeouts: classTimeoutsMs(settings),
    server: serverLimits(settings),
    replies: replyCompression(settings),
    gossip: gossipNodeOptions(gossip),
    group: groupOptions(raft),
    peers: peerNetworkOptions(raft, settings.compression),
    // These reach the components unchanged.
    others: [
      backup,
      metadata,
      lease,
      retry,
      balancing,
      outlier,
      settings.rpc.queuedCallsMax,
      network.isolation,
      gossip.partitionPolicy,
      raft.history,
      raft.members,
      raft.read,
      raft.foundingTimeoutMs,
    ],
    log: [raft.persistence.segmentBytes],
    directors: ['flotilla.metadata.read', 'flotilla.registry.watch', 'flotilla.raft.link', 'a.b'].map(
      directorCompression(settings),
    ),
  };
}

/** A valid set of options in which one has a different value. */
function changed(doc: OptionDoc, base: Options): Options | undefined {
  const before = JSON.stringify(parseOptions(base));
  for (const value of candidates(doc)) {
    const given = doc.key.split('.').reduceRight<unknown>((inner, key) => ({ [key]: inner }), value) as Options;
    try {
      if (JSON.stringify(parseOptions(mergeOptions(undefined, base, given))) !== before) return given;
    } catch {
      // Another option does not allow this value.
    }
  }
  return undefined;
}

function candidates({ allowed, default: normal }: OptionDoc): unknown[] {
  const [, min, max] = /(-?[\d.]+)\.\.([\d.]+)/.exec(allowed) ?? [];
  const number = Number(normal);
  const numbers = Number.isFinite(number) && normal !== '' ? [number / 2, number * 2, number + 1] : [];
  const ends = min === undefined ? [] : [Number(min), Number(max), Math.ceil((Number(min) + Number(max)) / 2)];
  const words = allowed.split(/,\s*| or /).filter((word) => /^[a-zA-Z-]+$/.test(word) && word !== normal);
  const flags = normal === 'true' ? [false, true] : [true, false];
  return [...numbers, ...ends, ...words, ...flags, 'zone-b', ['x-request-id'], normal];
}

describe('every option', () => {
  for (const preset of [undefined, ...PRESET_NAMES]) {
    it(`changes something when a user sets it ${preset === undefined ? 'alone' : `over the preset ${preset}`}`, () => {
      const base = mergeOptions(preset, undefined);
      const before = JSON.stringify(partsOf(parseOptions(base)));
      const idle = OPTION_DOCS.filter((doc) => {
        const given = changed(doc, base);
        if (given === undefined) return true;
        try {
          return JSON.stringify(partsOf(parseOptions(mergeOptions(preset, given)))) === before;
        } catch {
          return false; // The preset does not allow this value, and the error explains why.
        }
      });
      expect(idle.map(({ key }) => key)).to.deep.equal([]);
    });
  }
});
