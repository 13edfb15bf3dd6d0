import { CLOSE_CODES, type Clock, type LoopBudget } from '../../../base/index.js';
import type { StreamHandler, TrafficClass } from '../../connection.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { type NativeConnection, READABLE_NONE, resetCodeIn } from '../native.js';
import type { YoungGarbage } from '../young-garbage.js';

/**
 * Reads received bytes from quiche and passes them to the handlers of the streams.
 *
 * With `@matrixai/quic`, `readable()`, which lists the readable streams, costs 12 us even if there is none; a call of
 * `streamReadable(id)` costs 0.1 us. So the streams that were opened first, which are the long-lived lanes, are checked
 * one by one. The list is made only if quiche has other data. Paused streams keep `isReadable()` true, so while there
 * are any, the list is made at most once per event-loop iteration.
 *
 * Handlers run while the connection reads, and a peer can make megabytes readable at once, for example by filling a gap
 * last. So a connection reads only for a slice of each turn. It goes on in the next turn, with other streams first.
 */
export class StreamReader<S extends ReceivingStream> {
  /** How many bytes of streams have been read. */
  readBytes = 0;
  /** Whether there may be more to read in the next turn. */
  isPending = false;
  /** How many chunks of data the handlers have got so far. */
  private chunks = 0;
  private scannedThisTurn = false;
  private pausedCount = 0;
  private readonly streams: ReadStreams<S>;
  private readonly context: ReaderContext;
  private readonly lanes: S[] = [];
  /** The id of the next bidirectional stream that the peer opens. Checking it directly saves most scans. */
  private nextPeerStream: number;
  private readonly slice: ReadSlice;
  /** Whether the last slice was used up before everything was read. */
  isBehind = false;
  /** Where the next scan begins in the list of readable streams, if the last slice was used up. */
  private scanFrom = 0;
  /** The stream that had more data when the slice was used up. The lanes are read without it in the next turn. */
  private lastRead: S | undefined;
  /** Streams whose handlers have put data back. */
  private readonly held: S[] = [];

  constructor(streams: ReadStreams<S>, context: ReaderContext, isClient: boolean) {
    this.streams = streams;
    this.context = context;
    this.nextPeerStream = isClient ? 1 : 0;
    this.slice = new ReadSlice(context.clock, context.budget);
  }

  add(stream: S): void {
    if (this.lanes.length < LANES_MAX && (stream.id & 2) === 0) this.lanes.push(stream);
  }

  remove(stream: S): void {
    const at = this.lanes.indexOf(stream);
    if (at >= 0) this.lanes.splice(at, 1);
  }

  /** Whether this turn's slice is used up. A handler asks while it reads. */
  isTurnOver(): boolean {
    return this.slice.check();
  }

  /** Begins a turn and goes on with what the last one has left. Returns whether another turn is needed. */
  runTurn(native: NativeConnection): boolean {
    this.scannedThisTurn = false;
    this.slice.reset();
    if (this.isPending) this.pump(native);
    return this.isPending;
  }

  /** Reads as long as there is data and this turn's slice lasts. Returns whether a handler got something. */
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

  /** Returns false if other streams may be readable, but the list was already made in this turn. */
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
    if (this.scannedThisTurn) return false;
    this.scannedThisTurn = this.pausedCount > 0;
    this.scan(native);
    return true;
  }

  /** Most datagrams bring data for one open stream, or for none. Returns false if the streams have to be searched. */
  private readSole(native: NativeConnection): boolean {
    if (this.pausedCount > 0 || this.isBehind) return false;
    const id = native.soleReadable();
    if (id < 0) return id === READABLE_NONE;
    const stream = this.streams.byId.get(id);
    if (stream === undefined || stream.remoteDone) return false;
    this.read(native, stream);
    // What a stopped stream still holds is discarded by the scan.
    return !stream.remoteDone;
  }

  setPaused(stream: S, paused: boolean): void {
    if (stream.paused !== paused) this.pausedCount += paused ? 1 : -1;
    stream.paused = paused;
  }

  /** The handler of the stream gets nothing more. */
  drop(stream: S): void {
    this.endRemote(stream);
    stream.held = undefined;
  }

  /** Reads and drops the data of a stream, which returns its part of the connection's window. Returns whether the stream has ended. */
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
    // After a slice that was used up, only the first lane (control) is read here. The others take turns in the scan.
    const end = this.isBehind ? 1 : LANES_MAX;
    for (let i = 0; i < Math.min(end, lanes.length); i += 1) {
      const stream = lanes[i];
      if (stream === this.lastRead) continue;
      if (stream === undefined || stream.paused || stream.remoteDone) continue;
      if (!native.streamReadable(stream.id)) continue;
      this.read(native, stream);
      if (!streams.usable || slice.isOver) return;
      if (lanes[i] !== stream) i -= 1;
    }
  }

  /** Reads on where handlers have stopped. Each of them gets one attempt, because it may stop again. */
  private readHeld(native: NativeConnection): void {
    for (let left = this.held.length; left > 0 && this.streams.usable && !this.slice.isOver; left -= 1) {
      const stream = this.held.shift() as S;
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

  private open(native: NativeConnection, id: number): S | undefined {
    const stream = this.streams.accept(native, id);
    if (stream === undefined) return undefined;
    if ((id & 2) === 0 && id >= this.nextPeerStream) this.nextPeerStream = id + 4;
    // A stream with a few bytes takes as long as some hundred bytes on a lane.
    this.slice.onRead(OPENED_BYTES);
    return this.streams.usable ? stream : undefined;
  }

  private read(native: NativeConnection, stream: S): void {
    const { streams, context } = this;
    const buffer = context.receiveBuffer;
    // This comes first, because quiche forgets the code of a STOP_SENDING when a reset of the stream has been read.
    streams.checkStopped(native, stream);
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
        stream.remoteDone = false;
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

  private endRemote(stream: S): void {
    stream.remoteDone = true;
    this.setPaused(stream, false);
  }

  private onError(stream: S, error: unknown): void {
    this.endRemote(stream);
    this.streams.aborts.onResetRead(stream.id);
    stream.handler.onReset(resetCodeIn(error) ?? CLOSE_CODES.CANCELLED);
    this.streams.retire(stream);
  }
}

/** The receiving half of a stream. */
export interface ReceivingStream {
  readonly id: number;
  readonly trafficClass: TrafficClass;
  readonly handler: StreamHandler;
  /** The handler will get no more data. */
  remoteDone: boolean;
  paused: boolean;
  /** What the handler has put back, to get it again in a later turn. */
  held: { readonly data: Buffer; readonly fin: boolean } | undefined;
}

interface ReadStreams<S> {
  readonly byId: ReadonlyMap<number, S>;
  /** False once the connection has ended, which any call of a handler may cause. */
  readonly usable: boolean;
  /** `drain` discards the data of a stream that this side has stopped, and returns whether it is one. */
  readonly aborts: { drain(native: NativeConnection, id: number): boolean; onResetRead(id: number): void };
  /** Makes the stream for an unknown id that has data. Returns `undefined` if it is an ended stream of this side. */
  accept(native: NativeConnection, id: number): S | undefined;
  /** Finds out whether the peer has stopped the sending half. */
  checkStopped(native: NativeConnection, stream: S): void;
  retire(stream: S): void;
}

/** What the readers of an endpoint share. */
export interface ReaderContext {
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly counters: EndpointCounters;
  readonly garbage: YoungGarbage | undefined;
  /** Stream data is read into it and passed to the handlers. One is enough, because handlers may not keep the data. */
  readonly receiveBuffer: Buffer;
}

/**
 * Limits the time for which a connection reads in one event-loop iteration. It looks at the clock only every
 * few kilobytes, because the handlers of so few bytes are quick. Handlers that know better call `check`.
 */
class ReadSlice {
  /** Whether the time is used up for this turn. */
  isOver = false;
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private spentMs = 0;
  private bytes = 0;
  private startedMs = 0;

  constructor(clock: Clock, budget: LoopBudget) {
    this.clock = clock;
    this.budget = budget;
  }

  /** Starts a new turn. */
  reset(): void {
    this.isOver = false;
    this.spentMs = 0;
    this.bytes = 0;
  }

  /** Reading begins. It may begin and end several times in a turn. */
  begin(): void {
    this.startedMs = this.clock.nowMs();
  }

  /** `bytes` have been read and handled. */
  onRead(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes >= CLOCK_BYTES) this.check();
  }

  /** Looks at the clock, and returns whether the time is used up. */
  check(): boolean {
    this.bytes = 0;
    this.isOver ||= this.spentMs + this.clock.nowMs() - this.startedMs >= this.budget.sliceMs('streamReads');
    return this.isOver;
  }

  /** Reading ends. */
  end(): void {
    this.spentMs += this.clock.nowMs() - this.startedMs;
  }
}

function countReceived(counters: EndpointCounters, trafficClass: TrafficClass, bytes: number): void {
  if (trafficClass === 'data') counters.dataBytesReceived += bytes;
  else if (trafficClass === 'bulk') counters.bulkBytesReceived += bytes;
  else counters.controlBytesReceived += bytes;
}

const LANES_MAX = 12;
const OPENED_BYTES = 1_024;
const DISCARD = Buffer.allocUnsafeSlow(65_536);

/** The clock is read after this many bytes. */
const CLOCK_BYTES = 4_096;
