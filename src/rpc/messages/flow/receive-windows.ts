import { type Clock, LIMITS, type RpcError } from '../../../base/index.js';
import type { Connection } from '../../../transport/index.js';
import { FRAME } from '../../wire/frame.js';
import { dropped } from '../heap-claim.js';
import type { ConnectionMemory } from './connection-memory.js';

/**
 * Sizes the receive windows of the streams of one connection. While few messages are unread, each stream has a wide window, so
 * it starts at full speed and a short one never waits. When many are, all windows shrink to the minimum, and only streams that
 * are being read get more. A thousand paused streams therefore cost little more than a thousand messages.
 */
export class ReceiveWindows {
  readonly clock: Clock;
  /** Sends a frame on the control lane. */
  readonly sendFrame: (type: number, callId: number, amount?: number) => void;
  /** The window in this side's hello. */
  readonly wideBytes: number;
  /** How far each stream of the peer may send ahead of its credit. */
  windowBytes: number;
  /** `undefined` before the peer's hello, and after the connection's end. */
  throttle: Throttle | undefined;
  unreadBytes = 0;
  /** The open streams. */
  readonly streams = new Set<ReceivingStream>();
  private readonly connection: Connection;
  private readonly memory: ConnectionMemory;
  /** The part of `unreadBytes` that belongs to streams that have ended. */
  private endedBytes = 0;
  private isClosed = false;

  constructor(clock: Clock, connection: Connection, memory: ConnectionMemory, sendFrame: ReceiveWindows['sendFrame']) {
    this.clock = clock;
    this.connection = connection;
    this.memory = memory;
    this.sendFrame = sendFrame;
    // Credit also covers the sender's buffer and the reader's queue, so it limits throughput no more than the transport does.
    const transportBytes = connection.streamWindowBytes ?? LIMITS.messageBytesDefault;
    this.wideBytes = transportBytes + LIMITS.streamBufferHighWaterBytes + BACKLOG_BYTES;
    this.windowBytes = this.wideBytes;
  }

  get isOfClient(): boolean {
    return this.connection.initiator;
  }

  /** The most credit that a stream may get in advance. It falls to 0 as the node's unread messages grow. */
  get advanceBytesMax(): number {
    const { windowedBytesMax: bytesMax, nodeUnreadBytes } = this.memory;
    return Math.max(0, Math.min(this.wideBytes - this.windowBytes, (bytesMax * SCARCE_SHARE - nodeUnreadBytes) / 4));
  }

  /** The time for which credit in advance should last: several round trips, including the delays of both event loops. */
  get advanceMs(): number {
    return 4 * (this.connection.rttMs() + LOOP_DELAY_MS);
  }

  start(throttle: Throttle): void {
    this.throttle = throttle;
    for (const stream of this.streams) stream.update();
  }

  /** Records messages that begin (positive) or cease (negative) to wait for their reader. */
  countUnread(bytes: number): void {
    if (this.isClosed) return;
    this.unreadBytes += bytes;
    this.memory.countUnread(bytes);
  }

  /**
   * Keeps counting the backlog of a stream that has ended, or any number of short streams could arrive in full. Returns the
   * function that ends this, which is also called if the program drops the stream without reading it.
   */
  retain(stream: ReceivingStream): () => void {
    const bytes = stream.unreadBytes;
    const token = {};
    const release = (): void => {
      dropped.unregister(token);
      this.endedBytes -= bytes;
      this.countUnread(-bytes);
      this.resize();
    };
    this.endedBytes += bytes;
    this.countUnread(bytes);
    dropped.register(stream, release, token);
    return release;
  }

  /** Narrows the windows at a limit, and widens them at half of it. */
  resize(): void {
    if (this.throttle === undefined) return;
    const windowBytes = Math.max(this.windowAt(1 / 2), Math.min(this.windowBytes, this.windowAt(1)));
    if (windowBytes === this.windowBytes) return;
    this.windowBytes = windowBytes;
    if (this.throttle === 'credit') this.sendFrame(FRAME.WINDOW, 0, this.windowBytes);
    // Credit that was too little to report may be all that a sender has now.
    for (const stream of this.streams) stream.update();
  }

  /**
   * Bounds a client's memory, because each stream may exceed its window by one message of any size. A server reserves memory for
   * each message instead.
   */
  enforceLimit(): void {
    if (this.unreadBytes <= LIMITS.unreadBytesMax || !this.isOfClient) return;
    const bytesMax = Math.max(LIMITS.unreadBytesMax, this.connection.buffers?.budget.bytesMax ?? 0);
    while (this.unreadBytes - this.endedBytes > bytesMax) {
      stalestOf(this.streams)?.evict(this.memory.reject('the messages of slow readers', { maybeExecuted: true }));
    }
  }

  close(): void {
    this.throttle = undefined;
    this.countUnread(-this.unreadBytes);
    this.isClosed = true;
  }

  /** The window that the unread messages allow if all limits are multiplied by `scale`. */
  private windowAt(scale: number): number {
    const { windowedBytesMax: bytesMax, nodeUnreadBytes } = this.memory;
    // Uploads then stay with their clients until their handlers begin to read. A client's reader begins with its call.
    if (nodeUnreadBytes > scale * bytesMax * SCARCE_SHARE && !this.isOfClient) return 0;
    const isNarrow =
      nodeUnreadBytes > scale * Math.min(bytesMax * WIDE_SHARE, NODE_WIDE_BYTES_MAX) ||
      this.unreadBytes > scale * WIDE_STREAMS * this.wideBytes;
    return isNarrow ? LIMITS.streamWindowBytesMin : this.wideBytes;
  }
}

/** What slows the peer's producers: credit or, if a client uses none, the transport's flow control. */
type Throttle = 'credit' | 'transport';

export interface ReceivingStream {
  readonly unreadBytes: number;
  /** Orders the streams by when their reader last took a message or had none to take. */
  readonly lastProgress: number;
  /** Tells the sender what has changed. */
  update(): void;
  evict(error: RpcError): void;
}

/** The stream that has been unread for longest. At a memory limit it fails, and not a call whose reader reads. */
export function stalestOf(streams: Iterable<ReceivingStream>): ReceivingStream | undefined {
  let stalest: ReceivingStream | undefined;
  for (const stream of streams) {
    if (stream.unreadBytes > 0 && (stalest === undefined || stream.lastProgress < stalest.lastProgress))
      stalest = stream;
  }
  return stalest;
}

/** The credit that a message uses. The constant keeps empty messages from being free. */
export function creditFor(sizeBytes: number): number {
  return sizeBytes + 16;
}

/** A reader with more unread bytes or messages than this has fallen behind. */
export const BACKLOG_BYTES = 256 * 1024;
export const BACKLOG_MESSAGES = 1_024;
/** The windows are wide until this many could be full, as in the transport's default connection window. */
const WIDE_STREAMS = 4;
/** Decoded objects can take 10 times their size, and the heap does not grow with the machine. */
const NODE_WIDE_BYTES_MAX = 64 * 2 ** 20;
/** The shares of a node's buffer memory up to which its unread messages allow wide windows, and more than readers need. */
const WIDE_SHARE = 1 / 8;
const SCARCE_SHARE = 1 / 4;
const LOOP_DELAY_MS = 5;
