import { type Clock, LIMITS, type RpcError } from '../../../base/index.js';
import type { Connection } from '../../../transport/index.js';
import { FRAME } from '../../wire/frame.js';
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
  readonly streams = new Set<ReceivingStream>();
  private readonly connection: Connection;
  private readonly memory: ConnectionMemory;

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

  /** The most credit that a stream may get in advance. It falls to 0 as the node's unread messages grow. */
  get advanceBytesMax(): number {
    const { bytesMax, nodeUnreadBytes } = this.memory;
    return Math.max(0, Math.min(this.wideBytes - this.windowBytes, (bytesMax / 4 - nodeUnreadBytes) / 4));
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
    this.unreadBytes += bytes;
    this.memory.countUnread(bytes);
  }

  /** Narrows the windows at the limit of the connection or the node, and widens them at half of it. */
  resize(): void {
    if (this.throttle === undefined) return;
    const { bytesMax, nodeUnreadBytes } = this.memory;
    const nodeUsage = nodeUnreadBytes / Math.min(bytesMax / 8, NODE_WIDE_BYTES_MAX);
    const usage = Math.max(this.unreadBytes / (WIDE_STREAMS * this.wideBytes), nodeUsage);
    const isWide = this.windowBytes === this.wideBytes;
    if (isWide ? usage <= 1 : usage > 1 / 2) return;
    this.windowBytes = isWide ? LIMITS.streamWindowBytesMin : this.wideBytes;
    if (this.throttle === 'credit') this.sendFrame(FRAME.WINDOW, 0, this.windowBytes);
    // Credit that was too little to report may be all that a sender has now.
    for (const stream of this.streams) stream.update();
  }

  /**
   * Bounds a client's memory, because each stream may exceed its window by one message of any size. A server reserves memory for
   * each message instead.
   */
  enforceLimit(): void {
    if (this.unreadBytes <= LIMITS.unreadBytesMax || !this.connection.initiator) return;
    const bytesMax = Math.max(LIMITS.unreadBytesMax, this.connection.buffers?.budget.bytesMax ?? 0);
    while (this.unreadBytes > bytesMax) this.stalest()?.evict(this.evictionError());
  }

  /** The stream that has been unread for longest. At a memory limit it fails, and not a call whose reader reads. */
  stalest(): ReceivingStream | undefined {
    let stalest: ReceivingStream | undefined;
    for (const stream of this.streams) {
      if (stream.unreadBytes > 0 && (stalest === undefined || stream.lastProgress < stalest.lastProgress))
        stalest = stream;
    }
    return stalest;
  }

  evictionError(): RpcError {
    return this.memory.reject('the messages of slow readers', { maybeExecuted: true });
  }

  close(): void {
    this.throttle = undefined;
    for (const stream of this.streams) stream.release();
  }
}

/** What slows the peer's producers: credit or, before 0.7.0, PAUSE frames or else the transport's flow control. */
type Throttle = 'credit' | 'pause' | 'transport';

interface ReceivingStream {
  readonly unreadBytes: number;
  /** Orders the streams by when their reader last took a message or had none to take. */
  readonly lastProgress: number;
  /** Tells the sender what has changed. */
  update(): void;
  evict(error: RpcError): void;
  /** Stops counting the stream. */
  release(): void;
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
const LOOP_DELAY_MS = 5;
