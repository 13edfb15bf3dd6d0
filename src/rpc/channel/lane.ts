import type { SendBuffer } from '../../base/index.js';
import type { Stream, StreamHandler, TrafficClass } from '../../transport/index.js';
import { LANE_LENGTH_MAX, withdrawFrame } from '../wire/frame.js';
import { FrameReader } from '../wire/frame-reader.js';
import type { ClientConnection } from './connection.js';

/** The client's side of a lane: a stream that stays open and carries the frames of many calls. */
export class ClientLane implements StreamHandler {
  readonly out: SendBuffer;
  readonly trafficClass: TrafficClass;
  private readonly stream: Stream;
  private readonly reader: FrameReader;
  private readonly owner: ClientConnection;
  /** All bytes that were ever written to the lane. */
  private queuedBytes = 0;
  /** The requests that wait for the end of this turn. */
  private gathered = 0;

  constructor(stream: Stream, owner: ClientConnection) {
    this.stream = stream;
    this.owner = owner;
    this.out = stream.out;
    this.trafficClass = stream.trafficClass;
    this.reader = new FrameReader(stream, owner, LANE_LENGTH_MAX);
    stream.setHandler(this);
  }

  /** The position of the next frame among all bytes of the lane. */
  position(): number {
    return this.queuedBytes;
  }

  /** Schedules the frame that begins at `mark`, after it was written. */
  written(mark: number, now: boolean): void {
    this.queuedBytes += this.out.end - this.out.start - mark;
    this.stream.flush(now);
  }

  /**
   * Like {@link written}, for a request. Requests leave together at the end of the turn, but a lone one at once, and so do those that
   * are half of all `inProgress`. Otherwise the calls of a busy client travel as one crowd, and client and server wait for each other in
   * turn. With two halves, each side works on one of them.
   *
   * @param isAlone whether the connection has no other call
   * @param inProgress the calls of the client on all its connections. Those to several servers are in several parts already.
   */
  requested(mark: number, isAlone: boolean, inProgress: number): void {
    this.gathered = mark === 0 ? 1 : this.gathered + 1;
    const now = isAlone || (this.gathered >= GATHERED_MIN && 2 * this.gathered >= inProgress);
    if (now) this.gathered = 0;
    this.written(mark, now);
  }

  /** Withdraws the frame at a position. Returns false, and changes nothing, when a part of it was already sent. */
  withdraw(position: number): boolean {
    const mark = position - this.handedOver();
    if (mark < 0) return false;
    withdrawFrame(this.out, mark);
    return true;
  }

  /** The number of bytes that the transport has accepted. */
  handedOver(): number {
    return this.queuedBytes - this.out.length;
  }

  onData(data: Buffer, fin: boolean): void {
    this.owner.onBatch();
    const fault = this.reader.push(data, fin);
    if (fault === 'later') return;
    if (fault !== undefined) this.owner.onLaneFault(fault);
    else if (fin) this.owner.onLaneFault('ended');
  }

  onReset(): void {
    this.owner.onLaneFault('reset');
  }

  onStopped(): void {
    this.owner.onLaneFault('reset');
  }

  onDrained(): void {}
}

/** A datagram costs as much as about so many calls in it. */
const GATHERED_MIN = 16;
