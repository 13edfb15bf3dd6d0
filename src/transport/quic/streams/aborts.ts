import { isStreamGone, type NativeConnection, SHUTDOWN_READ, SHUTDOWN_WRITE } from '../native.js';
import { fitsNotice, NOTICE, type Notices, supportsNotices } from './notices.js';

/**
 * Aborts streams without leaking connection window.
 *
 * quiche 0.18 never returns the window for bytes that RESET_STREAM or STOP_SENDING leaves unread or undelivered, so a
 * few cancelled transfers block a connection. It does not always retransmit these frames either. Notices therefore
 * replace them, and to quiche the stream ends normally:
 *
 * ```
 *   writer                     reader
 *     | -- RESET ------------->  |   only if the writer aborts; resent until STOP arrives
 *     | <------------- STOP ---  |   resent until FIN arrives; the reader discards all data from here on
 *     | -- one byte and FIN -->  |
 * ```
 *
 * The FIN waits for `STOP`, because a reader that is not discarding yet would mistake it for the regular end. It comes
 * with a byte, because quiche may release a stream before an empty FIN has been delivered.
 *
 * The QUIC frames are still used for peers without notices, streams that the peer does not know yet, and peers that do
 * not respond.
 */
export class StreamAborts {
  private readonly notices: Notices;
  private readonly discard: (native: NativeConnection, id: number) => boolean;
  /** The streams waiting for the peer's FIN, and those waiting for its `STOP`, by id. */
  private readonly stopping = new Map<number, Abort>();
  private readonly resetting = new Map<number, Abort>();
  /** The streams whose last byte is waiting for send capacity. */
  private readonly ending = new Set<number>();
  private readonly stopped = new StoppedStreams();
  /** When the last datagram from the peer arrived, as of the last {@link retransmit}. */
  private lastReceivedMs = Number.NEGATIVE_INFINITY;

  /** @param discard drops the unread data of a stream, and returns whether the stream has ended */
  constructor(notices: Notices, discard: (native: NativeConnection, id: number) => boolean) {
    this.notices = notices;
    this.discard = discard;
  }

  /** Whether {@link retransmit} has work to do. */
  get isWaiting(): boolean {
    return this.stopping.size > 0 || this.resetting.size > 0;
  }

  /** How many streams quiche will probably never release. */
  get stuck(): number {
    return this.stopped.stuck;
  }

  /** Aborts the receiving half of a stream. @param isAnnounced whether the peer knows the stream, or will */
  stop(native: NativeConnection, id: number, code: number, isAnnounced: boolean): void {
    if (this.discard(native, id)) this.stopped.add(id);
    else if (isAnnounced && fitsNotice(code) && supportsNotices(native)) {
      this.stopping.set(id, { code, retransmissions: 0 });
      this.notices.add(NOTICE.STOP, id, code);
    } else this.shutdown(native, id, SHUTDOWN_READ, code);
  }

  /** Aborts the sending half of a stream. @param isAnnounced whether the peer knows the stream, or will */
  reset(native: NativeConnection, id: number, code: number, isAnnounced: boolean): void {
    if (isAnnounced && fitsNotice(code) && supportsNotices(native)) {
      this.resetting.set(id, { code, retransmissions: 0 });
      this.notices.add(NOTICE.RESET, id, code);
    } else this.shutdown(native, id, SHUTDOWN_WRITE, code);
  }

  /** `STOP` has arrived. @param wasWriting whether the sending half was in use until now */
  onStop(id: number, wasWriting: boolean): void {
    if (this.resetting.delete(id) || wasWriting) this.ending.add(id);
  }

  /** The peer's RESET_STREAM has been read. */
  onResetRead(id: number): void {
    this.stopped.add(id);
  }

  /** Discards the data of a readable stream if it was stopped, and returns whether it was. */
  drain(native: NativeConnection, id: number): boolean {
    if (!this.stopping.has(id)) return false;
    if (!this.discard(native, id)) return true;
    this.stopping.delete(id);
    if (native.streamReadable(id)) this.onResetRead(id);
    return true;
  }

  /** Passes the last byte and FIN of stopped streams to quiche, as far as it accepts them. */
  flush(native: NativeConnection): void {
    if (this.ending.size === 0) return;
    for (const id of this.ending) {
      try {
        // Only `streamCapacity` throws for a stream that quiche has released.
        if (native.streamCapacity(id) > 0 && native.streamSend(id, LAST_BYTE, true) === 1) this.ending.delete(id);
      } catch {
        this.ending.delete(id); // STOP_SENDING has ended the stream.
      }
    }
  }

  /**
   * Retransmits unanswered notices. Attempts do not count while the peer sends nothing, because it may be paused.
   *
   * @param lastReceivedMs when the last datagram from the peer arrived
   */
  retransmit(native: NativeConnection, lastReceivedMs: number): void {
    const isResponsive = lastReceivedMs > this.lastReceivedMs;
    this.lastReceivedMs = lastReceivedMs;
    for (const [aborts, type, direction] of [
      [this.stopping, NOTICE.STOP, SHUTDOWN_READ],
      [this.resetting, NOTICE.RESET, SHUTDOWN_WRITE],
    ] as const) {
      for (const [id, abort] of aborts) {
        if (isResponsive) abort.retransmissions += 1;
        if (abort.retransmissions <= RETRANSMISSIONS_MAX) this.notices.add(type, id, abort.code);
        else {
          aborts.delete(id);
          this.shutdown(native, id, direction, abort.code);
        }
      }
    }
  }

  /** See {@link StoppedStreams.sweep}. A stream waiting for `STOP` or for capacity must not get a FIN either. */
  sweep(native: NativeConnection, open: ReadonlyMap<number, unknown>): boolean {
    const { stopped, resetting, ending } = this;
    return stopped.size > 0 && stopped.sweep(native, (id) => open.has(id) || resetting.has(id) || ending.has(id));
  }

  /** Sends STOP_SENDING or RESET_STREAM. */
  private shutdown(native: NativeConnection, id: number, direction: 0 | 1, code: number): void {
    try {
      native.streamShutdown(id, direction, code);
    } catch {
      // The stream has already ended, so there is nothing to send.
    }
    if (direction === SHUTDOWN_READ) this.stopped.add(id);
  }
}

interface Abort {
  readonly code: number;
  retransmissions: number;
}

/** Maximum number of retransmissions of a notice to a responsive peer. They take at least 30 s. */
const RETRANSMISSIONS_MAX = 300;
const LAST_BYTE = Buffer.alloc(1);

/**
 * The streams that this side has stopped, or the peer has reset with RESET_STREAM, and that quiche has not released.
 *
 * quiche 0.18 releases a stream, which lets the peer open another, when its send side is acknowledged or when the
 * application reads its end. Neither happens if a stream is stopped after its send side was acknowledged, so it would
 * leak until the connection closes. Resending its empty FIN triggers another acknowledgement.
 *
 * A reset stream remains readable, so no acknowledgement releases it. Reading it again after its send side has ended
 * does.
 */
class StoppedStreams {
  /** How many sweeps each stream has survived, by stream id. */
  private readonly sweeps = new Map<number, number>();

  get size(): number {
    return this.sweeps.size;
  }

  /** How many streams quiche will probably never release. */
  stuck = 0;

  add(id: number): void {
    this.sweeps.set(id, 0);
  }

  /**
   * Makes quiche release streams, and returns whether that requires sending something.
   *
   * @param isOpen whether a stream is still in use. This side may still write to it, so it must not get a FIN
   */
  sweep(native: NativeConnection, isOpen: (id: number) => boolean): boolean {
    let hasToSend = false;
    this.stuck = 0;
    for (const [id, survived] of this.sweeps) {
      if (isOpen(id)) continue;
      const isReset = native.streamReadable(id);
      if (isReset) readReset(native, id);
      if (isReleased(native, id)) {
        hasToSend ||= isReset; // MAX_STREAMS
        this.sweeps.delete(id);
        continue;
      }
      this.sweeps.set(id, survived + 1);
      if (survived > SWEEPS_MAX) this.stuck += 1;
      if (!isReset && native.streamFinished(id) && resendFin(native, id)) hasToSend = true;
    }
    return hasToSend;
  }
}

function isReleased(native: NativeConnection, id: number): boolean {
  try {
    native.streamCapacity(id);
    return false;
  } catch (error) {
    return isStreamGone(error);
  }
}

function readReset(native: NativeConnection, id: number): void {
  try {
    native.streamRecv(id, UNUSED);
  } catch {
    // It reports the reset again.
  }
}

function resendFin(native: NativeConnection, id: number): boolean {
  try {
    return native.streamEnd(id);
  } catch {
    return false;
  }
}

/** Sweeps run about once a second. */
const SWEEPS_MAX = 30;
const UNUSED = Buffer.alloc(1);
