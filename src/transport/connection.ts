import type { PeerIdentity, Reason, SendBuffer, SocketAddress } from '../base/index.js';

/**
 * The states follow each other in this order:
 *
 * - `connecting`: the handshake is in progress
 * - `early`: the handshake is in progress, and a client may send 0-RTT data; not every connection has this state
 * - `open`: the handshake is complete, or on a server far enough to receive 0-RTT data
 * - `closed`: either side has closed the connection, or it failed
 */
export type ConnectionState = 'connecting' | 'early' | 'open' | 'closed';

export interface Connection {
  /** Whether this side made the connection. */
  readonly initiator: boolean;
  readonly local: SocketAddress;
  readonly remote: SocketAddress;
  readonly state: ConnectionState;
  /** `tcp` for TLS over TCP. Default: `quic`. */
  readonly protocol?: 'quic' | 'tcp';
  /** Whether a session ticket has shortened the handshake. */
  readonly resumed: boolean;
  /**
   * On a client: whether 0-RTT data was offered. On a server: whether bytes that arrive now are 0-RTT data, which may
   * be a replay. A server has to read it when a request arrives, because it becomes false when the handshake is
   * complete.
   */
  readonly earlyData: boolean;
  /**
   * The identity in the peer's certificate, known when `onOpen` comes in state `open`. After a resumption it is the
   * identity of the original handshake.
   */
  readonly peer: PeerIdentity | undefined;
  /**
   * When a packet of the peer last arrived, in time of the node's clock; until then, when the connection was made. A peer
   * that sends packets is alive, however long its answers take. Without it, only the data of streams counts as a sign of life.
   */
  readonly heardMs?: number;
  /** Suspends the idle timeout until this time of the node's clock, because the peer is known to be alive but cannot send. */
  keepOpen?(untilMs: number): void;
  /** The smoothed round-trip time in milliseconds; 0 before the first sample. */
  rttMs(): number;
  /**
   * Bytes that were written to streams and that the transport has not accepted yet. What it has accepted, and not sent,
   * is at most a congestion window.
   */
  readonly unsentBytes: number;
  /**
   * Opens a stream in state `early` or `open`. The peer learns of it with its first byte.
   *
   * @returns `undefined` in another state, and when the peer allows no further stream
   */
  openStream(
    trafficClass: TrafficClass,
    handler: StreamHandler,
    options?: { readonly unidirectional?: boolean },
  ): Stream | undefined;
  /** How many streams of each kind this side may open now. Only transports over a network have it. */
  streamsLeft?(): StreamsLeft;
  /** The size of the datagrams to the peer, once the handshake is complete. Only transports over a network have it. */
  readonly datagramSize?: DatagramSize | undefined;
  /** Names the probable cause of a handshake that is not complete after `waitedMs`. */
  whyNotOpen?(waitedMs: number): string;
  /** Closes with an application error code (0: none) and a short reason. Both reach the peer. Idempotent. */
  close(code: number, reason: string): void;
}

/** The UDP payload of a connection's datagrams. It follows what the path carries. */
export interface DatagramSize {
  readonly bytes: number;
  /** The size on a path that carries everything. */
  readonly bytesMax: number;
  /** False while the connection searches for a larger size, which needs large messages to make progress. */
  readonly isSettled: boolean;
}

export interface StreamsLeft {
  readonly bidirectional: number;
  readonly unidirectional: number;
}

/** One stream of a connection. After the end of the stream or its connection, all methods do nothing. */
export interface Stream {
  /** The QUIC stream id (RFC 9000, section 2.1). */
  readonly id: number;
  /**
   * The side that opens the stream chooses its class. The other side begins with `data` and calls `setClass` when it
   * has read the preamble.
   */
  readonly trafficClass: TrafficClass;
  setClass(trafficClass: TrafficClass): void;
  /** Replaces the handler, for example when the preamble has told what the stream is for. */
  setHandler(handler: StreamHandler): void;
  /** Frames are encoded into this buffer. They leave after a call of `flush`. */
  readonly out: SendBuffer;
  /**
   * Sends the buffered bytes at the end of this turn of the event loop, together with everything else that was written
   * in it. With `now` they are sent at once, which suits the only message in flight on an idle connection.
   */
  flush(now?: boolean): void;
  /** Sends FIN after the buffered bytes. */
  end(): void;
  /** Drops unsent bytes and tells the peer with `code` that no more will come (RESET_STREAM). */
  reset(code: number): void;
  /** Asks the peer with `code` not to send more (STOP_SENDING). The handler gets no further data. */
  stop(code: number): void;
  /**
   * Whether the time is used up that the connection may read in this turn of the event loop. A handler asks when it has done
   * something that took long. If so, it calls {@link putBack} and returns. A transport has both methods or neither; without
   * them, handlers process each chunk whole.
   */
  isTurnOver?(): boolean;
  /**
   * Called within `onData`, with the end of the data and its `fin`. The handler gets them again in a later turn, before
   * anything else of the stream. The data is copied.
   */
  putBack?(rest: Buffer, fin: boolean): void;
  /**
   * Counts memory that the handler uses for a message which has arrived in part, or frees it with a negative number. The end
   * of the stream frees the rest. Returns false, and counts nothing, when the connection may not use so much. Without it, only
   * the maximum size of a message limits this memory.
   */
  keep?(bytes: number): boolean;
  /**
   * Called within `onData` when the data has completed a message of some kilobytes and ends with a whole message. The sender then
   * does not wait for room, so the acknowledgement may leave with the answer.
   */
  longMessageEnded?(): void;
  /** Stops calls of `onData`. Unread bytes stay in the transport, whose flow control then stops the peer. */
  pause(): void;
  resume(): void;
}

export interface ConnectionHandler {
  /**
   * The connection can be used. A client that may send 0-RTT data gets two calls: the first in state `early`, when
   * `connection.peer` is not known yet, and the second in state `open`. In all other cases there is one, in state
   * `open`.
   */
  onOpen(connection: Connection): void;
  /** The peer opened a stream. Returns the handler that gets its data. */
  onStream(connection: Connection, stream: Stream): StreamHandler;
  /**
   * The connection has ended. This comes exactly once, also when `onOpen` never came. The handlers of its streams are
   * not called any more.
   */
  onClosed(connection: Connection, reason: CloseReason): void;
  /**
   * The connection still works, but the side that made it should replace it, for example because its keys have protected many
   * packets. It is repeated about once a second, and only that side gets it.
   */
  onWornOut?(connection: Connection): void;
}

export interface StreamHandler {
  /**
   * Bytes have arrived. `data` is valid only during this call, so the handler has to copy what it keeps. With `fin`
   * nothing follows; `data` may be empty then.
   */
  onData(data: Buffer, fin: boolean): void;
  /** The peer reset its side with `code`. No more data will come. */
  onReset(code: number): void;
  /** The peer will not read more. Unsent bytes were dropped. */
  onStopped(code: number): void;
  /** Unsent bytes fell from above `streamBufferHighWaterBytes` to `streamBufferLowWaterBytes` or less. */
  onDrained(): void;
}

export interface CloseReason {
  /**
   * What ended the connection: this side, the peer, silence (an idle timeout or a handshake timeout), or an error of
   * the transport.
   */
  readonly by: 'local' | 'peer' | 'timeout' | 'transport';
  /** The application error code of the close (0: none), or the QUIC transport error if `by` is `transport`. */
  readonly code: number;
  /** A description in one line. */
  readonly message: string;
  /** The fitting row of the error table, for example `UNAUTHENTICATED` for a certificate that was refused. */
  readonly reason: Reason;
  /** Whether the connection had been in state `open`. */
  readonly wasOpen: boolean;
}

/**
 * The kind of a message. It decides on the stream, the priority and the limits that the message gets (see "Traffic
 * classes" in the concepts of the book). `control` never waits for the others. `bulk` leaves last, and only up to a
 * quantum in each turn of the event loop.
 */
export type TrafficClass = 'control' | 'data' | 'bulk';

export const TRAFFIC_CLASSES: readonly TrafficClass[] = ['control', 'data', 'bulk'];

/** Ignores everything. It stands in until a stream has its handler, and again after the stream's end. */
export const SILENT_STREAM_HANDLER: StreamHandler = {
  onData: nothing,
  onReset: nothing,
  onStopped: nothing,
  onDrained: nothing,
};

/** Ignores everything. It stands in until a connection has its handler, and again after the connection's end. */
export const SILENT_CONNECTION_HANDLER: ConnectionHandler = {
  onOpen: nothing,
  onStream: () => SILENT_STREAM_HANDLER,
  onClosed: nothing,
};

function nothing(): void {}
