import { CLOSE_CODES, LIMITS } from '../../../base/index.js';
import type { TrafficClass } from '../../connection.js';
import type { SendScheduler } from '../../send-scheduler.js';
import type { QuicConnection } from '../connection/connection.js';
import type { NativeConnection } from '../native.js';
import { stopCodeIn } from './errors.js';
import type { QuicStream } from './stream.js';

/** Passes the unsent bytes of the streams to quiche, in the order that the scheduler chooses. */
export class StreamWriter {
  /** Bytes that wait in the buffers of all streams. */
  unsentBytes = 0;
  private readonly connection: QuicConnection;
  private readonly scheduler: SendScheduler;
  /** Streams of which only the FIN has to be sent, which needs no capacity. */
  private readonly ending: QuicStream[] = [];
  /**
   * A stream of class control. quiche tells capacity per stream only, and the window of this one is hardly ever used
   * up, so its capacity is that of the connection.
   */
  private capacityStream: QuicStream | undefined;
  private windowAskedMs = 0;
  /**
   * How many bytes had been received when a write took nearly all capacity; -1 after a later one with enough. The capacity does not count
   * the headers of packets, so quiche may still hold some of those bytes.
   */
  private tightAtBytes = -1;

  constructor(connection: QuicConnection, scheduler: SendScheduler) {
    this.connection = connection;
    this.scheduler = scheduler;
  }

  /** Whether bytes may wait for room in a window, here or in quiche. */
  get needsRoom(): boolean {
    return this.unsentBytes > 0 || this.tightAtBytes >= 0;
  }

  add(native: NativeConnection, stream: QuicStream): void {
    if (stream.localDone) return;
    this.scheduler.add(stream.id, stream.trafficClass);
    if (stream.trafficClass === 'control') this.capacityStream ??= stream;
    native.streamPriority(stream.id, URGENCY[stream.trafficClass], stream.trafficClass === 'bulk');
  }

  /** The class of a stream has changed. */
  setClass(stream: QuicStream): void {
    const { native } = this.connection;
    if (native === undefined || stream.localDone) return;
    this.scheduler.setClass(stream.id, stream.trafficClass);
    if (stream.trafficClass === 'control') this.capacityStream ??= stream;
    else if (this.capacityStream === stream) this.capacityStream = undefined;
    try {
      native.streamPriority(stream.id, URGENCY[stream.trafficClass], stream.trafficClass === 'bulk');
    } catch {
      // The peer has ended the stream. The next write or read learns why.
    }
  }

  /**
   * Adds `bytes` to the unsent bytes. If there are too many, because the peer does not read, closes the connection and
   * returns false.
   */
  countUnsent(bytes: number): boolean {
    this.changeUnsent(bytes);
    if (!this.connection.usable) return false;
    if (this.unsentBytes <= LIMITS.connectionBufferBytesMax) return true;
    this.connection.refuse({
      by: 'local',
      code: CLOSE_CODES.EXCESSIVE_LOAD,
      message: `more than ${LIMITS.connectionBufferBytesMax} bytes wait for a peer that does not read them`,
      reason: 'OVERLOADED',
      wasOpen: true,
    });
    return false;
  }

  private changeUnsent(bytes: number): void {
    this.unsentBytes += bytes;
    this.connection.buffers.change(bytes);
  }

  /** Bytes or a FIN wait on the stream. */
  markReady(stream: QuicStream): void {
    if (stream.countedBytes > 0) this.scheduler.markReady(stream.id, stream.countedBytes);
    else if (stream.ending) this.ending.push(stream);
  }

  /** Drops the unsent bytes of a stream. Nothing more is sent on it. */
  drop(stream: QuicStream): void {
    stream.localDone = true;
    this.changeUnsent(-stream.countedBytes);
    stream.countedBytes = 0;
    stream.drainOwed = false;
    stream.unsent.clear();
    this.scheduler.remove(stream.id);
    if (this.capacityStream === stream) this.capacityStream = undefined;
  }

  /**
   * Passes to quiche what it accepts now.
   *
   * @param hasBacklog whether quiche holds bytes from before. The capacity that it tells does not count them, so with
   * each acknowledgement it would accept a whole window again. Then only a few bytes are passed, mainly for control
   * frames, which overtake the backlog.
   * @returns whether another turn is needed, because only the bulk quantum has held bytes back
   */
  fill(native: NativeConnection, hasBacklog: boolean): boolean {
    if (this.ending.length > 0) this.sendFins(native);
    if (this.unsentBytes === 0) return false;
    const { scheduler, connection } = this;
    scheduler.beginTurn();
    let capacity = this.capacity(native);
    const { unsentBytes } = this;
    if (hasBacklog) capacity = Math.min(capacity, BACKLOG_CAPACITY_BYTES);
    for (;;) {
      const pick = scheduler.pick(capacity);
      if (pick === null) break;
      const stream = connection.streams.get(pick.streamId);
      if (stream === undefined) {
        scheduler.remove(pick.streamId);
        continue;
      }
      const accepted = this.handOver(native, stream, pick.bytesMax);
      if (!connection.usable) return false;
      if (accepted >= 0) capacity = capacity === Number.POSITIVE_INFINITY ? capacity : capacity - accepted;
    }
    this.noteRoom(hasBacklog ? 0 : capacity, unsentBytes - this.unsentBytes);
    if (this.unsentBytes > 0 && capacity > 0 && !hasBacklog && !scheduler.turnLimited) this.measureWindow(native);
    return scheduler.turnLimited;
  }

  private noteRoom(leftBytes: number, passedBytes: number): void {
    const { receivedBytes } = this.connection.upkeep;
    if (leftBytes < passedBytes * HEADER_SHARE + HEADER_BYTES) this.tightAtBytes = receivedBytes;
    else if (receivedBytes !== this.tightAtBytes) this.tightAtBytes = -1;
  }

  /** Returns how many bytes quiche has accepted, or -1 if the stream has ended. */
  private handOver(native: NativeConnection, stream: QuicStream, bytesMax: number): number {
    const { unsent } = stream;
    const chunk = unsent.view(bytesMax);
    const isLast = stream.ending && chunk.length === unsent.length;
    let accepted: number;
    try {
      accepted = native.streamSend(stream.id, chunk, isLast) ?? 0;
    } catch (error) {
      this.onError(stream, error);
      return -1;
    }
    if (accepted > 0) {
      this.connection.endpoint.counters[SENT[stream.trafficClass]] += accepted;
      unsent.consume(accepted);
      this.connection.endpoint.garbage.count(accepted);
      stream.countedBytes -= accepted;
      this.changeUnsent(-accepted);
    }
    this.scheduler.sent(stream.id, accepted, stream.countedBytes);
    if (accepted < chunk.length) this.scheduler.blocked(stream.id);
    else if (isLast) this.finish(stream);
    if (stream.drainOwed && stream.countedBytes <= LIMITS.streamBufferLowWaterBytes) {
      stream.drainOwed = false;
      stream.handler.onDrained();
    }
    return accepted;
  }

  private sendFins(native: NativeConnection): void {
    for (const stream of this.ending) {
      if (stream.localDone || stream.countedBytes > 0) continue;
      try {
        native.streamSend(stream.id, NOTHING, true);
        this.finish(stream);
      } catch (error) {
        this.onError(stream, error);
      }
    }
    this.ending.length = 0;
  }

  /** The FIN has been handed over. */
  private finish(stream: QuicStream): void {
    stream.localDone = true;
    this.scheduler.remove(stream.id);
    if (this.capacityStream === stream) this.capacityStream = undefined;
    this.connection.retire(stream);
  }

  /** The peer has stopped the stream. */
  private onError(stream: QuicStream, error: unknown): void {
    if (stream.localDone) return;
    this.drop(stream);
    stream.handler.onStopped(stopCodeIn(error) ?? CLOSE_CODES.CANCELLED);
    this.connection.retire(stream);
  }

  /** Finds the streams that the peer has stopped, also those on which nothing waits. */
  checkAllStopped(native: NativeConnection): void {
    for (const stream of this.connection.streams.values()) {
      if (!stream.localDone) this.checkStopped(native, stream);
      if (!this.connection.usable) return;
    }
  }

  /** Finds out whether the peer has stopped the stream. */
  checkStopped(native: NativeConnection, stream: QuicStream): void {
    try {
      native.streamCapacity(stream.id);
    } catch (error) {
      this.onError(stream, error);
    }
  }

  private capacity(native: NativeConnection): number {
    if (this.capacityStream === undefined) return Number.POSITIVE_INFINITY;
    try {
      return native.streamCapacity(this.capacityStream.id);
    } catch (error) {
      this.onError(this.capacityStream, error);
      return Number.POSITIVE_INFINITY;
    }
  }

  private measureWindow(native: NativeConnection): void {
    const now = this.connection.endpoint.clock.nowMs();
    if (now - this.windowAskedMs < WINDOW_INTERVAL_MS) return;
    this.windowAskedMs = now;
    const path = native.pathStats()[0];
    if (path !== undefined) this.scheduler.setWindow(path.cwnd, path.pmtu);
  }
}

/** The counters of the endpoint. */
const SENT = { control: 'controlBytesSent', data: 'dataBytesSent', bulk: 'bulkBytesSent' } as const;
const URGENCY: Readonly<Record<TrafficClass, number>> = { control: 0, data: 3, bulk: 7 };
const NOTHING = Buffer.alloc(0);
/** The capacity while quiche has a backlog. It is about the reserve for control, so data and bulk get hardly any. */
const BACKLOG_CAPACITY_BYTES = 8_192;
/** More than the headers of a packet take, in bytes and as a share of a full one. */
const HEADER_BYTES = 128;
const HEADER_SHARE = 1 / 16;
/** `pathStats` builds an object of fifteen fields, which is too much for each turn. */
const WINDOW_INTERVAL_MS = 5;
