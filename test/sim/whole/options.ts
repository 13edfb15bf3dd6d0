import type { Prng } from '../../../src/base/index.js';
import type { Options } from '../../../src/config/index.js';
import { COMMAND_LEVEL } from '../../../src/metadata/index.js';
import type { LinkShape } from '../bottleneck/lossy-link.js';

/** The configuration and fault kinds of one run, derived once from its seed. */
export interface WorldOptions {
  readonly directors: number;
  readonly workers: number;
  readonly clients: number;
  readonly latencyMsMax: number;
  readonly lossRate: number;
  /** The links between near and far machines. Without them, bandwidth is unlimited, and no client writes large values. */
  readonly link?: LinkShape;
  /** Whether all clients wait for a lock that its holder never releases, and a fault erases one of its renewals. */
  readonly hasStandby?: boolean;
  readonly diskMsMax: number;
  /** Size of the largest value that is written. With large values the log soon needs another file. */
  readonly valueBytesMax: number;
  /** Whether nodes have dedicated sockets for bulk traffic. */
  readonly hasBulkSockets: boolean;
  /** Whether the network notifies clients that nothing listens at an address. */
  readonly hasClosedPorts: boolean;
  /** Whether a restarted node resets the connections that it does not know. */
  readonly hasResets: boolean;
  /** Whether nodes are given the DNS names of directors, which stay the same when a director moves. */
  readonly hasNames: boolean;
  /** Whether writes are acknowledged before they are on a disk. */
  readonly isMemoryFirst: boolean;
  /**
   * The clients' pause between operations, as a multiple of that in the busiest clusters. Their work takes most of the
   * CPU time of a run, and low concurrency is enough to find most bugs.
   */
  readonly pauseFactor: number;
  /** Whether the directors also have a user Raft group. */
  readonly hasList: boolean;
  /** Whether that group has few writes, so that it is quiesced most of the time. */
  readonly isListIdle: boolean;
  /**
   * The feature level that directors support before they are upgraded; `undefined` when all have the current version.
   */
  readonly oldLevel: number | undefined;
  /** The kinds of fault that happen in this run (swarm testing: Groce et al., ISSTA 2012). */
  readonly faults: ReadonlySet<FaultKind>;
  /** A slowdown that affects many machines together, in addition to `faults`. */
  readonly slowdown: SlowdownKind | undefined;
  /** Whether a worker declares itself unready for a while. */
  readonly hasUnready: boolean;
  /** The options of all nodes, as users give them. */
  readonly settings: Options;
}

export const FAULT_KINDS = [
  'kill',
  'power',
  'pause',
  'starve',
  'cut',
  'disk',
  'full',
  'clock',
  'move',
  'relocate',
  'twin',
  'freeze',
  'orphan',
  'replace',
  'rot',
  'restart',
] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

export const SLOWDOWN_KINDS = ['slowDirectors', 'slowNodes', 'slowDisks', 'workersCutOff'] as const;
export type SlowdownKind = (typeof SLOWDOWN_KINDS)[number];

export function drawOptions(random: Prng): WorldOptions {
  const isFar = random.chance(0.3);
  const isListIdle = random.fork('idle').chance(0.5);
  const pauseFactor = random.fork('pauses').chance(0.3) ? 1 : 3;
  const persistence = { segmentBytes: 64 * 1_024 };
  const directors = ([3, 3, 3, 3, 3, 3, 3, 3, 5, 1] as const)[random.int(10)] ?? 3;
  // With it, a single director may lose writes when its disk fails.
  const isMemoryFirst = directors > 1 && random.chance(0.15);
  const faults = new Set(FAULT_KINDS.filter(() => random.chance(0.4)));
  // With it, entries are lost when a director crashes while another is unreachable. So directors either crash one at a
  // time or become unreachable, never both.
  if (isMemoryFirst) {
    const excluded = random.chance(0.5)
      ? (['kill', 'restart', 'move'] as const)
      : (['pause', 'starve', 'cut', 'freeze'] as const);
    for (const kind of [...excluded, 'power', 'disk', 'full', 'relocate', 'replace', 'rot'] as const)
      faults.delete(kind);
  }
  return {
    directors,
    workers: 2 + random.int(2),
    clients: 1 + random.int(2),
    latencyMsMax: isFar ? 5 + random.float() * 20 : 0.2 + random.float() * 2,
    lossRate: random.chance(0.5) ? 0 : random.float() * 0.1,
    diskMsMax: 0.2 + random.float() * (random.chance(0.5) ? 2 : 10),
    valueBytesMax: random.chance(0.6) ? 0 : 16_000,
    hasBulkSockets: random.chance(0.5),
    hasClosedPorts: random.chance(0.3),
    hasNames: random.chance(0.5),
    hasResets: random.fork('resets').chance(0.5),
    faults,
    slowdown: isMemoryFirst ? undefined : drawSlowdown(random.fork('slowdown')),
    hasUnready: random.fork('unready').chance(0.2),
    isMemoryFirst,
    pauseFactor,
    hasList: random.chance(0.3),
    isListIdle,
    oldLevel: !isMemoryFirst && random.chance(0.2) ? 1 + random.int(COMMAND_LEVEL - 1) : undefined,
    settings: {
      raft: {
        persistence: isMemoryFirst ? { ...persistence, strategy: 'memFirst' } : persistence,
        ...(isListIdle ? { quietAfterMs: 100 } : {}),
        snapshot: random.chance(0.5) ? { logBytes: 64 * 1_024, logEntries: 100, keepEntries: 10 } : {},
      },
    },
  };
}

function drawSlowdown(random: Prng): SlowdownKind | undefined {
  return random.chance(0.3) ? SLOWDOWN_KINDS[random.int(SLOWDOWN_KINDS.length)] : undefined;
}

/** A low-latency network and fast disks, for runs that examine one fault. */
export const GOOD_WEATHER = {
  directors: 3,
  workers: 3,
  clients: 2,
  latencyMsMax: 0.5,
  lossRate: 0,
  diskMsMax: 2,
  valueBytesMax: 4_000,
  hasBulkSockets: true,
  hasClosedPorts: false,
  hasResets: true,
  hasNames: false,
  pauseFactor: 1,
  hasList: false,
  isListIdle: false,
  oldLevel: undefined,
  slowdown: undefined,
  hasUnready: false,
  settings: { raft: { persistence: { segmentBytes: 64 * 1_024 } } },
} as const;
