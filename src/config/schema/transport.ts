import * as v from 'valibot';
import { FlotillaError, LIMITS } from '../../base/index.js';
import { choice, duration, flag, integer, size, sizeOr } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const HOUR_MS = 3_600_000;

const PROTOCOLS = ['auto', 'quic', 'tcp'] as const;
const ENGINES = ['auto', 'addon', 'matrixai'] as const;

/** Options of the connections between nodes. */
export const transportSchema = v.strictObject({
  protocol: v.optional(
    choice(PROTOCOLS, {
      what: '`auto` uses QUIC, and TLS over TCP where no QUIC engine loads or UDP does not get through. Directors and workers listen for both at the same port number.',
      larger: 'with `quic`, a node opens no TCP port, and does not start without an engine',
      smaller: 'with `tcp`, there is no 0-RTT, and a lost packet delays all streams of its connection',
      defaultText: 'auto, or the variable FLOTILLA_PROTOCOL',
    }),
  ),
  engine: v.optional(
    choice(ENGINES, {
      what: 'The QUIC implementation: `addon` is built by `npm run build:engine`, and `matrixai` is the package `@matrixai/quic`. `auto` prefers the addon. A node does not start if an engine that is named here does not load.',
      defaultText: 'auto, or the variable FLOTILLA_ENGINE',
    }),
  ),
  congestionControl: v.optional(
    choice(['cubic', 'reno', 'bbr'], {
      what: 'Congestion control algorithm. Use `bbr` for long paths on which packets are lost at random. It is BBRv2 with the addon, and BBRv1 with `@matrixai/quic`.',
    }),
    'cubic',
  ),
  idleTimeoutMs: v.optional(
    duration(
      { min: 100, max: HOUR_MS },
      {
        what: 'Time without packets after which a connection is closed. The shorter time of both sides applies.',
        larger: 'connections to dead peers use memory for longer',
        smaller: 'short network outages end connections',
      },
    ),
    30_000,
  ),
  keepAliveMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS, zero: 'off' },
      {
        what: 'Time without packets after which the side that opened the connection sends a keep-alive packet; less than `idleTimeoutMs`.',
        larger: 'NATs and the idle timeout may end idle connections',
        smaller: 'more packets on idle connections',
        defaultText: '10000, at most a third of `idleTimeoutMs`',
      },
    ),
  ),
  handshakeTimeoutMs: v.optional(
    duration(
      { min: 100, max: 60_000 },
      {
        what: 'Longest time for a handshake.',
        larger: 'an unfinished handshake counts towards `halfOpenMax` for longer',
        smaller: 'connections over slow paths fail',
      },
    ),
    5_000,
  ),
  datagramBytesMax: v.optional(
    sizeOr(
      ['auto'],
      { min: LIMITS.initialDatagramBytesMin, max: LIMITS.datagramBytesLoopback },
      {
        what: 'Maximum size of a datagram. `auto` means 65507 over loopback and 1350 elsewhere. A connection whose path carries less finds a smaller size, down to 1200.',
        larger: 'fewer packets, but a connection over a narrower path loses some before it has found its size',
        smaller: 'more packets, and more processor time for each byte',
      },
    ),
    'auto',
  ),
  connectionWindowBytes: v.optional(
    size(
      { min: 64 * KiB, max: 256 * MiB },
      {
        what: 'Receive window of a connection: the number of bytes that a peer may send before they are read.',
        larger: 'more memory for each connection in the worst case',
        smaller: 'one round trip transfers at most this much',
      },
    ),
    16 * MiB,
  ),
  streamWindowBytes: v.optional(
    size(
      { min: 16 * KiB, max: 256 * MiB },
      {
        what: 'Receive window of a single stream; at most `connectionWindowBytes`.',
        larger: 'one stream can use up the window of the connection',
        smaller: 'one round trip transfers at most this much on a stream',
        defaultText: '4194304, at most a quarter of the window of the connection',
      },
    ),
  ),
  streamsMax: v.optional(
    integer(
      { min: 8, max: 100_000 },
      {
        what: 'Number of bidirectional streams, and of unidirectional ones, that a peer may have open.',
        larger: 'a hostile peer can use about 2 KiB of memory for each stream',
        smaller: 'fewer streaming calls at the same time; further ones fail with `STREAM_LIMIT`',
      },
    ),
    1_024,
  ),
  socketBufferBytes: v.optional(
    size(
      { min: 0, max: 1024 * MiB },
      {
        what: 'Size of the send buffer and of the receive buffer to request for each socket; 0 keeps the system’s default. The kernel may grant less.',
        larger: 'control datagrams may wait longer behind bulk datagrams on the same socket',
        smaller: 'datagrams are lost in bursts',
      },
    ),
    4 * MiB,
  ),
  segmentation: v.optional(
    flag({
      what: 'Let the kernel cut and join datagrams (UDP_SEGMENT and UDP_GRO). It needs Linux and the optional addon of `koffi`; without them, the option changes nothing.',
      smaller: 'with `false`, transfers between machines need about twice the processor time',
    }),
    true,
  ),
  longPackets: v.optional(
    choice(['auto', 'off', 'bulk', 'directors', 'all'], {
      what: 'Which connections send QUIC packets of up to 16 KB, each in several datagrams: `bulk` those for transfers, `directors` also those between directors. `auto` is `off` with the addon and `directors` with `@matrixai/quic`. It needs `segmentation` and this option on both sides, and applies only to private addresses. A path that loses datagrams gets ordinary packets.',
      larger:
        'less processor time for each byte, but a connection takes more than its share of a narrow link, and with `all` a lost datagram also delays more calls',
      smaller:
        'with `off`, every datagram is standard QUIC; with `@matrixai/quic`, transfers then reach about a third of the speed',
    }),
    'auto',
  ),
  collectAfterBytes: v.optional(
    size(
      { min: 0, max: 1024 * MiB },
      {
        what: 'During a transfer, the young generation of the JavaScript heap is collected whenever buffers have grown by this many bytes. That briefly sets the V8 flag `--expose-gc` in the process. 0 leaves collection to V8. `flotilla director` and `flotilla worker` default to 6 MiB.',
        larger: 'above about 12 MiB, and with 0, V8 starts full collections, whose pauses delay other calls',
        smaller: 'more collections, of less than a millisecond each',
      },
    ),
    0,
  ),
  halfOpenMax: v.optional(
    integer(
      { min: 1, max: 65_536 },
      {
        what: 'Largest number of incoming connections with an unfinished handshake. Further ones are dropped without an answer.',
        larger: 'a flood of connection attempts can use more memory, about 50 KiB for each',
        smaller: 'a flood of connection attempts keeps others from connecting sooner',
      },
    ),
    256,
  ),
  retryAboveHalfOpen: v.optional(
    integer(
      { min: 0, max: 65_536 },
      {
        what: 'When more handshakes than this are unfinished, new clients must first prove their address with a Retry packet.',
        larger: 'forged addresses can use up more of `halfOpenMax`',
        smaller: 'new connections need one more round trip under less load',
      },
    ),
    32,
  ),
  connectionsMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'Largest number of connections of one socket, outgoing and incoming.',
        larger: 'more memory in the worst case',
        smaller: 'peers are refused sooner',
      },
    ),
    4_096,
  ),
  earlyData: v.optional(
    flag({
      what: 'Send and accept 0-RTT data. It can be replayed, so only calls of idempotent methods are sent in it.',
      smaller: 'with `false`, a resumed connection needs one more round trip before its first call',
    }),
    true,
  ),
  connectionAgeMsMax: v.optional(
    duration(
      { min: 1_000, max: 30 * 24 * HOUR_MS, zero: 'off' },
      {
        what: 'Age at which a connection is replaced by a new one. No calls are lost.',
        larger: 'the native state of a connection can grow for longer',
        smaller: 'more handshakes',
      },
    ),
    HOUR_MS,
  ),
  certificateCheckMs: v.optional(
    duration(
      { min: 10, max: HOUR_MS },
      {
        what: 'Interval at which the certificates of open connections are checked for expiry and against the deny list.',
        larger: 'a denied peer stays connected for longer',
        smaller: 'more processor time',
      },
    ),
    5_000,
  ),
});

type Parsed = v.InferOutput<typeof transportSchema>;

/** The options for `createQuicEndpoint`, with all defaults filled in. */
export type TransportSettings = Omit<Parsed, 'protocol' | 'engine' | 'keepAliveMs' | 'streamWindowBytes'> & {
  readonly protocol: (typeof PROTOCOLS)[number];
  readonly engine: (typeof ENGINES)[number];
  readonly keepAliveMs: number;
  readonly streamWindowBytes: number;
};

/**
 * Fills in the defaults that follow from other options or from the environment.
 *
 * @param sharedWindowBytes the window of the connection that control and data share
 */
export function settleTransport(parsed: Parsed, sharedWindowBytes = parsed.connectionWindowBytes): TransportSettings {
  const { idleTimeoutMs } = parsed;
  return {
    ...parsed,
    protocol: parsed.protocol ?? fromEnvironment('FLOTILLA_PROTOCOL', PROTOCOLS),
    engine: parsed.engine ?? fromEnvironment('FLOTILLA_ENGINE', ENGINES),
    keepAliveMs: parsed.keepAliveMs ?? Math.min(10_000, idleTimeoutMs / 3),
    // A stream that nobody reads must leave room for the others of its connection.
    streamWindowBytes: parsed.streamWindowBytes ?? Math.min(4 * MiB, Math.floor(sharedWindowBytes / 4)),
  };
}

/** @throws FlotillaError `OPTION_INVALID` */
function fromEnvironment<Choice extends string>(variable: string, choices: readonly Choice[]): Choice {
  const given = process.env[variable] || 'auto';
  const known = choices.find((each) => each === given);
  if (known !== undefined) return known;
  const problem = `the environment variable ${variable} is ${JSON.stringify(given)}; allowed: ${choices.join(', ')}`;
  throw new FlotillaError('OPTION_INVALID', problem);
}
