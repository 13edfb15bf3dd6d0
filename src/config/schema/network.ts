import * as v from 'valibot';
import { LIMITS } from '../../base/index.js';
import { choice, duration, integer, ratio, size } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const HOUR_MS = 3_600_000;

// The options that every traffic class has. Those that are not set use the values of `transport` and `rpc`.
const windowBytes = v.optional(
  size(
    { min: 64 * KiB, max: 256 * MiB },
    {
      what: 'Receive window of the class. Control and data share a connection, whose window is the sum of both, and bulk is part of it when `network.isolation` is `streams`. If only data is set, control counts as 2 MiB. A connection of bulk has four times as much, so that one transfer that is not read does not stop the others.',
      larger: 'more memory for each connection in the worst case',
      smaller: 'one round trip transfers at most this much; for bulk, use 1.2 times the largest payload',
      defaultText: '`transport.connectionWindowBytes`',
    },
  ),
);
const streamsMax = v.optional(
  integer(
    { min: 8, max: 50_000 },
    {
      what: 'Number of calls of the class with a stream of their own that a peer may have open on a connection. Further ones fail with `STREAM_LIMIT`. One certificate gets at most half of those that others leave, unless it may have all calls of the node. Calls by which the cluster works do not count.',
      larger: 'a hostile peer can use about 2 KiB of memory for each stream',
      smaller: 'fewer streaming calls at the same time',
      defaultText: '`transport.streamsMax`',
    },
  ),
);
const timeoutMs = v.optional(
  duration(
    { min: 1, max: 24 * HOUR_MS },
    {
      what: 'Time for a call of the class when the call sets no timeout itself. Long messages make a call one of bulk, unless it has a priority.',
      larger: 'a stuck call is noticed later',
      smaller: 'slow calls fail',
      defaultText: '`rpc.timeoutMs`',
    },
  ),
);
const concurrentCallsMax = v.optional(
  integer(
    { min: 1, max: LIMITS.outstandingCallsMax },
    {
      what: 'Calls of the class that a node handles at the same time, within the limit `rpc.concurrentCallsMax`. It refuses further ones with `OVERLOADED`. Those by which the cluster works do not count.',
      larger: 'more memory under load, and longer queues',
      smaller: 'calls are refused sooner',
      defaultText: 'no separate limit',
    },
  ),
);
const keepAliveMs = v.optional(
  duration(
    { min: 1, max: HOUR_MS, zero: 'off' },
    {
      what: 'Time without packets after which a keep-alive packet is sent. Classes that share a connection share the shortest time.',
      larger: 'NATs and the idle timeout may end idle connections',
      smaller: 'more packets on idle connections',
      defaultText: '`transport.keepAliveMs`',
    },
  ),
);

const classEntries = { windowBytes, streamsMax, timeoutMs, concurrentCallsMax, keepAliveMs };

export const networkSchema = v.strictObject({
  isolation: v.optional(
    choice(['streams', 'sockets', 'threads'], {
      what: 'Separation of bulk transfers from other traffic. With `streams` they have their own streams; with `sockets` they also have their own connection and UDP port. `threads` is a deprecated alias of `sockets`.',
      larger: '`sockets` needs a second port, and a second connection to each peer',
      smaller: 'with `streams`, control datagrams wait behind bulk datagrams in the kernel’s buffer',
    }),
    'sockets',
  ),
  bufferMemoryShare: v.optional(
    ratio(
      { min: 0.001, max: 1 },
      {
        what: 'Part of the memory of the machine or container that a node uses for bytes which its peers have not read yet, for messages that have arrived in part, and for those whose calls are in progress, but at least 192 MiB. Buffers are longer than what they hold, so it is enough for a third to a half as many bytes. When it is used up, the peer that holds most loses a connection. Calls of a peer whose messages take more than is left for others are refused with `OVERLOADED`.',
        larger: 'peers that do not read can make the node use more memory',
        smaller: 'slow peers lose their connections sooner',
      },
    ),
    0.1,
  ),
  control: v.optional(
    v.strictObject({
      ...classEntries,
      reserveBytes: v.optional(
        size(
          { min: 0, max: 1 * MiB },
          {
            what: 'Part of the send capacity that data and bulk never use, so that control frames can be sent at any time. The scheduler reserves at most two fifths of a datagram.',
            larger: 'less of a small window is left for data',
            smaller: 'control frames may wait for a round trip on a saturated connection',
          },
        ),
        8 * KiB,
      ),
    }),
    {},
  ),
  data: v.optional(
    v.strictObject({
      ...classEntries,
      quantumBytes: v.optional(
        size(
          { min: 1 * KiB, max: 16 * MiB },
          {
            what: 'Number of bytes that one stream sends before the next stream of its class gets its turn.',
            larger: 'less processor time',
            smaller: 'saturated streams share the connection more evenly, at the cost of more processor time',
          },
        ),
        64 * KiB,
      ),
    }),
    {},
  ),
  bulk: v.optional(
    v.strictObject({
      ...classEntries,
      quantumBytes: v.optional(
        size(
          { min: 1 * KiB, max: 16 * MiB },
          {
            what: 'Number of bytes that all bulk streams together send in one turn of the event loop.',
            larger: 'higher throughput of bulk transfers',
            smaller: 'bulk transfers delay control and data less',
          },
        ),
        256 * KiB,
      ),
    }),
    {},
  ),
});
