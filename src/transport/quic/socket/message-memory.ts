import { MessageChannel, type MessagePort } from 'node:worker_threads';

/**
 * Frees large socket messages immediately, on a socket that carries transfers. Otherwise they are left to the
 * garbage collector, which a fast transfer triggers 10 times a second, with pauses of up to 10 ms.
 *
 * JavaScript cannot free memory, only transfer it: here to a port whose other end is closed. That takes 1 us, and
 * detaches the buffer. At a thread's first detached buffer, V8 discards all optimised code that uses typed arrays, and
 * compiles slower code from then on, also for the application. A burst of calls is not worth that.
 */
export class MessageMemory {
  private carriesTransfers: boolean;
  private intervalEndMs = Number.NEGATIVE_INFINITY;
  private intervalBytes = 0;

  /** @param isBulk whether the socket is meant for transfers. Any other one first has to receive a fast transfer. */
  constructor(isBulk: boolean) {
    this.carriesTransfers = isBulk;
  }

  /** @param last a message's last datagram; the others must be unused too. Node.js allocates each message separately */
  release({ buffer, byteOffset, length }: Buffer, nowMs: number): void {
    const isEnd = byteOffset + length === buffer.byteLength;
    if (buffer.byteLength < FREED_BYTES_MIN || !isEnd || !(buffer instanceof ArrayBuffer)) return;
    if (!this.carriesTransfers) {
      this.count(buffer.byteLength, nowMs);
      return;
    }
    discardPort ??= openDiscardPort();
    discardPort.postMessage(null, [buffer]);
  }

  private count(bytes: number, nowMs: number): void {
    if (nowMs >= this.intervalEndMs) {
      this.intervalEndMs = nowMs + INTERVAL_MS;
      this.intervalBytes = 0;
    }
    this.intervalBytes += bytes;
    this.carriesTransfers = this.intervalBytes >= TRANSFER_BYTES;
  }
}

let discardPort: MessagePort | undefined;

function openDiscardPort(): MessagePort {
  const { port1, port2 } = new MessageChannel();
  port1.unref();
  port2.close();
  return port1;
}

/** Smaller messages are always left to the garbage collector. */
const FREED_BYTES_MIN = 16_384;
/** A fast transfer has this many bytes in one interval: 32 MB/s. */
const TRANSFER_BYTES = 16_000_000;
const INTERVAL_MS = 500;
