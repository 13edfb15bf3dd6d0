import { CLOSE_CODES, patientTimer, type Timer } from '../../../base/index.js';
import { SILENT_STREAM_HANDLER, type Stream, type StreamHandler } from '../../../transport/index.js';
import { FRAME, STREAM_KIND, streamLengthMax, writePreamble } from '../../wire/frame.js';
import { FrameReader, type FrameSink } from '../../wire/frame-reader.js';
import type { PendingCall } from '../call.js';
import type { ClientConnection } from '../connection.js';
import type { ReplyFetches } from './reply-fetches.js';

/**
 * Fetches a reply that the server holds over the bulk connection. Whatever goes wrong there, it asks for the reply on the
 * connection of the call instead. The call itself stays on that connection, with its deadline and its signal.
 */
export class ReplyFetch implements PendingCall, StreamHandler, FrameSink {
  readonly deadlineMs = Number.POSITIVE_INFINITY;
  /** The connection of the call. */
  readonly main: ClientConnection;
  private readonly owner: ReplyFetches;
  private readonly callId: number;
  private readonly token: Buffer;
  private timer: Timer;
  private transfer: Transfer | undefined;
  private isEnded = false;

  constructor(owner: ReplyFetches, main: ClientConnection, callId: number, token: Buffer) {
    this.owner = owner;
    this.main = main;
    this.callId = callId;
    this.token = token;
    this.timer = this.expectProgress(this.patienceMs);
  }

  /** How long the bulk connection may take to bring its first bytes. */
  get patienceMs(): number {
    return PATIENCE_MS + PATIENCE_ROUND_TRIPS * (this.main.connection?.rttMs() ?? 0);
  }

  /** Asks for the reply on an open bulk connection. */
  start(carrier: ClientConnection): void {
    const stream = carrier.connection?.openStream('bulk', this);
    if (stream === undefined) {
      this.fail();
      return;
    }
    const reader = new FrameReader(stream, this, streamLengthMax(this.main.options.messageBytesMax));
    // As a call of the bulk connection, the fetch keeps it open and learns of its end.
    this.transfer = { carrier, stream, reader, id: carrier.addCall(this) };
    if (this.transfer.id < 0) {
      this.fail();
      return;
    }
    writePreamble(stream.out, STREAM_KIND.FETCH, 2);
    stream.out.append(this.token);
    stream.end();
  }

  /** Call it when the call has ended. */
  stop(): void {
    this.end(false);
  }

  // Methods of PendingCall

  /** Gives up the bulk connection. */
  fail(): void {
    if (this.isEnded) return;
    this.end(false);
    this.main.askForHeld(this.callId);
  }

  withdraw(): boolean {
    return true;
  }

  // Methods of StreamHandler

  onData(data: Buffer, fin: boolean): void {
    if (this.transfer === undefined) return;
    this.transfer.carrier.onBatch();
    this.main.onHeardElsewhere();
    const fault = this.transfer.reader.push(data, fin);
    if (fault !== 'later' && (fault !== undefined || fin)) this.fail();
  }

  onReset(): void {
    this.fail();
  }

  onStopped(): void {}

  onDrained(): void {}

  // Methods of FrameSink

  onFrame(type: number, flags: number, _callId: number, bytes: Buffer, start: number, end: number): boolean {
    if (this.isEnded) return false;
    if (type !== FRAME.REPLY) return true;
    this.end(true);
    this.main.onFetched(flags, this.callId, bytes, start, end);
    return false;
  }

  // Private

  /** The reply may wait behind other transfers, so everything that arrives on the bulk connection is progress. */
  private expectProgress(withinMs: number): Timer {
    const { clock } = this.main.options;
    const sinceMs = clock.nowMs();
    return patientTimer(clock, withinMs, () => {
      const carrier = this.transfer?.carrier ?? this.owner.carrier;
      const isMoving = carrier?.state === 'open' && carrier.readMs > sinceMs;
      if (isMoving) {
        this.timer = this.expectProgress(STALL_FACTOR * this.patienceMs);
        return;
      }
      // Later replies would wait for it, too, until its idle timeout.
      if (carrier?.state === 'open' && carrier.heardMs <= sinceMs) carrier.wearOut();
      this.fail();
    });
  }

  private end(isComplete: boolean): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.timer.cancel();
    if (this.transfer !== undefined) {
      const { carrier, stream, reader, id } = this.transfer;
      stream.setHandler(SILENT_STREAM_HANDLER);
      if (!isComplete) {
        stream.stop(CLOSE_CODES.CANCELLED);
        stream.reset(CLOSE_CODES.CANCELLED);
      }
      reader.release();
      if (id >= 0) carrier.removeCall(id);
    }
    this.owner.onEnd(this);
  }
}

interface Transfer {
  readonly carrier: ClientConnection;
  readonly stream: Stream;
  readonly reader: FrameReader;
  /** The id of the fetch among the calls of `carrier`. */
  readonly id: number;
}

/** A handshake with a busy node takes less. A reply comes this much later when the bulk port is blocked. */
const PATIENCE_MS = 250;
/** Enough for a Retry, the handshake and the hello. */
const PATIENCE_ROUND_TRIPS = 5;
/** A connection that has worked gets more time, because the reply would have to begin again. */
const STALL_FACTOR = 4;
