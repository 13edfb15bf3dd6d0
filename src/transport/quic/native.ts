import { isError } from '../../base/index.js';

/**
 * What the driver needs from a sans-I/O QUIC implementation. Both engines are bindings of quiche: `addon.ts` wraps
 * Flotilla's own, and `matrixai.ts` wraps `@matrixai/quic`.
 */
export interface Engine {
  readonly name: EngineName;
  /** @throws Error if BoringSSL cannot use the certificates or the key */
  configure(settings: NativeSettings): NativeConfig;
  /** Writes the Retry packet that answers an Initial packet with the ids `scid` and `dcid`, and returns its size. */
  retry(scid: Uint8Array, dcid: Uint8Array, newId: Uint8Array, token: Uint8Array, out: Buffer): number;
}

export type EngineName = 'addon' | 'matrixai';

export type CongestionControl = 'cubic' | 'reno' | 'bbr';

export interface NativeSettings {
  /** As PEM. No other CA is trusted. */
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  /** Whether the peer must have a certificate from one of the CAs. */
  readonly verifiesPeer: boolean;
  readonly signatureAlgorithms: string;
  readonly alpn: string;
  readonly earlyData: boolean;
  readonly congestionControl: CongestionControl;
  readonly idleTimeoutMs: number;
  readonly packetBytes: number;
  readonly connectionWindowBytes: number;
  readonly streamWindowBytes: number;
  readonly streamsMax: number;
  /** How many DATAGRAM frames may be queued in each direction. */
  readonly datagramQueueLength: number;
}

export interface NativeConfig {
  setTicketKey(key: Uint8Array): void;
  connect(serverName: string, id: Uint8Array): NativeConnection;
  /** @param originalId the client's first id, after a Retry */
  accept(id: Uint8Array, originalId?: Uint8Array, resetToken?: Buffer): NativeConnection;
}

/**
 * A quiche connection. It has one path and knows no addresses. Undocumented methods map directly to quiche's, and throw
 * errors whose message is the name of quiche's error. Buffers must not be empty, and are not retained.
 */
export interface NativeConnection {
  /** Whether one call of `recv` or `send` can handle several datagrams. */
  readonly batches: boolean;
  /** Whether the pacer backdates packets; see `PacerPadding`. */
  readonly backdatesPackets: boolean;
  /** Whether the last `streamRecv` reached the end of its stream. */
  readonly wasFin: boolean;
  /** False if the engine knows that the peer has not stopped any stream so far. */
  readonly mayHaveStops: boolean;
  /**
   * Overwrites the datagrams, and returns how many bytes it processed: at least one datagram, but not all if they take
   * too long. If it throws because of a protocol error by the peer, `localError` returns that error.
   *
   * @param segmentBytes the size of each datagram but the last; without it, or without `batches`, the buffer is one
   *   datagram
   */
  recv(datagrams: Buffer, segmentBytes?: number): number;
  /**
   * Returns how many bytes it has written, or 0 if there is nothing to send.
   *
   * @param segmentBytes as for `recv`
   */
  send(out: Buffer, segmentBytes?: number): number;
  /** In milliseconds, rounded down; `null` without a timer. */
  timeout(): number | null;
  /** Returns false if no quiche timer was due. */
  onTimeout(): boolean;
  /** Closes with an application error. */
  close(code: number, reason: Buffer): void;
  /** Frees the connection's memory, if the engine can. No other method may be called afterwards. */
  free(): void;
  sendAckEliciting(): void;
  /** Returns how many bytes were accepted. */
  streamSend(id: number, data: Uint8Array, fin: boolean): number;
  /** Sends FIN without data, and returns whether it was accepted. */
  streamEnd(id: number): boolean;
  /** Returns the number of bytes, or -1 if the stream is not readable. */
  streamRecv(id: number, out: Buffer): number;
  streamCapacity(id: number): number;
  streamReadable(id: number): boolean;
  streamFinished(id: number): boolean;
  streamPriority(id: number, urgency: number, incremental: boolean): void;
  streamShutdown(id: number, direction: typeof SHUTDOWN_READ | typeof SHUTDOWN_WRITE, code: number): void;
  readable(): number[];
  /** The id of the only readable stream, {@link READABLE_NONE} or {@link READABLE_UNKNOWN}. */
  soleReadable(): number;
  peerStreamsLeftBidi(): number;
  peerStreamsLeftUni(): number;
  dgramSend(data: Buffer): void;
  dgramRecv(): Buffer | null;
  dgramPurgeOutgoing(): void;
  dgramSendQueueLen(): number;
  /** 0 if the peer does not accept DATAGRAM frames. */
  dgramMaxWritableLen(): number;
  isDgramSendQueueFull(): boolean;
  /** Only on a client, before its first `send`. */
  setSession(session: Uint8Array): void;
  session(): Uint8Array | null;
  peerCertChain(): Uint8Array[];
  destinationId(): Uint8Array;
  maxSendUdpPayloadSize(): number;
  localError(): NativeConnectionError | null;
  peerError(): NativeConnectionError | null;
  stats(): NativeStats;
  pathStats(): NativePathStats | null;
  isEstablished(): boolean;
  isResumed(): boolean;
  isInEarlyData(): boolean;
  isReadable(): boolean;
  isDraining(): boolean;
  isClosed(): boolean;
  isTimedOut(): boolean;
}

export interface NativeConnectionError {
  readonly isApp: boolean;
  readonly errorCode: number;
  readonly reason: Uint8Array | string;
}

export interface NativePathStats {
  /** In milliseconds. */
  readonly rtt: number;
  readonly cwnd: number;
  readonly pmtu: number;
}

export interface NativeStats {
  readonly recv: number;
  readonly sent: number;
  readonly lost: number;
  readonly lostBytes: number;
  readonly peerInitialMaxStreamsBidi: number;
  readonly peerInitialMaxStreamsUni: number;
}

export const READABLE_NONE = -1;
/** Several streams are readable, or the engine has no cheap way to check. */
export const READABLE_UNKNOWN = -2;

/** The directions of `streamShutdown`. */
export const SHUTDOWN_READ = 0;
export const SHUTDOWN_WRITE = 1;

/**
 * Returns the code of a peer's RESET_STREAM if `error` reports one. Engine errors have only a message:
 *
 * - `StreamReset(<code>)` reports a RESET_STREAM. `streamRecv` throws it once.
 * - `StreamStopped(<code>)` reports a STOP_SENDING, which quiche has already answered with RESET_STREAM. `streamSend`
 *   and `streamCapacity` throw it until quiche releases the stream.
 * - `InvalidStreamState(<id>)` means that quiche has released the stream.
 */
export function resetCodeIn(error: unknown): number | undefined {
  return codeIn(error, /^StreamReset\((\d+)\)/);
}

/** Returns the code of a peer's STOP_SENDING if `error` reports one; see {@link resetCodeIn}. */
export function stopCodeIn(error: unknown): number | undefined {
  return codeIn(error, /^StreamStopped\((\d+)\)/);
}

/** Whether `error` reports that quiche has released the stream; see {@link resetCodeIn}. */
export function isStreamGone(error: unknown): boolean {
  return isError(error) && error.message.startsWith('InvalidStreamState');
}

function codeIn(error: unknown, pattern: RegExp): number | undefined {
  const match = isError(error) ? pattern.exec(error.message) : null;
  return match === null ? undefined : Number(match[1]);
}
