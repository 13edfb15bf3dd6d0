import type { Duplex } from 'node:stream';
import { LIMITS, SendBuffer } from '../../../src/base/index.js';
import type { Stream, StreamHandler, TrafficClass } from '../../../src/transport/index.js';
import { STREAM_WINDOW_BYTES } from '../http2/settings.js';
import { encodeFrame, FRAME, NO_BYTES } from './frames.js';

/**
 * A stream whose frames travel over a pipe, which it may share with others. There is no scheduler and no priority: what was
 * written first leaves first. Only a window limits how much of one stream can be in front of the others.
 */
export class PipeStream implements Stream {
  readonly id: number;
  readonly out = new SendBuffer();
  trafficClass: TrafficClass = 'data';
  private readonly pipe: Duplex;
  private readonly onDone: () => void;
  private readonly unread: { readonly data: Buffer; readonly fin: boolean }[] = [];
  private handler: StreamHandler;
  private isSending: boolean;
  private isReceiving: boolean;
  private isEnding = false;
  private isPaused = false;
  private isFlushDue = false;
  private isDrainOwed = false;
  private creditBytes = STREAM_WINDOW_BYTES;
  /** Bytes that were read, and for which the peer has not received credit yet. */
  private readBytes = 0;

  /** @param onDone is called when both directions have ended */
  constructor(id: number, isOwn: boolean, pipe: Duplex, handler: StreamHandler, onDone: () => void) {
    const isUnidirectional = (id & 2) !== 0;
    this.id = id;
    this.pipe = pipe;
    this.handler = handler;
    this.onDone = onDone;
    this.isSending = isOwn || !isUnidirectional;
    this.isReceiving = !isOwn || !isUnidirectional;
    if (isOwn) this.write(FRAME.open, 0);
  }

  setClass(trafficClass: TrafficClass): void {
    this.trafficClass = trafficClass;
  }

  setHandler(handler: StreamHandler): void {
    this.handler = handler;
  }

  flush(now = false): void {
    if (this.out.length > LIMITS.streamBufferHighWaterBytes) this.isDrainOwed = true;
    // The handler must not be called from within its own call.
    if (now && !this.isDrainOwed) this.send();
    else if (!this.isFlushDue) {
      this.isFlushDue = true;
      setImmediate(() => {
        this.isFlushDue = false;
        this.send();
      });
    }
  }

  end(): void {
    this.isEnding = true;
    this.flush();
  }

  reset(code: number): void {
    if (!this.isSending) return;
    this.write(FRAME.reset, code);
    this.endSending();
  }

  stop(code: number): void {
    if (!this.isReceiving) return;
    this.write(FRAME.stop, code);
    this.endReceiving();
  }

  isTurnOver(): boolean {
    return false;
  }

  putBack(rest: Buffer, fin: boolean): void {
    this.readBytes -= rest.length;
    this.unread.unshift({ data: rest, fin });
  }

  keep(): boolean {
    return true;
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    setImmediate(() => this.deliver());
  }

  receive(type: number, value: number, data: Buffer): void {
    if (type === FRAME.credit) {
      this.creditBytes += value;
      this.send();
    } else if (type === FRAME.stop && this.isSending) {
      this.reset(value);
      this.handler.onStopped(value);
    } else if (type === FRAME.reset && this.isReceiving) {
      this.endReceiving();
      this.handler.onReset(value);
    } else if ((type === FRAME.data || type === FRAME.fin) && this.isReceiving) {
      this.unread.push(type === FRAME.fin ? { data: NO_BYTES, fin: true } : { data, fin: false });
      this.deliver();
    }
  }

  /** The connection has ended. */
  abandon(): void {
    this.isSending = false;
    this.isReceiving = false;
  }

  private send(): void {
    if (!this.isSending) this.out.clear();
    while (this.out.length > 0 && this.creditBytes > 0) {
      const body = this.out.view(Math.min(this.creditBytes, FRAME_BYTES_MAX));
      this.write(FRAME.data, body.length, body);
      this.creditBytes -= body.length;
      this.out.consume(body.length);
    }
    if (!this.isSending) return;
    if (this.isEnding && this.out.length === 0) {
      this.write(FRAME.fin, 0);
      this.endSending();
    } else if (this.isDrainOwed && this.out.length <= LIMITS.streamBufferLowWaterBytes) {
      this.isDrainOwed = false;
      this.handler.onDrained();
    }
  }

  private deliver(): void {
    while (!this.isPaused && this.isReceiving) {
      const next = this.unread.shift();
      if (next === undefined) break;
      this.readBytes += next.data.length;
      this.handler.onData(next.data, next.fin);
      if (next.fin && this.unread.length === 0 && this.isReceiving) this.endReceiving();
    }
    if (!this.isReceiving || this.readBytes < STREAM_WINDOW_BYTES / 4) return;
    this.write(FRAME.credit, this.readBytes);
    this.readBytes = 0;
  }

  private write(type: number, value: number, body?: Buffer): void {
    if (this.pipe.writable) this.pipe.write(encodeFrame(type, this.id, value, body));
  }

  private endSending(): void {
    this.isSending = false;
    this.out.clear();
    if (!this.isReceiving) this.onDone();
  }

  private endReceiving(): void {
    this.isReceiving = false;
    this.unread.length = 0;
    if (!this.isSending) this.onDone();
  }
}

/** The message size of transfers. */
const FRAME_BYTES_MAX = 256 * 1024;
