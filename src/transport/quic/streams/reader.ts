import { CLOSE_CODES, type Clock, type LoopBudget } from '../../../base/index.js';
import { type BaseStream, isUnidirectional } from '../../base-stream.js';
import { countReceived, type EndpointCounters } from '../../endpoint-counters.js';
import { ReadSlice } from '../../read-slice.js';
import { type NativeConnection, READABLE_NONE, resetCodeIn } from '../native.js';
import type { YoungCollector } from '../young-collector.js';

/**
 * Reads received bytes from quiche and passes them to the streams' handlers.
 *
 * With `@matrixai/quic`, listing the readable streams with `readable()` costs 12 us even if there are none, whereas
 * `streamReadable(id)` costs 0.1 us. So the first streams opened, which are the long-lived lanes, are polled
 * individually, and the list is requested only if quiche has other data. It is requested at most once per event-loop
 * iteration if there are many streams, or paused ones, which keep `isReadable()` true.
 *
 * Handlers run while the connection reads, and a peer can make megabytes readable in one step, for example by filling a
 * gap last. So a connection reads only for a time slice per iteration, and continues in the next one, starting with
 * other streams.
 */
export class QuicStreamReader {
  /** How many stream bytes have been read. */
  readBytes = 0;
  /** Whether there may be more to read in the next iteration. */
  isPending = false;
  pausedCount = 0;
  /** How many chunks have been delivered to handlers so far. */
  private chunks = 0;
  private hasScanned = false;
  private readonly streams: ReaderStreams;
  private readonly context: ReaderContext;
  private readonly lanes: BaseStream[] = [];
  /** The id of the next bidirectional stream that the peer opens. Checking it directly saves most scans. */
  private nextPeerStream: number;
  private readonly slice: ReadSlice;
  /** Whether the last slice was used up before everything was read. */
  isBehind = false;
  /** Where the next scan begins in the list of readable streams, if the last slice was used up. */
  private scanFrom = 0;
  /** The stream that had more data when the slice was used up. The next iteration skips it when polling the lanes. */
  private lastRead: BaseStream | undefined;
  /** The lane that had data last, which will probably have the next. */
  private likelyLane: BaseStream | undefined;
  /** Streams whose handlers have put data back. */
  private readonly held: BaseStream[] = [];

  constructor(streams: ReaderStreams, context: ReaderContext, isClient: boolean) {
    this.streams = streams;
    this.context = context;
    this.nextPeerStream = isClient ? 1 : 0;
    this.slice = new ReadSlice(context.clock, context.budget);
  }

  add(stream: BaseStream): void {
    if (this.lanes.length < LANES_MAX && !isUnidirectional(stream.id)) this.lanes.push(stream);
  }

  remove(stream: BaseStream): void {
    const at = this.lanes.indexOf(stream);
    if (at >= 0) this.lanes.splice(at, 1);
    if (this.likelyLane === stream) this.likelyLane = undefined;
  }

  /** Whether this iteration's slice is used up. Handlers call it while they read. */
  isSliceOver(): boolean {
    return this.slice.check();
  }

  /** Whether data is left to read, or the next event-loop iteration must begin with `beginIteration`. */
  get needsPoll(): boolean {
    return this.isPending || this.hasScanned || !this.slice.mayCarryOver;
  }

  /** Starts a new slice. */
  beginIteration(): void {
    this.hasScanned = false;
    this.slice.reset();
  }

  /** Reads until there is no data or this iteration's slice is used up. Returns whether a handler received anything. */
  pump(native: NativeConnection): boolean {
    const { slice, chunks } = this;
    if (slice.isOver) return false;
    slice.begin();
    // A handler that resumes a stream sets it again.
    this.isPending = false;
    const isComplete = this.readAll(native);
    slice.end();
    this.isBehind = slice.isOver;
    if (!slice.isOver) this.lastRead = undefined;
    this.isPending ||= !isComplete || slice.isOver;
    return this.chunks !== chunks;
  }

  /** Returns false if other streams may be readable, but the list was already requested in this iteration. */
  private readAll(native: NativeConnection): boolean {
    const { streams, slice } = this;
    if (this.held.length === 0 && this.readSole(native)) return true;
    this.readLanes(native);
    this.readHeld(native);
    while (streams.usable && !slice.isOver && native.streamReadable(this.nextPeerStream)) {
      const stream = this.open(native, this.nextPeerStream);
      if (stream !== undefined && !stream.paused && !stream.remoteDone) this.read(native, stream);
    }
    if (!streams.usable || slice.isOver) return true;
    if (!native.isReadable()) return true;
    if (this.hasScanned) return false;
    this.hasScanned = this.pausedCount > 0 || (!native.batches && streams.byId.size > MANY_STREAMS);
    this.scan(native);
    return true;
  }

  /** The fast path: most datagrams carry data for one open stream, or none. Returns false if a scan is needed. */
  private readSole(native: NativeConnection): boolean {
    if (this.pausedCount > 0 || this.isBehind) return false;
    const id = native.soleReadable();
    if (id < 0) return id === READABLE_NONE || (!native.batches && this.readLikelyLane(native));
    const stream = this.streams.byId.get(id);
    if (stream === undefined || stream.remoteDone) return false;
    this.read(native, stream);
    // The scan discards the remaining data of a stopped stream.
    return !stream.remoteDone;
  }

  /** The fast path of an engine that cannot name the readable stream. The first lane (control) keeps its priority. */
  private readLikelyLane(native: NativeConnection): boolean {
    const { likelyLane: lane, streams } = this;
    if (lane === undefined || lane.remoteDone) return false;
    const first = this.lanes[0] as BaseStream;
    if (first !== lane && native.streamReadable(first.id)) return false;
    if (native.streamReadable(lane.id)) this.read(native, lane, !streams.hasStopNotices);
    return !streams.usable || this.slice.isOver || !native.isReadable();
  }

  setPaused(stream: BaseStream, paused: boolean): void {
    if (stream.paused !== paused) this.pausedCount += paused ? 1 : -1;
    stream.paused = paused;
  }

  /**
   * Reads and discards a stream's data, which frees its part of the connection window. Returns whether the stream has
   * ended.
   */
  discard(native: NativeConnection, id: number): boolean {
    try {
      while (native.streamReadable(id)) {
        const size = native.streamRecv(id, DISCARD);
        if (size < 0) break;
        this.readBytes += size;
        if (native.wasFin) return true;
      }
    } catch {
      return true; // The peer has reset the stream.
    }
    return native.streamFinished(id);
  }

  private readLanes(native: NativeConnection): void {
    const { streams, lanes, slice } = this;
    // After an exhausted slice, only the first lane (control) is read here. The scan reads the others round-robin.
    const end = this.isBehind ? 1 : LANES_MAX;
    for (let i = 0; i < Math.min(end, lanes.length); i += 1) {
      const stream = lanes[i];
      if (stream === this.lastRead) continue;
      if (stream === undefined || stream.paused || stream.remoteDone) continue;
      if (!native.streamReadable(stream.id)) continue;
      this.likelyLane = stream;
      this.read(native, stream);
      if (!streams.usable || slice.isOver) return;
      if (lanes[i] !== stream) i -= 1;
    }
  }

  /** Redelivers data that handlers have put back. Each gets one attempt, because it may yield again. */
  private readHeld(native: NativeConnection): void {
    for (let left = this.held.length; left > 0 && this.streams.usable && !this.slice.isOver; left -= 1) {
      const stream = this.held.shift() as BaseStream;
      if (stream.held === undefined) continue;
      if (stream.paused) this.held.push(stream);
      else this.read(native, stream);
    }
  }

  private scan(native: NativeConnection): void {
    const { streams } = this;
    const ids = native.readable();
    const from = this.isBehind ? this.scanFrom : 0;
    for (let i = 0; i < ids.length; i += 1) {
      const id = ids[(from + i) % ids.length] as number;
      if (streams.aborts.drain(native, id)) continue;
      const stream = streams.byId.get(id) ?? this.open(native, id);
      if (stream !== undefined && !stream.paused && !stream.remoteDone) this.read(native, stream);
      if (!streams.usable) return;
      if (this.slice.isOver) {
        this.scanFrom = from + i + 1;
        return;
      }
    }
  }

  private open(native: NativeConnection, id: number): BaseStream | undefined {
    const stream = this.streams.accept(native, id);
    if (stream === undefined) return undefined;
    if (!isUnidirectional(id) && id >= this.nextPeerStream) this.nextPeerStream = id + 4;
    // Opening a stream costs as much time as several hundred bytes on a lane.
    this.slice.onRead(OPENED_BYTES);
    return this.streams.usable ? stream : undefined;
  }

  private read(native: NativeConnection, stream: BaseStream, mayBeStopped = true): void {
    const { streams, context } = this;
    const buffer = context.receiveBuffer;
    // Check this first, because quiche forgets the code of a STOP_SENDING once the stream's reset has been read.
    if (mayBeStopped) streams.writer.checkStopped(native, stream);
    for (;;) {
      let data: Buffer;
      let fin: boolean;
      const wasHeld = stream.held !== undefined;
      if (stream.held !== undefined) {
        ({ data, fin } = stream.held);
        stream.held = undefined;
      } else {
        try {
          const size = native.streamRecv(stream.id, buffer);
          if (size < 0) return;
          data = buffer.subarray(0, size);
          fin = native.wasFin;
          this.readBytes += size;
          context.garbage?.count(size);
          countReceived(context.counters, stream.trafficClass, size);
        } catch (error) {
          this.onError(stream, error);
          return;
        }
      }
      const size = data.length;
      this.chunks += 1;
      if (fin) this.endRemote(stream);
      stream.handler.onData(data, fin);
      if (stream.held !== undefined) {
        this.held.push(stream);
        this.slice.isOver = true;
        return;
      }
      if (fin) {
        this.slice.onRead(size);
        this.streams.retire(stream);
        return;
      }
      this.slice.onRead(size);
      const isAll = size < buffer.length && !wasHeld;
      if (isAll || stream.paused || stream.remoteDone || !streams.usable) return;
      if (this.slice.isOver) {
        this.lastRead = stream;
        return;
      }
    }
  }

  private endRemote(stream: BaseStream): void {
    stream.remoteDone = true;
    this.setPaused(stream, false);
  }

  private onError(stream: BaseStream, error: unknown): void {
    this.endRemote(stream);
    this.streams.aborts.onResetRead(stream.id);
    stream.handler.onReset(resetCodeIn(error) ?? CLOSE_CODES.CANCELLED);
    this.streams.retire(stream);
  }
}

interface ReaderStreams {
  readonly byId: ReadonlyMap<number, BaseStream>;
  /** False once the connection has ended, which any handler call may cause. */
  readonly usable: boolean;
  /** Whether the peer stops the streams that this side knows with a notice instead of STOP_SENDING. */
  readonly hasStopNotices: boolean;
  /** `drain` discards a stream's data if this side has stopped it, and returns whether it had. */
  readonly aborts: { drain(native: NativeConnection, id: number): boolean; onResetRead(id: number): void };
  readonly writer: { checkStopped(native: NativeConnection, stream: BaseStream): void };
  /** Creates the stream for an unknown id with data. Returns `undefined` for an ended stream of this side. */
  accept(native: NativeConnection, id: number): BaseStream | undefined;
  retire(stream: BaseStream): void;
}

/** What the readers of an endpoint share. */
export interface ReaderContext {
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly counters: EndpointCounters;
  readonly garbage: YoungCollector | undefined;
  /** The buffer in which stream data is passed to handlers. One is enough, because handlers may not keep the data. */
  readonly receiveBuffer: Buffer;
}

const LANES_MAX = 12;
const MANY_STREAMS = 64;
const OPENED_BYTES = 1_024;
const DISCARD = Buffer.allocUnsafeSlow(65_536);
