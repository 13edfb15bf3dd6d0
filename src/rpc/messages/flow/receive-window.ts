import type { RpcError } from '../../../base/index.js';
import type { Stream } from '../../../transport/index.js';
import { FRAME } from '../../wire/frame.js';
import { BACKLOG_BYTES, BACKLOG_MESSAGES, creditFor, type ReceiveWindows } from './receive-windows.js';

/** Counts the unread messages of one stream, and grants its sender credit for those that were read. */
export class ReceiveWindow {
  unreadBytes = 0;
  lastProgress = 0;
  /** Whether the sender takes credit as a sign of progress, so that a slow reader must grant it regularly. */
  reportsProgress = false;
  readonly evict: (error: RpcError) => void;
  private readonly windows: ReceiveWindows;
  private readonly stream: Pick<Stream, 'pause' | 'resume'>;
  private readonly callId: number;
  private unreadMessages = 0;
  /** What was read since the last grant, and how far that grant went beyond what had been read. */
  private readBytes = 0;
  private advanceBytes = 0;
  /** What was read before the last grant, decaying exponentially with its age. */
  private recentBytes = 0;
  private grantedMs = Number.NEGATIVE_INFINITY;
  private readonly openedMs: number;
  private isStreamPaused = false;
  private hasEnded = false;
  /** The window that the reader needs, whatever that of the connection is. */
  private neededBytes = 0;
  private lastQueuedBytes = 0;
  /** Set while the backlog of an ended stream counts. */
  private releaseBacklog: (() => void) | undefined;

  /** @param evict cancels the call and discards its unread messages */
  constructor(windows: ReceiveWindows, stream: ReceiveWindow['stream'], callId: number, evict: ReceiveWindow['evict']) {
    this.windows = windows;
    this.stream = stream;
    this.callId = callId;
    this.evict = evict;
    this.openedMs = windows.clock.nowMs();
    windows.streams.add(this);
  }

  /** Whether the reader has fallen behind. */
  get isBacklogged(): boolean {
    return this.exceedsBacklog(1);
  }

  /** Keeps the stream's window at least this large. */
  require(bytes: number): void {
    this.neededBytes = bytes;
    this.update();
  }

  /** A message has arrived, and waits for the reader. */
  onQueued(sizeBytes: number): void {
    const { windows } = this;
    const isOverrun = this.unreadBytes > windows.wideBytes + Math.max(windows.wideBytes, IN_FLIGHT_BYTES);
    if (this.unreadMessages === 0) this.lastProgress = ++progress;
    this.count(1, sizeBytes);
    this.lastQueuedBytes = sizeBytes;
    // A sender that does not stop is left to the transport, although that may block the other streams of its connection.
    if (!this.isStreamPaused && (windows.throttle === 'transport' ? this.isBacklogged : isOverrun)) {
      this.isStreamPaused = true;
      this.stream.pause();
    }
    windows.resize();
    this.update();
    windows.enforceLimit();
  }

  /** A message that was waiting has been read or discarded. */
  onDequeued(sizeBytes: number): void {
    this.count(-1, sizeBytes);
    this.lastProgress = ++progress;
    if (this.isStreamPaused && !this.exceedsBacklog(1 / 4)) {
      this.isStreamPaused = false;
      this.stream.resume();
    }
    if (!this.hasEnded) this.onRead(sizeBytes);
    else if (!this.isBacklogged) this.release();
  }

  /** A message has been read without waiting. */
  onRead(sizeBytes: number): void {
    this.readBytes += creditFor(sizeBytes);
    if (this.windows.windowBytes < this.windows.wideBytes) this.windows.resize();
    this.update();
  }

  update(): void {
    if (this.hasEnded) return;
    const { throttle, windowBytes } = this.windows;
    if (throttle !== 'credit') return;
    const ownBytes = windowBytes + this.advanceBytes;
    if (GRANTS_PER_WINDOW * this.readBytes > ownBytes || ownBytes < this.neededBytes || this.isReportDue) this.grant();
  }

  private get isReportDue(): boolean {
    if (!this.reportsProgress || this.readBytes === 0) return false;
    return this.windows.clock.nowMs() - Math.max(this.grantedMs, this.openedMs) >= REPORT_INTERVAL_MS;
  }

  /**
   * All messages have arrived. In a server, they count until the handler has read them or has finished. A client's program may
   * just drop them, so they count only if it took a wide window to let the last one in.
   */
  end(): void {
    if (this.hasEnded || !this.windows.isOfClient) return;
    const releaseBacklog =
      this.unreadBytes - this.lastQueuedBytes > BACKLOG_BYTES ? this.windows.retain(this) : undefined;
    this.release();
    this.releaseBacklog = releaseBacklog;
  }

  /** Stops counting the unread messages. */
  release(): void {
    this.releaseBacklog?.();
    this.releaseBacklog = undefined;
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.windows.streams.delete(this);
    this.windows.countUnread(-this.unreadBytes);
    this.windows.resize();
  }

  /** A narrow window alone would limit a stream to one window per round trip, so it also gets what it has recently read. */
  private grant(): void {
    const { windows, readBytes } = this;
    const { advanceBytesMax } = windows;
    const nowMs = windows.clock.nowMs();
    this.recentBytes *= advanceBytesMax === 0 ? 0 : Math.exp((this.grantedMs - nowMs) / windows.advanceMs);
    const wantedBytes = Math.max(
      this.neededBytes - windows.windowBytes,
      Math.floor(Math.min(this.recentBytes, advanceBytesMax)),
    );
    const creditBytes = Math.max(0, readBytes + wantedBytes - this.advanceBytes);
    this.advanceBytes += creditBytes - readBytes;
    this.recentBytes += readBytes;
    this.readBytes = 0;
    this.grantedMs = nowMs;
    if (creditBytes > 0) windows.sendFrame(FRAME.CREDIT, this.callId, creditBytes);
  }

  private count(sign: 1 | -1, sizeBytes: number): void {
    const bytes = sign * creditFor(sizeBytes);
    this.unreadMessages += sign;
    this.unreadBytes += bytes;
    if (!this.hasEnded) this.windows.countUnread(bytes);
  }

  private exceedsBacklog(share: number): boolean {
    return this.unreadBytes > share * BACKLOG_BYTES || this.unreadMessages > share * BACKLOG_MESSAGES;
  }
}

/** A logical clock, which is cheaper than the real one. */
let progress = 0;
/** Each grant costs both sides a system call. The transports extend their own windows twice per window. */
const GRANTS_PER_WINDOW = 4;
const REPORT_INTERVAL_MS = 1_000;
/** What a sender that obeys its credit may still have on its way. */
const IN_FLIGHT_BYTES = 8 * 2 ** 20;
