import { SendBuffer } from '../../../base/index.js';
import { appendMessageFrame, frameBytes, type Payload } from '../payload.js';
import { SMALL_MESSAGE_BYTES } from './connection-memory.js';
import { creditFor } from './receive-windows.js';

/** The frames of messages that were produced without credit: one large message, or consecutive small ones. */
export class HeldFrames {
  readonly frames: SendBuffer;
  /** The memory that they use, including that of this object and its entry in the outbox. */
  readonly memoryBytes: number;
  creditBytes = 0;
  /** What compression has saved. */
  savedBytes = 0;
  private readonly callId: number;

  /** @param sizeBytes the size of the first message before compression */
  constructor(callId: number, payload: Payload, sizeBytes: number) {
    const capacityBytes = creditFor(sizeBytes) <= SMALL_MESSAGE_BYTES / 2 ? SMALL_MESSAGE_BYTES : frameBytes(payload);
    this.callId = callId;
    this.frames = new SendBuffer(capacityBytes);
    this.memoryBytes = capacityBytes + OVERHEAD_BYTES;
    this.add(payload, sizeBytes);
  }

  /** Whether another message fits, and leaves the total small enough to bypass the send queue. */
  accepts(payload: Payload, sizeBytes: number): boolean {
    const freeBytes = this.frames.bytes.length - this.frames.length;
    return this.creditBytes + creditFor(sizeBytes) <= SMALL_MESSAGE_BYTES && frameBytes(payload) <= freeBytes;
  }

  add(payload: Payload, sizeBytes: number): void {
    appendMessageFrame(this.frames, this.callId, payload);
    this.creditBytes += creditFor(sizeBytes);
    if (payload instanceof Uint8Array) this.savedBytes += sizeBytes - payload.length;
  }
}

const OVERHEAD_BYTES = 512;
