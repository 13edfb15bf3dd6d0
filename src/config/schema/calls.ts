/** Options for calls (limits, retries, balancing and compression), and for the lease of a worker's registration. */

import * as v from 'valibot';
import { LIMITS } from '../../base/index.js';
import { CONNECTIONS_PER_PEER } from '../connection-limits.js';
import { choice, duration, flag, headerNames, integer, ratio, size, sizeOr, word } from './field.js';

const KiB = 2 ** 10;
const MINUTE_MS = 60_000;

export const CONCURRENT_CALLS_DEFAULT = 8_192;

export const rpcSchema = v.strictObject({
  timeoutMs: v.optional(
    duration({ min: 1, max: 24 * 60 * MINUTE_MS }, { what: 'Default timeout of a call, including retries.' }),
    30_000,
  ),
  silenceMs: v.optional(
    duration(
      { min: 100, max: 24 * 60 * MINUTE_MS },
      {
        what: 'Time without any packet from a node after which the in-flight calls to it fail. A CPU-starved node still sends packets. The cluster’s internal calls tolerate twice the recent delay of answers if that is longer, up to 20 s.',
        smaller: 'calls also fail when a node is briefly paused, as in a VM migration',
      },
    ),
    5_000,
  ),
  concurrentCallsMax: v.optional(
    integer(
      { min: 1, max: LIMITS.outstandingCallsMax },
      {
        what: 'Concurrency limit for service and key-value calls. Further calls are rejected with `OVERLOADED`, and the client can retry them.',
      },
    ),
    CONCURRENT_CALLS_DEFAULT,
  ),
  callsPerPeerMax: v.optional(
    integer(
      { min: 1, max: LIMITS.outstandingCallsMax },
      {
        what: 'Concurrency limit per certificate. Raise it if one busy client, or many that share a certificate, make most calls.',
        defaultText: '2048, or 25 % of `concurrentCallsMax` (at least 64)',
      },
    ),
  ),
  serverStreamsMax: v.optional(
    integer(
      { min: 2, max: 100_000 },
      {
        what: 'Limit for open server streams, such as subscriptions and the key-value watch stream of each client, which then do not count as calls. One certificate gets 50 %. Further streams are rejected with `OVERLOADED`.',
        defaultText: '24000, but streams count as calls if either limit above is lowered',
      },
    ),
  ),
  loadShedding: v.optional(
    flag({
      what: "Whether the node's queues shed calls in an overload. With `false`, calls wait in order until their deadline. A method's own `loadShedding` overrides it.",
    }),
    true,
  ),
  queuedCallsMax: v.optional(
    integer(
      { min: 1, max: 10_000_000 },
      {
        what: 'Maximum number of calls per method that wait in a client for a slot or a worker. Further calls fail with `QUEUE_FULL`. It also limits the idempotent calls that wait for a connection.',
      },
    ),
    100_000,
  ),
  connectionsPerPeerMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'Maximum number of incoming connections per certificate, including bulk connections.',
        defaultText: '16384, but at most 2 per MiB of memory and half of `transport.connectionsMax` (at least 1024)',
      },
    ),
    CONNECTIONS_PER_PEER.max,
  ),
  messageBytesMax: v.optional(
    size(
      { min: 1 * KiB, max: LIMITS.messageBytesMax },
      { what: 'Maximum size of a received message after decompression. Stream larger data in several messages.' },
    ),
    LIMITS.messageBytesDefault,
  ),
  lanes: v.optional(
    integer(
      { min: 1, max: 64 },
      {
        what: 'Number of long-lived streams that carry the unary calls of a connection.',
        larger: 'a lost packet delays fewer calls, but each call costs more CPU time',
      },
    ),
    4,
  ),
  propagateHeaders: v.optional(
    headerNames({
      what: "Headers, such as `x-request-id`, that follow a call into the calls and jobs that are made with its handler's context.",
      defaultText: 'none',
    }),
  ),
});

export const retrySchema = v.strictObject({
  attemptsMax: v.optional(
    integer(
      { min: 1, max: 10 },
      {
        what: 'Maximum number of attempts per call, including the first, hedged attempts and failovers from silent workers. Calls that wait for a slot or a worker can be sent more often.',
      },
    ),
    3,
  ),
  waitForReconnect: v.optional(
    flag({
      what: 'Whether an idempotent call that can reach no worker waits for one until its deadline. With `false`, it fails after `attemptsMax` attempts.',
    }),
    true,
  ),
  budget: v.optional(
    v.strictObject({
      tokensMax: v.optional(
        integer(
          { min: 0, max: 1_000_000 },
          {
            what: 'Number of retries available for a burst of failures.',
            smaller:
              'calls wait or fail when a worker dies with more in-flight calls than this; 0 disables retries of calls that may have run',
          },
        ),
        1_000,
      ),
      tokensPerSuccess: v.optional(
        ratio(
          { min: 0, max: 1 },
          {
            what: 'Retries that each successful call adds to the budget. This caps the long-term ratio of retries to successes.',
          },
        ),
        0.1,
      ),
    }),
    {},
  ),
  backoff: v.optional(backoffSchema(10, 1_000), {}),
});

/** Backoff between attempts to reconnect. */
export const reconnectSchema = backoffSchema(
  50,
  5_000,
  ' Capped at 20 ms between directors.',
  ' Capped at 1 s between directors.',
);

export const leaseSchema = v.strictObject({
  ttlMs: v.optional(
    duration(
      { min: 200, max: 10 * MINUTE_MS },
      {
        what: 'Time after which directors remove a worker that has not renewed its registration. CPU starvation extends it. On a worker, if it and `rpc.silenceMs` are at least 5 minutes, actors tolerate such pauses too.',
        smaller: 'a short stall removes a healthy worker',
      },
    ),
    3_000,
  ),
  renewRatio: v.optional(
    ratio(
      { min: 0.05, max: 0.8 },
      { what: 'Fraction of the lease after which a worker renews it.', defaultText: '1/3' },
    ),
    1 / 3,
  ),
  busyMsMax: v.optional(
    duration(
      { min: 1_000, max: 60 * MINUTE_MS, zero: 'off' },
      {
        what: 'How long a worker keeps its registration and its calls while a handler blocks its event loop. After that it counts as hung.',
      },
    ),
    10 * MINUTE_MS,
  ),
  staleRulesMsMax: v.optional(
    duration(
      { min: 3_000, max: 24 * 60 * MINUTE_MS, zero: 'off' },
      {
        what: 'How long a worker serves calls with access rules that no director has confirmed. After that it is not ready until one does.',
        defaultText: 'no limit',
        smaller: 'a shorter outage of the directors, or a shorter pause of the worker, stops its calls',
        larger: 'a revoked client can use a worker that is cut off for longer',
      },
    ),
  ),
});

/** Names of the built-in load-balancing strategies. */
export const STRATEGY_NAMES = ['leastConnections', 'roundRobin', 'random', 'p2c', 'consistentHash'] as const;

export type StrategyName = (typeof STRATEGY_NAMES)[number];

export const balancingSchema = v.strictObject({
  strategy: v.optional(choice(STRATEGY_NAMES, { what: 'Load-balancing strategy.' }), 'leastConnections'),
  zone: v.optional(
    word(64, {
      what: 'Prefer workers whose `zone` tag has this value. Other workers get calls only if these are unavailable or overloaded.',
      defaultText: 'no preference',
    }),
  ),
  zoneSpillFactor: v.optional(
    ratio(
      { min: 0, max: 1_000 },
      {
        what: 'Calls spill over to other zones while the load per worker in the preferred zone exceeds theirs times this factor, plus 8 calls. 0 disables spillover.',
      },
    ),
    2,
  ),
  subsetSize: v.optional(
    integer(
      { min: 8, max: 1_000_000, zero: 'all workers' },
      {
        what: 'Number of workers that a lightly loaded client uses when more than twice as many match a call. The subset grows with the calls in flight.',
        larger: 'calls spread over more workers, and each client holds more connections',
      },
    ),
    16,
  ),
  lapsedMsMax: v.optional(
    duration(
      { min: 1_000, max: LIMITS.lapsedWorkerMsMax, zero: 'off' },
      {
        what: 'How long a worker that responds still gets calls after its lease has expired. It may have outdated access rules during that time.',
        smaller: 'calls fail sooner when workers cannot reach the directors',
      },
    ),
    LIMITS.lapsedWorkerMsMax,
  ),
});

export const outlierSchema = v.strictObject({
  consecutiveFailures: v.optional(
    integer(
      { min: 0, max: 10_000 },
      {
        what: 'Consecutive failures after which a worker is ejected (temporarily gets no calls). 0 disables ejection.',
      },
    ),
    5,
  ),
  ejectionBaseMs: v.optional(
    duration(
      { min: 10, max: 60 * MINUTE_MS },
      { what: 'Duration of the first ejection. It doubles with each further one.' },
    ),
    1_000,
  ),
  ejectionMaxMs: v.optional(
    duration({ min: 10, max: 24 * 60 * MINUTE_MS }, { what: 'Maximum duration of an ejection.' }),
    30_000,
  ),
  ejectedShareMax: v.optional(
    ratio({ min: 0, max: 1 }, { what: 'Maximum fraction of workers that are ejected at the same time.' }),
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
        what: 'Size above which `auto` compresses a message. The option for each kind of message takes `off`, `auto` or a threshold in bytes; the `compress` option of a call overrides it.',
      },
    ),
    16 * KiB,
  ),
  requests: kindOfMessage('off', 'Unary requests.'),
  responses: kindOfMessage('off', 'Unary replies of your services.'),
  streams: kindOfMessage('off', 'Stream messages of your services.'),
  registry: kindOfMessage('auto', 'Worker registry updates and other director replies.'),
  metadata: kindOfMessage('auto', 'Replies to key-value reads and watches.'),
  replication: kindOfMessage(
    'off',
    'Replicated log entries, and writes forwarded to the leader. Useful between regions.',
  ),
  snapshots: kindOfMessage('auto', 'Raft snapshot chunks, always as `deflate-raw`.'),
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

export function resolveCompression(parsed: v.InferOutput<typeof compressionSchema>): CompressionSettings {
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
  return v.optional(sizeOr(['off', 'auto'], { min: 0, max: LIMITS.messageBytesMax }, { what }), setting);
}

function backoffSchema(baseMs: number, maxMs: number, baseNote = '', maxNote = '') {
  return v.strictObject({
    baseMs: v.optional(
      duration(
        { min: 1, max: MINUTE_MS },
        {
          what: `Upper bound of the first delay. It doubles per attempt; the actual delay is a random 50 to 100 % of it.${baseNote}`,
        },
      ),
      baseMs,
    ),
    maxMs: v.optional(
      duration({ min: 1, max: 60 * MINUTE_MS }, { what: `Upper bound of all delays.${maxNote}` }),
      maxMs,
    ),
  });
}
