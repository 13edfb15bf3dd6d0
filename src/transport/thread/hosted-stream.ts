import type { Stream, StreamHandler } from '../connection.js';
import { QuicStream } from '../quic/streams/stream.js';
import { BlockQueue } from './block-queue.js';
import type { HostedConnection } from './hosted-connection.js';
import { REFILL_BYTES, type StreamOrder } from './messages.js';

/** A stream in the thread, whose user is a `ThreadStream` in the main thread. */
export class HostedStream implements StreamHandler {
  readonly id: number;
  private stream: Stream | undefined;
  private readonly unsent: BlockQueue;
  private readonly connection: HostedConnection;
  /** Bytes that the main thread believes to be unsent. */
  private unsentBytes = 0;
  /** Bytes that the handler in the main thread has not got yet. */
  unreadBytes = 0;
  private isPaused = false;

  constructor(connection: HostedConnection, id: number) {
    this.connection = connection;
    this.id = id;
    this.unsent = new BlockQueue(this.tellWritten, connection.host.giveBack);
  }

  /** @param stream `undefined` if it could not be opened, because its connection is ending */
  attach(stream: Stream | undefined): void {
    if (!(stream instanceof QuicStream)) return;
    stream.unsent = this.unsent;
    this.stream = stream;
  }

  onData(data: Buffer, fin: boolean): void {
    this.unreadBytes += data.length;
    this.connection.countUnread(data.length);
    this.connection.host.emitData(this.connection.number, this.id, data, fin);
    if (this.isPaused || (!this.connection.holds(this) && this.unreadBytes < UNREAD_BYTES_MAX)) return;
    this.isPaused = true;
    this.stream?.pause();
  }

  /** Goes on to read, if the handler has got most of what was read before. */
  resumeIfRead(): void {
    if (!this.isPaused || this.unreadBytes > UNREAD_BYTES_MAX / 2) return;
    this.isPaused = false;
    this.stream?.resume();
  }

  onReset(code: number): void {
    this.connection.emit({ type: 'reset', stream: this.id, code });
  }

  onStopped(code: number): void {
    this.connection.emit({ type: 'stopped', stream: this.id, code });
  }

  onDrained(): void {}

  carryOut(order: Exclude<StreamOrder, { readonly type: 'open' | 'forget' }>): void {
    const { stream } = this;
    if (stream === undefined) return;
    switch (order.type) {
      case 'write':
        this.write(stream, Buffer.from(order.block, order.start, order.end - order.start), order.fin);
        return;
      case 'class':
        stream.setClass(order.trafficClass);
        return;
      case 'read':
        this.unreadBytes -= order.bytes;
        this.connection.countUnread(-order.bytes);
        this.resumeIfRead();
        return;
      case 'reset':
        stream.reset(order.code);
        return;
      case 'stop':
        stream.stop(order.code);
    }
  }

  /** Tells how much was sent, when the main thread has to know: to send more, to end the stream, or to count its memory. */
  private readonly tellWritten = (): void => {
    const left = this.unsent.length;
    const bytes = this.unsentBytes - left;
    const needsMore = left <= REFILL_BYTES && this.unsentBytes > REFILL_BYTES;
    if (left > 0 && !needsMore && bytes < UNTOLD_BYTES_MAX) return;
    this.unsentBytes = left;
    this.connection.emit({ type: 'written', stream: this.id, bytes });
  };

  private write(stream: Stream, bytes: Buffer, fin: boolean): void {
    this.unsent.push(bytes);
    this.unsentBytes += bytes.length;
    if (fin) stream.end();
    else stream.flush();
  }
}

/** The same for a single stream as for a connection. */
const UNREAD_BYTES_MAX = 1024 * 1024;
/** The main thread hears of so many sent bytes in any case. */
const UNTOLD_BYTES_MAX = 2 * 1024 * 1024;
