import * as v from 'valibot';
import { LIMITS } from '../../base/index.js';
import { CONNECTIONS_PER_PEER } from '../connection-limits.js';
import { choice, choiceFromEnvironment, duration, flag, integer, size, sizeOr } from './field.js';

const KiB = 2 ** 10;
const MiB = 2 ** 20;
const HOUR_MS = 3_600_000;

const PROTOCOLS = ['auto', 'quic', 'tcp'] as const;
const ENGINES = ['auto', 'addon', 'matrixai'] as const;

/** Options of the connections between nodes. */
export const transportSchema = v.strictObject({
  protocol: v.optional(
    choice(PROTOCOLS, {
      what: '`auto` uses QUIC, and falls back to TLS over TCP on the same port number if no QUIC engine loads or UDP is blocked. `quic` opens no TCP port and requires an engine. With `tcp` there is no 0-RTT, and a lost packet delays all streams of its connection.',
      defaultText: 'auto, or `FLOTILLA_PROTOCOL` if set',
    }),
  ),
  engine: v.optional(
    choice(ENGINES, {
      what: 'QUIC implementation: `addon` (built by `flotilla engine build`) or `matrixai` (the package `@matrixai/quic`). `auto` prefers the addon. Startup fails if a named engine does not load.',
      defaultText: 'auto, or `FLOTILLA_ENGINE` if set',
    }),
  ),
  congestionControl: v.optional(
    choice(['auto', 'cubic', 'reno', 'bbr'], {
      what: 'Congestion control algorithm. `auto` is `bbr` for bulk connections and directors on paths with an RTT of 10 ms or more, and otherwise `cubic`. `bbr` tolerates random packet loss; it is BBRv2 with the addon and BBRv1 with `@matrixai/quic`.',
    }),
    'auto',
  ),
  idleTimeoutMs: v.optional(
    duration(
      { min: 100, max: HOUR_MS },
      { what: 'Time without packets after which a connection is closed. The lower value of the two sides applies.' },
    ),
    30_000,
  ),
  keepAliveMs: v.optional(
    duration(
      { min: 1, max: HOUR_MS, zero: 'off' },
      {
        what: 'Idle time before the connecting side sends a keep-alive packet. Must be below `idleTimeoutMs`; keep it below the timeout of any NAT on the path.',
        defaultText: '10000, at most `idleTimeoutMs / 3`',
      },
    ),
  ),
  handshakeTimeoutMs: v.optional(
    duration(
      { min: 100, max: 60_000 },
      {
        what: 'Time without progress after which a handshake fails. An overloaded node, and a repeated attempt to reach one, get more time.',
      },
    ),
    5_000,
  ),
  datagramBytesMax: v.optional(
    sizeOr(
      ['auto'],
      { min: LIMITS.initialDatagramBytesMin, max: LIMITS.datagramBytesLoopback },
      {
        what: 'Maximum datagram size. `auto` is 65507 on loopback and 1350 elsewhere. On a path with a smaller MTU, a connection reduces its size automatically, down to 1200.',
      },
    ),
    'auto',
  ),
  connectionWindowBytes: v.optional(
    size(
      { min: 64 * KiB, max: 256 * MiB },
      {
        what: 'Receive window of a connection. It limits the bytes per round trip.',
      },
    ),
    16 * MiB,
  ),
  streamWindowBytes: v.optional(
    size(
      { min: 16 * KiB, max: 256 * MiB },
      {
        what: 'Receive window of one stream; at most `connectionWindowBytes`.',
        larger: 'a paused stream holds more memory',
        defaultText: '4194304, at most 25 % of the connection window',
      },
    ),
  ),
  streamsMax: v.optional(
    integer(
      { min: 8, max: 100_000 },
      {
        what: 'Maximum number of open streams per connection, counted separately for bidirectional and unidirectional ones. Further streaming calls fail with `STREAM_LIMIT`. Workers add 50 % of `rpc.serverStreamsMax` to the default.',
      },
    ),
    1_024,
  ),
  socketBufferBytes: v.optional(
    size(
      { min: 0, max: 1024 * MiB },
      {
        what: 'Send and receive buffer size to request for each socket; 0 keeps the system default. The kernel may grant less.',
        smaller: 'bursts of datagrams are dropped',
      },
    ),
    4 * MiB,
  ),
  segmentation: v.optional(
    flag({
      what: 'Use UDP GSO and GRO, which save CPU time on transfers. Needs Linux x64 or arm64, and the optional dependency `@koromix/koffi-linux-*`.',
    }),
    true,
  ),
  longPackets: v.optional(
    choice(['auto', 'off', 'bulk', 'directors', 'all'], {
      what: 'Which connections send long packets (up to 16 KB, split over several datagrams), a non-standard extension: `bulk` connections, also those between `directors`, or `all`. `auto` is `off` with the addon; with `@matrixai/quic` it covers `bulk` connections, and busy ones from clients to workers. They save CPU time, but take more than a fair share of a slow link. They need `segmentation`, this option on both sides, and private addresses. Lossy paths get standard packets.',
    }),
    'auto',
  ),
  collectAfterBytes: v.optional(
    size(
      { min: 0, max: 1024 * MiB },
      {
        what: 'During transfers, force a young-generation garbage collection whenever buffers have grown by this much; 0 leaves collection to V8. This briefly sets the V8 flag `--expose-gc`. `flotilla director` and `flotilla worker` default to 6 MiB.',
        larger: 'full collections delay other calls (above about 12 MiB, and also with 0)',
      },
    ),
    0,
  ),
  halfOpenMax: v.optional(
    integer(
      { min: 1, max: 65_536 },
      { what: 'Maximum number of unfinished incoming handshakes. Further attempts are dropped silently.' },
    ),
    256,
  ),
  retryAboveHalfOpen: v.optional(
    integer(
      { min: 0, max: 65_536 },
      {
        what: 'Number of unfinished handshakes above which new clients must validate their address with a QUIC Retry, which costs a round trip.',
      },
    ),
    32,
  ),
  connectionsMax: v.optional(
    integer(
      { min: 1, max: 1_000_000 },
      {
        what: 'Maximum number of incoming and outgoing connections per socket.',
        defaultText:
          '32768, but on directors and workers at most 4 per MiB of memory (at least 4096, and twice `rpc.connectionsPerPeerMax`)',
      },
    ),
    2 * CONNECTIONS_PER_PEER.max,
  ),
  earlyData: v.optional(
    flag({
      what: 'Send and accept 0-RTT data, which saves a round trip on resumed connections. It can be replayed, so only idempotent calls use it.',
    }),
    true,
  ),
  connectionAgeMsMax: v.optional(
    duration(
      { min: 1_000, max: 30 * 24 * HOUR_MS, zero: 'off' },
      {
        what: 'Age at which a connection is replaced, to bound its native memory. In-flight calls finish on the old connection, and streams with `resume` move.',
      },
    ),
    HOUR_MS,
  ),
  certificateCheckMs: v.optional(
    duration(
      { min: 10, max: HOUR_MS },
      {
        what: 'Interval at which the certificates of open connections are checked for expiry and against the deny list. A connection whose CA is no longer trusted takes calls for about this long.',
      },
    ),
    5_000,
  ),
});

type ParsedTransport = v.InferOutput<typeof transportSchema>;

/** The options for `createQuicEndpoint`, with all defaults filled in. */
export type TransportSettings = Omit<ParsedTransport, 'protocol' | 'engine' | 'keepAliveMs' | 'streamWindowBytes'> & {
  readonly protocol: (typeof PROTOCOLS)[number];
  readonly engine: (typeof ENGINES)[number];
  readonly keepAliveMs: number;
  readonly streamWindowBytes: number;
};

/**
 * Fills in the defaults that depend on other options or on the environment.
 *
 * @param sharedWindowBytes the window of the connection that control and data share
 */
export function resolveTransport(
  parsed: ParsedTransport,
  sharedWindowBytes = parsed.connectionWindowBytes,
): TransportSettings {
  const { idleTimeoutMs } = parsed;
  return {
    ...parsed,
    protocol: parsed.protocol ?? choiceFromEnvironment('FLOTILLA_PROTOCOL', PROTOCOLS, 'auto'),
    engine: parsed.engine ?? choiceFromEnvironment('FLOTILLA_ENGINE', ENGINES, 'auto'),
    keepAliveMs: parsed.keepAliveMs ?? Math.min(10_000, idleTimeoutMs / 3),
    // An unread stream must not use up the window of its connection.
    streamWindowBytes: parsed.streamWindowBytes ?? Math.min(4 * MiB, Math.floor(sharedWindowBytes / 4)),
  };
}
