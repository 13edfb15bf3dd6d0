import type { Clock } from '../../base/index.js';
import { type Connection, type Stream, TransferGate } from '../../transport/index.js';
import { beginFrame, endFrame, FRAME, writeEmptyFrame } from '../wire/frame.js';
import { DELAY_FEATURE } from '../wire/hello.js';
import type { ControlLane } from './flow/flow-control.js';

/** Carries the probes of a connection's {@link TransferGate} on the control lane, and answers those of the peer. */
export class DelayProbes {
  /** Bytes that have passed the peer's gate and were read here. */
  receivedBytes = 0;
  private readonly gate: TransferGate;
  private readonly clock: Clock;
  private readonly originMs: number;
  private lane: ControlLane | undefined;
  /** The receivers of the outstanding pongs, which arrive in order. */
  private readonly awaiting: ((peerMs: number, receivedBytes: number) => void)[] = [];

  constructor(clock: Clock, connection?: Pick<Connection, 'heardMs'>) {
    this.clock = clock;
    this.gate = new TransferGate(clock, connection);
    this.originMs = clock.nowMs();
  }

  /** Makes the stream of a call or reply yield to queueing delay, unless its class is `control`. */
  govern(stream: Stream): void {
    if (stream.trafficClass !== 'control') stream.setGate?.(this.gate);
  }

  /** Data was read from the stream of a call or reply. */
  onData(stream: Stream, bytes: number): void {
    if (stream.trafficClass !== 'control') this.receivedBytes += bytes;
  }

  onHello(features: readonly string[], lane: ControlLane): void {
    if (!features.includes(DELAY_FEATURE)) {
      this.gate.disable();
      return;
    }
    this.lane = lane;
    const onPong = this.gate.onAnswer.bind(this.gate);
    this.gate.enable(() => this.ping(onPong));
  }

  /** Calls `onPong` after a round trip. Does nothing before the hello, or if the peer does not support probes. */
  ping(onPong: (peerMs: number, receivedBytes: number) => void): void {
    const { lane } = this;
    if (lane === undefined) return;
    const mark = lane.out.length;
    this.awaiting.push(onPong);
    writeEmptyFrame(lane.out, FRAME.PING, 0, 0);
    lane.written(mark, true);
  }

  onPing(): void {
    const { lane } = this;
    if (lane === undefined) return;
    const { out } = lane;
    const mark = beginFrame(out, FRAME.PONG, 0, 0);
    const at = out.reserve(2 * FIELD_BYTES);
    out.bytes.writeUIntBE(Math.round(1_000 * (this.clock.nowMs() - this.originMs)) % FIELD_RANGE, at, FIELD_BYTES);
    out.bytes.writeUIntBE(this.receivedBytes % FIELD_RANGE, at + FIELD_BYTES, FIELD_BYTES);
    out.commit(2 * FIELD_BYTES);
    endFrame(out, mark);
    lane.written(mark, false);
  }

  /** Returns false if the body is truncated. */
  onPong(bytes: Buffer, start: number, end: number): boolean {
    if (end - start < 2 * FIELD_BYTES) return false;
    const onPong = this.awaiting.shift();
    onPong?.(bytes.readUIntBE(start, FIELD_BYTES) / 1_000, bytes.readUIntBE(start + FIELD_BYTES, FIELD_BYTES));
    return true;
  }

  close(): void {
    this.gate.disable();
  }
}

const FIELD_BYTES = 6;
const FIELD_RANGE = 2 ** (8 * FIELD_BYTES);
