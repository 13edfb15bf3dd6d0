import type { SendBuffer } from '../../base/index.js';
import {
  type Connection,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  type TrafficClass,
} from '../../transport/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { headersWithKey } from '../fairness-key.js';
import {
  appendMessage,
  type Compression,
  type CompressionPolicy,
  compressionOf,
  compressMessage,
} from '../messages/payload.js';
import { QUEUE_HEADER } from '../queue-budget.js';
import {
  beginFrame,
  encodeMethodName,
  endFrame,
  FLAG,
  FRAME,
  LANE_LENGTH_MAX,
  LANES_MAX,
  STREAM_KIND,
  wireTimeout,
  withdrawFrame,
  writeCallHead,
  writePreamble,
  writeTimestamp,
} from '../wire/frame.js';
import { type FrameFault, type FrameSink, RpcFrameReader } from '../wire/frame-reader.js';
import type { HelloAck } from '../wire/hello.js';
import { countedBytes, type EncodedMessage, encodedBytes } from '../wire/message.js';
import type { TimestampClock } from './timestamp-clock.js';

/** The client's side of a lane: a stream that stays open and carries the frames of many calls. */
export class ClientLane implements StreamHandler {
  readonly out: SendBuffer;
  readonly trafficClass: TrafficClass;
  private readonly stream: Stream;
  private readonly reader: RpcFrameReader;
  private readonly owner: ClientLaneOwner;
  /** All bytes that were ever written to the lane. */
  private queuedBytes: number;
  /** The number of requests that wait for the end of this event-loop iteration. */
  private batched = 0;

  constructor(stream: Stream, owner: ClientLaneOwner) {
    this.stream = stream;
    this.owner = owner;
    this.out = stream.out;
    this.queuedBytes = stream.out.length;
    this.trafficClass = stream.trafficClass;
    this.reader = new RpcFrameReader(stream, owner, LANE_LENGTH_MAX);
    stream.setHandler(this);
  }

  /** The offset of the next frame in the lane's byte stream. */
  position(): number {
    return this.queuedBytes;
  }

  /** Schedules the frame that begins at `mark`, after it was written. */
  written(mark: number, now: boolean): void {
    this.queuedBytes += this.out.end - this.out.start - mark;
    this.stream.flush(now);
  }

  /**
   * Like {@link written}, for a request. Requests are batched until the end of the event-loop iteration, but are
   * flushed immediately if there is only one and the client is not busy, or once they are half of `inFlight`. Otherwise
   * a busy client sends all its calls in one batch, and client and server alternately sit idle. With two batches, each
   * side works on one.
   *
   * @param isOnlyCall whether the connection has no other call
   * @param inFlight the client's in-flight calls on all connections; calls to several servers already form several
   *   batches
   */
  requested(mark: number, isOnlyCall: boolean, inFlight: number): void {
    this.batched = mark === 0 ? 1 : this.batched + 1;
    // A client that is busy with other servers probably makes more calls to this one in the same iteration.
    const expectsMore = inFlight >= BATCH_MIN && this.trafficClass === 'data';
    const now = (isOnlyCall && !expectsMore) || (this.batched >= BATCH_MIN && 2 * this.batched >= inFlight);
    if (now) this.batched = 0;
    this.written(mark, now);
  }

  /** Sends the preamble without waiting for the first frame. */
  announce(): void {
    this.stream.flush();
  }

  /** Withdraws the frame at a position. Returns false, and changes nothing, when a part of it was already sent. */
  withdraw(position: number): boolean {
    const mark = position - this.sentBytes();
    if (mark < 0) return false;
    withdrawFrame(this.out, mark);
    return true;
  }

  /** The number of bytes that the transport has accepted. */
  sentBytes(): number {
    return this.queuedBytes - this.out.length;
  }

  onData(data: Buffer, fin: boolean): void {
    this.owner.onBatch();
    const fault = this.reader.push(data, fin);
    if (fault === 'later') return;
    if (fault !== undefined) this.owner.onLaneFault(fault);
    else if (fin) this.owner.onLaneFault('ended');
  }

  onReset(): void {
    this.owner.onLaneFault('reset');
  }

  onStopped(): void {
    this.owner.onLaneFault('reset');
  }

  onDrained(): void {}
}

/** Sending a datagram costs about as much as this many calls in it. */
const BATCH_MIN = 16;

/** The part of a connection that receives the frames of its lanes and reply streams. */
export interface ClientLaneOwner extends FrameSink {
  /** Called before each batch of frames. */
  onBatch(): void;
  onLaneFault(fault: FrameFault | 'reset' | 'ended'): void;
}

/** The lanes of a client connection, one for control messages and several for data, and the frames that begin its calls. */
export class ClientLanes {
  readonly control: ClientLane;
  /** Only TCP connections have one. */
  readonly starter: StarterLane | undefined;
  /** Whether the connection leads from a worker's client to that worker. */
  isOwn = false;
  private readonly data: readonly ClientLane[];
  private readonly compression: CompressionPolicy;
  /** Until the server's hello has arrived, methods are called by name, without compression or a timestamp. */
  private readonly methodNumbers = new Map<string, number>();
  /** The server can relate timestamps to its own clock only after the hellos. */
  private hasHello = false;
  private readonly timestamps: TimestampClock;
  private cursor = 0;

  private constructor(
    control: ClientLane,
    data: readonly ClientLane[],
    starter: StarterLane | undefined,
    compression: CompressionPolicy,
    timestamps: TimestampClock,
  ) {
    this.timestamps = timestamps;
    this.starter = starter;
    this.control = control;
    this.data = data;
    this.compression = compression;
  }

  /**
   * Opens the control lane, which has to be the first stream of the connection, and `count` data lanes. Returns
   * `undefined` when the peer allows too few streams.
   */
  static open(
    connection: Connection,
    owner: ClientLaneOwner,
    count: number,
    compression: CompressionPolicy,
    timestamps: TimestampClock,
  ): ClientLanes | undefined {
    const control = openLane(connection, owner, 'control');
    const data: ClientLane[] = [];
    for (let i = 0; i < count; i++) {
      const lane = openLane(connection, owner, 'data');
      if (lane !== undefined) data.push(lane);
    }
    if (control === undefined || data.length < count) return undefined;
    // A single lane delivers all calls in order, which a second one would break.
    const hasStarter = connection.protocol === 'tcp' && count > 1 && 1 + count < LANES_MAX;
    const starter = hasStarter ? new StarterLane(connection, owner, data[0] as ClientLane) : undefined;
    return new ClientLanes(control, data, starter, compression, timestamps);
  }

  /** Whether the data lane of the latest request has unsent bytes. */
  get hasPendingFrame(): boolean {
    return (this.data[this.cursor] as ClientLane).out.length > 0;
  }

  onHello({ methods }: HelloAck): void {
    for (const [number, name] of methods.entries()) this.methodNumbers.set(name, number);
    this.hasHello = true;
  }

  /** The lane for requests that must arrive in order. Low-priority writes have a header, and must not delay the others. */
  fixed(hasHeaders: boolean): ClientLane {
    return this.data.at(hasHeaders ? -1 : 0) as ClientLane;
  }

  /**
   * The data lane for the next request. All requests of one event-loop iteration use the same lane, which saves native
   * calls. The next iteration uses the next lane, so that a lost packet only delays the calls of its own iteration.
   *
   * @param isOnlyCall whether the connection has no other call. It then has none to wait behind, and keeps the last
   *   lane, which the receiver checks first
   */
  next(isOnlyCall = false): ClientLane {
    const lane = this.data[this.cursor] as ClientLane;
    if (isOnlyCall || lane.out.length > 0) return lane;
    this.cursor = (this.cursor + 1) % this.data.length;
    return this.data[this.cursor] as ClientLane;
  }

  /**
   * Appends a REQUEST frame.
   *
   * @throws RpcError `INPUT_INVALID` (headers), leaving a partial frame in `out`
   */
  writeRequest(
    out: SendBuffer,
    id: number,
    method: MethodRef,
    encoded: EncodedMessage,
    options: CallOptions | undefined,
    deadlineMs: number,
    nowMs: number,
  ): void {
    const { algorithm, aboveBytes } = this.compression;
    const isCompressed = countedBytes(encoded) > compressAboveBytes(options, aboveBytes);
    const compressed = isCompressed ? compressMessage(encoded, algorithm) : undefined;
    const flags = compressed === undefined ? 0 : FLAG.COMPRESSED;
    const mark = this.begin(out, FRAME.REQUEST, flags, id, method, options, deadlineMs, nowMs);
    if (compressed === undefined) appendMessage(out, encoded);
    else out.append(compressed);
    endFrame(out, mark);
  }

  /** Appends an OPEN frame. @throws RpcError `INPUT_INVALID` (headers) */
  writeOpen(
    out: SendBuffer,
    id: number,
    method: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    nowMs: number,
  ): void {
    const flag = method.lacksRequest === true ? FLAG.NO_REQUEST : FLAG.HAS_REQUEST;
    const flags = method.lacksRequest === undefined ? 0 : flag;
    endFrame(out, this.begin(out, FRAME.OPEN, flags, id, method, options, deadlineMs, nowMs));
  }

  /** How the messages of a call with its own stream are compressed. */
  compressionOf({ definition }: MethodRef, options: CallOptions | undefined): Compression {
    const aboveBytes = compressAboveBytes(options, compressionOf(this.compression, definition).aboveBytes);
    return { algorithm: this.compression.algorithm, aboveBytes };
  }

  private begin(
    out: SendBuffer,
    type: number,
    payloadFlags: number,
    id: number,
    { name, partition }: MethodRef,
    options: CallOptions | undefined,
    deadlineMs: number,
    nowMs: number,
  ): number {
    const number = this.methodNumbers.get(name);
    let headers = options === undefined ? undefined : headersWithKey(name, options);
    if (options?.queueBudget !== undefined) {
      headers = Object.assign({}, headers, { [QUEUE_HEADER]: options.queueBudget.header(nowMs) });
    }
    let flags = payloadFlags | (number === undefined ? FLAG.NAMED : 0) | (headers === undefined ? 0 : FLAG.HEADERS);
    if (this.isOwn && options?.context !== undefined) flags |= FLAG.NESTED;
    const sentMs = this.hasHello ? this.timestamps.ofCall(nowMs) : Number.NaN;
    const hasTimestamp = !Number.isNaN(sentMs);
    const mark = beginFrame(out, type, hasTimestamp ? flags | FLAG.TIMESTAMP : flags, id);
    if (hasTimestamp) writeTimestamp(out, sentMs);
    writeCallHead(out, wireTimeout(deadlineMs, nowMs), number ?? nameBytes(name), headers, partition);
    return mark;
  }
}

/**
 * A data lane on the control link of a TCP connection, so that the first calls need not wait for the handshake of the data
 * link. Control messages cannot overtake its bytes, so it carries only a few small requests and is then never used again.
 */
class StarterLane {
  private readonly connection: Connection;
  private readonly owner: ClientLaneOwner;
  private readonly successor: ClientLane;
  private lane: ClientLane | undefined;
  private callsLeft = STARTER_CALLS_MAX;

  /** @param successor a lane of the data link */
  constructor(connection: Connection, owner: ClientLaneOwner, successor: ClientLane) {
    this.connection = connection;
    this.owner = owner;
    this.successor = successor;
  }

  /** Returns the lane if it may carry a request. After one that it may not, no later request does, so none overtakes. */
  take(input: EncodedMessage): ClientLane | undefined {
    if (this.callsLeft === 0) return undefined;
    if ((this.lane?.position() ?? 0) + encodedBytes(input) > STARTER_BYTES_MAX) {
      this.callsLeft = 0;
      return undefined;
    }
    // The second call opens the data link. A process that makes only one would exit during that handshake.
    if (this.lane === undefined) this.lane = openLane(this.connection, this.owner, 'data', 'control');
    else this.successor.announce();
    this.callsLeft = this.lane === undefined ? 0 : this.callsLeft - 1;
    return this.lane;
  }
}

/** The first call, and one for each round trip of the data link's handshake. This also bounds the bytes of the replies. */
const STARTER_CALLS_MAX = 4;
const STARTER_BYTES_MAX = 16 * 1024;

/** @param linkClass over TCP, the class whose link carries the lane */
function openLane(
  connection: Connection,
  owner: ClientLaneOwner,
  trafficClass: 'control' | 'data',
  linkClass = trafficClass,
): ClientLane | undefined {
  const stream = connection.openStream(linkClass, SILENT_STREAM_HANDLER);
  if (stream === undefined) return undefined;
  if (linkClass !== trafficClass) stream.setClass(trafficClass);
  const isControl = trafficClass === 'control';
  writePreamble(stream.out, isControl ? STREAM_KIND.CONTROL_LANE : STREAM_KIND.DATA_LANE, isControl ? 0 : 1);
  const lane = new ClientLane(stream, owner);
  // Over TCP, the first byte of a class costs a TLS handshake, and many connections only ever carry control calls. So
  // there the preamble is sent with the lane's first frame.
  if (connection.protocol !== 'tcp') stream.flush();
  return lane;
}

const methodNames = new Map<string, Buffer>();

function nameBytes(name: string): Buffer {
  let encoded = methodNames.get(name);
  if (encoded === undefined) {
    encoded = encodeMethodName(name);
    if (methodNames.size < 4_096) methodNames.set(name, encoded);
  }
  return encoded;
}

/** The size above which the messages of a call are compressed. */
function compressAboveBytes(options: CallOptions | undefined, defaultBytes: number): number {
  const compress = options?.compress;
  if (compress === undefined) return defaultBytes;
  if (typeof compress === 'number') return compress;
  return compress ? 0 : Number.POSITIVE_INFINITY;
}
