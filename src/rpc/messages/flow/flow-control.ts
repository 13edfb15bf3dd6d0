import { type Clock, LIMITS, type LimitLog, type NodeRole, type SendBuffer } from '../../../base/index.js';
import type { Connection, TrafficClass } from '../../../transport/index.js';
import { beginFrame, endFrame, FRAME } from '../../wire/frame.js';
import type { Hello } from '../../wire/hello.js';
import { ConnectionMemory } from './connection-memory.js';
import { LeadLimit } from './lead-limit.js';
import { ReceiveWindows } from './receive-windows.js';
import { SendQueue } from './send-queue.js';

/**
 * The flow control of the calls on one connection, for both sides and all transports (book: internals, "Flow control").
 *
 * ```
 *   producer -> MessageWriter -> Outbox -> SendQueue -> transport -> MessageQueue -> reader
 *                     ^                                                   |
 *                     +------------ CREDIT, WINDOW ------------ ReceiveWindow
 * ```
 *
 * A message waits for credit from its own reader. So the receiver can always read the transport, and no stream holds
 * any of the window that all of them share there.
 */
export class FlowControl {
  readonly clock: Clock;
  readonly memory: ConnectionMemory;
  readonly windows: ReceiveWindows;
  readonly lead: LeadLimit;
  /** How far each stream may send ahead of its credit. `Infinity` for a client that uses no credit. */
  sendWindowBytes: number = LIMITS.streamWindowBytesMin;
  /** The writers of the open calls, by call id. */
  readonly writers = new Map<number, ControlledWriter>();
  private readonly queues = new Map<TrafficClass, SendQueue>();
  private readonly lane: ControlLane;
  private waking: Promise<void> | undefined;

  constructor(node: FlowNode, connection: Connection, lane: ControlLane) {
    this.clock = node.clock;
    this.lane = lane;
    this.memory = new ConnectionMemory(connection, node.identity.role, node.limitLog);
    this.windows = new ReceiveWindows(node.clock, connection, this.memory, this.sendFrame);
    this.lead = new LeadLimit(node.clock, this.memory, () => this.wakeWriters());
  }

  /** The size of the messages that wait for room in the transport. */
  get queuedBytes(): number {
    let bytes = 0;
    for (const queue of this.queues.values()) bytes += queue.waitingBytes;
    return bytes;
  }

  /** Whether so many messages of a method wait that its handlers should produce no more. */
  isBacklogged(method: string): boolean {
    for (const queue of this.queues.values()) if (queue.isBacklogged(method)) return true;
    return false;
  }

  /** Each class has its own queue, so that only the transport decides between classes. */
  queueFor(trafficClass: TrafficClass): SendQueue {
    let queue = this.queues.get(trafficClass);
    if (queue === undefined) {
      queue = new SendQueue(this.clock, this.memory);
      this.queues.set(trafficClass, queue);
    }
    return queue;
  }

  onHello({ windowBytes }: Pick<Hello, 'windowBytes'>): void {
    if (windowBytes !== undefined) this.windows.start('credit');
    else {
      this.memory.isPeerUncontrolled = true;
      this.windows.start('transport');
      for (const queue of this.queues.values()) queue.schedule();
    }
    this.lead.wideBytes = windowBytes ?? Number.POSITIVE_INFINITY;
    this.setSendWindow(this.lead.wideBytes);
  }

  /** Handles a CREDIT, WINDOW, PAUSE or CONTINUE frame. Returns false if its body is truncated. */
  onFrame(type: number, callId: number, bytes: Buffer, start: number, end: number): boolean {
    if (type === FRAME.PAUSE || type === FRAME.CONTINUE) {
      this.writers.get(callId)?.setPaused(type === FRAME.PAUSE);
      return true;
    }
    if (end - start < AMOUNT_BYTES) return false;
    const amount = bytes.readUInt32BE(start);
    if (type === FRAME.WINDOW) this.setSendWindow(amount);
    else this.writers.get(callId)?.onCredit(amount);
    return true;
  }

  /** The connection has ended. Messages that have arrived stay readable. */
  close(): void {
    for (const queue of this.queues.values()) queue.close();
    this.windows.close();
    this.lead.close();
  }

  private setSendWindow(bytes: number): void {
    this.sendWindowBytes = bytes;
    this.wakeWriters();
  }

  private wakeWriters(): void {
    // A peer must not be able to cause a pass over all writers with each frame.
    this.waking ??= Promise.resolve().then(() => {
      this.waking = undefined;
      for (const writer of this.writers.values()) writer.onDrained();
    });
  }

  /** Sends a frame on the control lane whose body is empty or one number. */
  readonly sendFrame = (type: number, callId: number, amount?: number): void => {
    const { out } = this.lane;
    const mark = beginFrame(out, type, 0, callId);
    if (amount !== undefined) {
      const at = out.reserve(AMOUNT_BYTES);
      out.bytes.writeUInt32BE(amount, at);
      out.commit(AMOUNT_BYTES);
    }
    endFrame(out, mark);
    this.lane.written(mark, false);
  };
}

interface FlowNode {
  readonly identity: { readonly role: NodeRole };
  readonly clock: Clock;
  readonly limitLog: LimitLog;
}

interface ControlledWriter {
  onCredit(bytes: number): void;
  /** Continues if it now can. */
  onDrained(): void;
  setPaused(isPaused: boolean): void;
}

export interface ControlLane {
  readonly out: SendBuffer;
  /** Sends the frame that begins at `mark`. */
  written(mark: number, now: boolean): void;
}

const AMOUNT_BYTES = 4;
