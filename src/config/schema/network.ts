import * as v from 'valibot';
import { LIMITS } from '../../base/index.js';
import { choice, duration, integer, ratio, size } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const HOUR_MS = 3_600_000;

// Options common to all traffic classes. Unset ones fall back to `transport` and `rpc`.
const windowBytes = v.optional(
  size(
    { min: 64 * KiB, max: 256 * MiB },
    {
      what: 'Receive window of the class. Classes that share a connection add up their windows; if only data is set, control counts as 2 MiB. A bulk connection gets 4 times its value, for several concurrent transfers. For bulk, use 1.2 times the largest payload.',
      defaultText: '`transport.connectionWindowBytes`',
    },
  ),
);
const streamsMax = v.optional(
  integer(
    { min: 8, max: 50_000 },
    {
      what: 'Maximum number of calls of the class that have a dedicated stream, per connection. Further calls fail with `STREAM_LIMIT`. Internal calls do not count.',
      defaultText: '`transport.streamsMax`',
    },
  ),
);
const timeoutMs = v.optional(
  duration(
    { min: 1, max: 24 * HOUR_MS },
    {
      what: 'Default timeout for calls of the class. A call with large messages and no `priority` counts as bulk.',
      defaultText: '`rpc.timeoutMs`',
    },
  ),
);
const concurrentCallsMax = v.optional(
  integer(
    { min: 1, max: LIMITS.outstandingCallsMax },
    {
      what: 'Concurrency limit of the class, within `rpc.concurrentCallsMax`. One certificate gets at most 50 % of the slots that other certificates are not using, unless `rpc.callsPerPeerMax` allows it all calls. Internal calls do not count.',
      defaultText: 'no separate limit',
    },
  ),
);
const keepAliveMs = v.optional(
  duration(
    { min: 1, max: HOUR_MS, zero: 'off' },
    {
      what: 'Idle time before a keep-alive packet is sent. Classes that share a connection use the shortest value.',
      defaultText: '`transport.keepAliveMs`',
    },
  ),
);

const classEntries = { windowBytes, streamsMax, timeoutMs, concurrentCallsMax, keepAliveMs };

export const networkSchema = v.strictObject({
  isolation: v.optional(
    choice(['streams', 'sockets'], {
      what: 'How bulk transfers are separated from other traffic. `sockets` gives them a dedicated connection and UDP port. `streams` needs no second port, but control datagrams may queue behind bulk in the socket buffer.',
    }),
    'sockets',
  ),
  bufferMemoryShare: v.optional(
    ratio(
      { min: 0.001, max: 1 },
      {
        what: 'Fraction of the memory of the machine or container for unsent data, partly received messages and the messages of in-flight calls. The result is at least 192 MiB. Payload fills 33 to 50 % of it, and messages that wait may take 3 times that in addition. At the limit, single calls wait or fail with `OVERLOADED`.',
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
            what: 'Send capacity reserved for control frames, capped at 40 % of a datagram; bulk over QUIC leaves at most 24 bytes.',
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
            what: 'Bytes that one stream sends before it yields to the next stream of its class.',
            smaller: 'streams share the connection more evenly, at a higher CPU cost',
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
            what: 'Bytes that all bulk streams together send per event-loop iteration.',
            larger: 'transfers are faster but delay other calls more',
          },
        ),
        256 * KiB,
      ),
    }),
    {},
  ),
});
