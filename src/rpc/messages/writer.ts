import { type Clock, LIMITS } from '../../base/index.js';
import type { Stream } from '../../transport/index.js';
import { beginFrame, endFrame, FLAG, FRAME } from '../wire/frame.js';
import { DIALECT } from '../wire/marks.js';
import { countedBytes } from '../wire/message.js';
import { captureMessage, encodeFor, type MessageReceiver, type NamedMethod } from './encoding.js';
import { appendMessage, type Compression, compressMessage, tooLarge } from './payload.js';
import { AttemptMessages } from './resendable-source.js';
import { MessageSource } from './source.js';

/** A writer that never has to wait checks the clock after this many messages. */
const CLOCK_CHECK_MESSAGES = 64;
/** A writer that never has to wait yields to the event loop after this time. */
const YIELD_AFTER_MS = 10;

/** Writes MESSAGE frames to a stream, and applies backpressure to their producer. */
export class MessageWriter {
  private readonly name: 'input' | 'output';
  private readonly method: NamedMethod;
  private readonly stream: Stream;
  private readonly callId: number;
  private readonly receiver: MessageReceiver;
  private readonly bytesMax: number;
  private readonly compression: Compression | undefined;
  private wake: (() => void) | undefined;
  private source: MessageSource | AttemptMessages | undefined;
  private closed = false;
  private messagesSinceCheck = 0;
  private yieldedMs: number;
  private readonly clock: Clock;
  /** Bytes after which the stream becomes bulk; `Infinity` if the caller has chosen its class. */
  private untilBulkBytes: number;

  /**
   * @param name what the messages are called in errors, `input` or `output`
   * @param mayBecomeBulk whether the stream becomes `bulk` after carrying a lot of data
   */
  constructor(
    name: 'input' | 'output',
    method: NamedMethod,
    stream: Stream,
    callId: number,
    receiver: MessageReceiver,
    compression: Compression | undefined,
    clock: Clock,
    mayBecomeBulk = false,
  ) {
    this.untilBulkBytes = mayBecomeBulk ? LIMITS.transferBytes : Number.POSITIVE_INFINITY;
    this.name = name;
    this.method = method;
    this.clock = clock;
    this.yieldedMs = clock.nowMs();
    this.stream = stream;
    this.callId = callId;
    this.receiver = receiver;
    this.bytesMax = receiver.messageBytesMax;
    this.compression = compression;
  }

  /**
   * Returns false, and writes nothing, when the encoding depends on a hello that has not arrived. Try again after {@link drained}.
   *
   * @throws RpcError `INPUT_INVALID`, `MESSAGE_TOO_LARGE`
   */
  write(value: unknown): boolean {
    const { dialect } = this.receiver;
    const encoded = encodeFor(this.receiver, value, this.method, this.name);
    if (dialect === undefined && encoded.needs !== DIALECT.PLAIN) return false;
    const size = countedBytes(encoded);
    if (size > this.bytesMax) throw tooLarge(size, this.bytesMax);
    const compressed =
      this.compression !== undefined && size > this.compression.aboveBytes
        ? compressMessage(encoded, this.compression.algorithm)
        : undefined;
    const out = this.stream.out;
    // All earlier messages have been sent, so the event loop has run since the last one.
    if (out.length === 0) this.messagesSinceCheck = 0;
    const mark = beginFrame(out, FRAME.MESSAGE, compressed === undefined ? 0 : FLAG.COMPRESSED, this.callId);
    if (compressed === undefined) appendMessage(out, encoded);
    else out.append(compressed);
    endFrame(out, mark);
    this.untilBulkBytes -= out.length - mark;
    if (this.untilBulkBytes < 0) {
      this.untilBulkBytes = Number.POSITIVE_INFINITY;
      this.stream.setClass('bulk');
    }
    this.stream.flush();
    return true;
  }

  /** Whether the stream has so many unsent bytes that the next message should wait for {@link drained}. */
  get full(): boolean {
    return !this.closed && this.stream.out.length > LIMITS.streamBufferHighWaterBytes;
  }

  /** Resolves when enough bytes have been sent, when the receiver's hello has arrived, or when the stream has ended. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      this.wake = resolve;
    });
  }

  /** Call it from the `onDrained` of the stream's handler, and when the receiver's hello has arrived. */
  onDrained(): void {
    const wake = this.wake;
    this.wake = undefined;
    wake?.();
  }

  /** Call it when the stream has ended. It also ends the wait for {@link drained}. */
  close(): void {
    this.closed = true;
    void this.source?.close();
    this.onDrained();
  }

  /**
   * Call it after each message, and await the result unless it is `undefined`. There is something to wait for when the peer
   * is slower than the producer, or when a producer that never waits has blocked the event loop for long enough.
   */
  pause(): Promise<void> | undefined {
    if (this.full) return this.drained();
    if (++this.messagesSinceCheck < CLOCK_CHECK_MESSAGES) return undefined;
    this.messagesSinceCheck = 0;
    const nowMs = this.clock.nowMs();
    if (nowMs - this.yieldedMs < YIELD_AFTER_MS) return undefined;
    return new Promise((resolve) => {
      this.clock.setTimer(0, () => {
        this.yieldedMs = this.clock.nowMs();
        resolve();
      });
    });
  }

  get isClosed(): boolean {
    return this.closed;
  }

  /**
   * Writes all messages of an iterable, as fast as the peer accepts them. When the stream ends, it stops and closes them.
   */
  async writeAll(messages: AsyncIterable<unknown> | Iterable<unknown>): Promise<void> {
    if (this.closed) return;
    const isClosable = messages instanceof MessageSource || messages instanceof AttemptMessages;
    this.source = isClosable ? messages : new MessageSource(messages);
    for await (const message of this.source) {
      if (this.closed) return;
      for (let unsent = message; !this.write(unsent); ) {
        unsent = captureMessage(unsent, this.method, this.name);
        await this.drained();
        if (this.closed) return;
      }
      const pause = this.pause();
      if (pause !== undefined) await pause;
      if (this.closed) return;
    }
  }
}
