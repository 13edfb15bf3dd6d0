/** Options for calls: limits, retries, balancing and compression. The lease of a worker's registration is here too. */
import * as v from 'valibot';
import { LIMITS } from '../../base/index.js';
import { choice, duration, integer, ratio, size, sizeOr, word } from './field.js';

const KiB = 2 ** 10;
const MINUTE_MS = 60_000;

export const rpcSchema = v.strictObject({
  timeoutMs: v.optional(
    duration(
      { min: 1, max: 24 * 60 * MINUTE_MS },
      {
        what: 'Time for a whole call, including retries, when the call sets no timeout itself.',
        larger: 'a stuck call is noticed later',
        smaller: 'slow calls fail',
      },
    ),
    30_000,
  ),
  silenceMs: v.optional(
    duration(
      { min: 100, max: 24 * 60 * MINUTE_MS },
      {
        what: 'Time without any packet of a node after which the calls in progress there fail. A node that only lacks processor time still sends packets.',
        larger: 'calls that must not be repeated wait longer for a dead node',
        smaller: 'they also fail when a node is paused for a moment, for example because its virtual machine moves',
      },
    ),
    5_000,
  ),
  concurrentCallsMax: v.optional(
    integer(
      { min: 1, max: LIMITS.outstandingCallsMax },
      {
        what: 'Calls of users that a node handles at the same time, to their services and to the metadata. It refuses further ones with `OVERLOADED`, and the client tries another worker.',
        larger: 'more memory under load, and longer queues',
        smaller: 'calls are refused sooner',
      },
    ),
    8_192,
  ),
  callsPerPeerMax: v.optional(
    integer(
      { min: 1, max: LIMITS.outstandingCallsMax },
      {
        what: 'Calls that a node handles at the same time for the holders of one certificate.',
        larger: 'one client can take more of the places from others',
        smaller: 'a busy client, or many that share a certificate, are refused while the node could do more',
        defaultText: '2048, a quarter of `rpc.concurrentCallsMax` but at least 64',
      },
    ),
  ),
  queuedCallsMax: v.optional(
    integer(
      { min: 1, max: 10_000_000 },
      {
        what: 'Calls of one method that may wait in a client for a slot or a worker. Further ones fail with `QUEUE_FULL`.',
        larger: 'waiting calls and their inputs take more memory',
        smaller: 'a burst of calls fails although workers would serve it in time',
      },
    ),
    100_000,
  ),
  connectionsPerPeerMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'Connections to a node that may use the same certificate, including those for bulk.',
        larger: 'more processes can share a certificate, but one client can use up more of `transport.connectionsMax`',
        smaller: 'one client leaves more connections for others',
      },
    ),
    1_024,
  ),
  messageBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: LIMITS.messageBytesMax },
      {
        what: 'Size of the largest message that a node accepts, measured after decompression.',
        larger: 'a peer can make the node use this much memory for each message',
        smaller: 'large data must be sent over a stream in several messages',
      },
    ),
    LIMITS.messageBytesDefault,
  ),
  lanes: v.optional(
    integer(
      { min: 1, max: 64 },
      {
        what: 'Number of long-lived streams that carry the unary calls of one connection.',
        larger: 'a lost packet delays fewer calls, but each call costs more processor time',
        smaller: 'calls cost less processor time, but a lost packet delays more of them',
      },
    ),
    4,
  ),
});

export const retrySchema = v.strictObject({
  attemptsMax: v.optional(
    integer(
      { min: 1, max: 10 },
      {
        what: 'Attempts for a call, including the first one, hedges and rescues; 1 means a single attempt.',
        larger: 'calls survive more simultaneous failures, but add load to a cluster in trouble',
        smaller: 'callers see more failures',
      },
    ),
    3,
  ),
  budget: v.optional(
    v.strictObject({
      tokensMax: v.optional(
        integer(
          { min: 0, max: 1_000_000 },
          {
            what: 'Number of retries that a burst of failures may cause.',
            larger: 'a cluster in trouble gets more load',
            smaller: 'some calls fail when a worker dies that has more calls in progress than this',
          },
        ),
        1_000,
      ),
      tokensPerSuccess: v.optional(
        ratio(
          { min: 0, max: 1 },
          {
            what: 'Number of retries that each successful call adds to the budget. In the long run this is the highest ratio of retries to successful calls.',
            larger: 'a cluster in trouble gets more load',
            smaller: 'fewer retries after a burst has used up the budget',
          },
        ),
        0.1,
      ),
    }),
    {},
  ),
  backoff: v.optional(backoffSchema(10, 1_000), {}),
});

/** Delays before a lost connection is established again. */
export const reconnectSchema = backoffSchema(
  50,
  5_000,
  ' Between directors it is 20 ms at most.',
  ' Between directors it is a second at most.',
);

export const leaseSchema = v.strictObject({
  ttlMs: v.optional(
    duration(
      { min: 200, max: 10 * MINUTE_MS },
      {
        what: 'Time after which directors remove a worker that has not renewed its registration.',
        larger: 'a dead worker stays listed for longer',
        smaller: 'a short stall removes a healthy worker, and workers send more renewals',
      },
    ),
    3_000,
  ),
  renewRatio: v.optional(
    ratio(
      { min: 0.05, max: 0.8 },
      {
        what: 'Fraction of the lease after which a worker renews it.',
        larger: 'fewer messages, but fewer attempts before the lease ends',
        smaller: 'more messages',
        defaultText: '1/3',
      },
    ),
    1 / 3,
  ),
  busyMsMax: v.optional(
    duration(
      { min: 1_000, max: 60 * MINUTE_MS, zero: 'off' },
      {
        what: 'Time for which a worker keeps its registration and its calls while a handler blocks its event loop. After that it counts as hung.',
        larger: 'a handler in an endless loop occupies its worker for longer',
        smaller: 'long computations on the event loop lose their calls',
      },
    ),
    10 * MINUTE_MS,
  ),
});

/** Names of the built-in strategies for balancing. */
export const STRATEGY_NAMES = ['leastConnections', 'roundRobin', 'random', 'p2c', 'consistentHash'] as const;

export type StrategyName = (typeof STRATEGY_NAMES)[number];

export const balancingSchema = v.strictObject({
  strategy: v.optional(
    choice(STRATEGY_NAMES, {
      what: 'Strategy that chooses the worker for a call.',
    }),
    'leastConnections',
  ),
  zone: v.optional(
    word(64, {
      what: 'Prefer workers whose tag `zone` has this value. Other workers get calls when none of them is usable, or when they are overloaded.',
      defaultText: 'no preference',
    }),
  ),
  zoneSpillFactor: v.optional(
    ratio(
      { min: 0, max: 1_000 },
      {
        what: 'Calls leave the preferred zone while its load per worker is more than this factor times that of the other zones, plus 8 calls; 0 keeps them in the zone whatever its load.',
        larger: 'calls wait longer in an overloaded zone',
        smaller: 'more calls go to other zones',
      },
    ),
    2,
  ),
});

export const outlierSchema = v.strictObject({
  consecutiveFailures: v.optional(
    integer(
      { min: 0, max: 10_000 },
      {
        what: 'Consecutive failures after which a worker is ejected, which means that it gets no calls for a while; 0 turns ejection off.',
        larger: 'a faulty worker fails more calls before it is ejected',
        smaller: 'a few failures by chance eject a healthy worker',
      },
    ),
    5,
  ),
  ejectionBaseMs: v.optional(
    duration(
      { min: 10, max: 60 * MINUTE_MS },
      {
        what: 'Length of the first ejection. Each further one is twice as long.',
        larger: 'a worker that has recovered stays idle for longer',
        smaller: 'a faulty worker is tried more often',
      },
    ),
    1_000,
  ),
  ejectionMaxMs: v.optional(
    duration(
      { min: 10, max: 24 * 60 * MINUTE_MS },
      {
        what: 'Length of the longest ejection.',
        larger: 'a worker that has recovered stays idle for longer',
        smaller: 'a faulty worker is tried more often',
      },
    ),
    30_000,
  ),
  ejectedShareMax: v.optional(
    ratio(
      { min: 0, max: 1 },
      {
        what: 'Fraction of the workers that may be ejected at the same time.',
        larger: 'the remaining workers may be overloaded',
        smaller: 'faulty workers stay in use',
      },
    ),
    0.5,
  ),
});

export const compressionSchema = v.strictObject({
  algorithm: v.optional(
    choice(['gzip', 'deflate-raw'], {
      what: 'Compression format. `deflate-raw` is gzip without its header and checksum.',
    }),
    'gzip',
  ),
  aboveBytes: v.optional(
    size(
      { min: 64, max: LIMITS.messageBytesMax },
      {
        what: 'Size above which messages are compressed where the setting is `auto`.',
        larger: 'less processor time, more bytes on the network',
        smaller: 'more processor time, fewer bytes on the network',
      },
    ),
    16 * KiB,
  ),
  requests: kindOfMessage('off', 'Requests of unary calls.'),
  responses: kindOfMessage('off', 'Replies of unary calls of your services.'),
  streams: kindOfMessage('off', 'Messages of streaming calls of your services.'),
  registry: kindOfMessage('auto', 'Snapshots and changes of the worker registry, and other answers of directors.'),
  metadata: kindOfMessage('auto', 'What directors answer to reads and watches of the metadata.'),
  replication: kindOfMessage(
    'off',
    'Log entries on their way to other directors, and writes that these pass on to the leader. Useful between regions.',
  ),
  snapshots: kindOfMessage('auto', 'Chunks of Raft snapshots between directors, always in the format `deflate-raw`.'),
});

/**
 * The compression format, and for each kind of message the size above which it is compressed. `Infinity` means never.
 */
export interface CompressionSettings {
  readonly algorithm: 'gzip' | 'deflate-raw';
  readonly requests: number;
  readonly responses: number;
  readonly streams: number;
  readonly registry: number;
  readonly metadata: number;
  readonly replication: number;
  readonly snapshots: number;
}

export function settleCompression(parsed: v.InferOutput<typeof compressionSchema>): CompressionSettings {
  const above = (setting: 'off' | 'auto' | number): number => {
    if (setting === 'auto') return parsed.aboveBytes;
    return setting === 'off' ? Number.POSITIVE_INFINITY : setting;
  };
  return {
    algorithm: parsed.algorithm,
    requests: above(parsed.requests),
    responses: above(parsed.responses),
    streams: above(parsed.streams),
    registry: above(parsed.registry),
    metadata: above(parsed.metadata),
    replication: above(parsed.replication),
    snapshots: above(parsed.snapshots),
  };
}

function kindOfMessage(setting: 'off' | 'auto', what: string) {
  return v.optional(
    sizeOr(
      ['off', 'auto'],
      { min: 0, max: LIMITS.messageBytesMax },
      {
        what: `${what} The value is \`off\`, \`auto\` (compress above \`compression.aboveBytes\`) or a size above which to compress. The option \`compress\` of a call overrides it.`,
      },
    ),
    setting,
  );
}

function backoffSchema(baseMs: number, maxMs: number, baseNote = '', maxNote = '') {
  return v.strictObject({
    baseMs: v.optional(
      duration(
        { min: 1, max: MINUTE_MS },
        {
          what: `Upper bound of the first delay. It doubles with every attempt, and each delay is a random time between half of the bound and the bound.${baseNote}`,
          larger: 'recovery is noticed later',
          smaller: 'a recovering peer gets more load',
        },
      ),
      baseMs,
    ),
    maxMs: v.optional(
      duration(
        { min: 1, max: 60 * MINUTE_MS },
        {
          what: `Upper bound of all delays.${maxNote}`,
          larger: 'recovery from a long outage is noticed later',
          smaller: 'a peer gets more load during a long outage',
        },
      ),
      maxMs,
    ),
  });
}
