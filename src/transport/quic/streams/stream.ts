import { LIMITS, SendBuffer } from '../../../base/index.js';
import type { Stream, StreamHandler, TrafficClass } from '../../connection.js';

import type { QuicConnection } from '../connection/connection.js';
import { SHUTDOWN_READ, SHUTDOWN_WRITE } from '../native.js';

/** A QUIC stream. It holds the state on which the reader and the writer of its connection work. */
export class QuicStream implements Stream {
  readonly id: number;
  readonly out: SendBuffer;
  /** What the stream sends. It is `out`, unless the user replaces it before the first `flush` with bytes that it already has. */
  unsent: UnsentBytes;
  trafficClass: TrafficClass;
  handler: StreamHandler;
  /**
   * Nothing more will be sent. quiche has got FIN or RESET_STREAM, or the peer has stopped the stream, or it is a
   * unidirectional stream of the peer.
   */
  localDone: boolean;
  /** The handler will get no more data. */
  remoteDone: boolean;
  /** `end()` was called. */
  ending = false;
  paused = false;
  /** How many bytes of `out` are included in the `unsentBytes` of the connection. */
  countedBytes = 0;
  /** What the handler uses for a message that has arrived in part. */
  private keptBytes = 0;
  /** What the handler has put back, to get it again in a later turn. */
  held: { readonly data: Buffer; readonly fin: boolean } | undefined;
  /** Whether `out` has passed the high-water mark, so that the handler is waiting for `onDrained`. */
  drainOwed = false;
  private readonly connection: QuicConnection;

  constructor(connection: QuicConnection, id: number, trafficClass: TrafficClass, handler: StreamHandler) {
    this.connection = connection;
    this.id = id;
    this.trafficClass = trafficClass;
    this.handler = handler;
    this.out = new SendBuffer();
    this.unsent = this.out;
    const isLocal = ((id & 1) === 0) === connection.initiator;
    const isUnidirectional = (id & 2) !== 0;
    this.localDone = isUnidirectional && !isLocal;
    this.remoteDone = isUnidirectional && isLocal;
  }

  setClass(trafficClass: TrafficClass): void {
    if (this.trafficClass === trafficClass) return;
    this.trafficClass = trafficClass;
    this.connection.writer.setClass(this);
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.localDone) {
      this.unsent.clear();
      return;
    }
    const { connection } = this;
    const waiting = this.unsent.length;
    if (waiting > LIMITS.streamBufferHighWaterBytes) this.drainOwed = true;
    const added = waiting - this.countedBytes;
    this.countedBytes = waiting;
    if (!connection.writer.countUnsent(added)) return;
    connection.writer.markReady(this);
    connection.requestFlush(now);
  }

  end(): void {
    if (this.ending) return;
    this.ending = true;
    this.flush();
  }

  reset(code: number): void {
    if (this.localDone) return;
    this.connection.writer.drop(this);
    this.connection.shutdown(this.id, SHUTDOWN_WRITE, code);
    this.connection.retire(this);
    this.connection.requestFlush(false);
  }

  stop(code: number): void {
    if (this.remoteDone) return;
    if (this.paused) this.connection.pausedCount -= 1;
    this.paused = false;
    this.remoteDone = true;
    this.held = undefined;
    this.connection.reader.discard(this);
    this.connection.shutdown(this.id, SHUTDOWN_READ, code);
    this.connection.retire(this);
    this.connection.requestFlush(false);
  }

  isTurnOver(): boolean {
    return this.connection.reader.isTurnOver();
  }

  putBack(rest: Buffer, fin: boolean): void {
    this.held = { data: Buffer.from(rest), fin };
  }

  keep(bytes: number): boolean {
    const change = Math.max(bytes, -this.keptBytes);
    if (!this.connection.buffers.keep(change)) return false;
    this.keptBytes += change;
    return true;
  }

  longMessageEnded(): void {
    const { buffers, ackDelay } = this.connection;
    if (this.trafficClass !== 'bulk' && buffers.keptBytes === 0) ackDelay.onWholeMessage();
  }

  pause(): void {
    if (this.paused || this.remoteDone) return;
    this.paused = true;
    this.connection.pausedCount += 1;
  }

  /** The connection has ended. All methods do nothing from now on. */
  connectionEnded(): void {
    this.localDone = true;
    this.remoteDone = true;
    this.held = undefined;
    this.countedBytes = 0;
    this.unsent.clear();
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    if (this.remoteDone) return;
    this.connection.pausedCount -= 1;
    this.connection.requestRead();
  }
}

/** Bytes that wait to be sent. A view may be shorter than was asked for, but it is empty only if nothing waits. */
export type UnsentBytes = Pick<SendBuffer, 'length' | 'view' | 'consume' | 'clear'>;
