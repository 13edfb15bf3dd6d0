import {
  Attempts,
  adoptError,
  atCaller,
  type IdleTimer,
  LIMITS,
  operationError,
  pause,
  RpcError,
} from '../../base/index.js';
import {
  bufferLimitProblem,
  type ClientRequest,
  type ClusterCallOptions,
  capturedBytes,
  captureUnshared,
  contentBytes,
  fairnessKeyOf,
  type MethodRef,
  reopenable,
  stallTimer,
  Upload,
  withMessages,
} from '../../rpc/index.js';
import { deadlineOf, timeoutUntil } from './deadline.js';
import type { CallEnvironment } from './environment.js';

type StreamRequest = ClientRequest<ClusterCallOptions>;

/**
 * The input of a client stream with `bufferBytesMax`, which is read to its end before the call picks a worker. A slow sender then
 * holds no slot, no runner and no place in the queue, and no worker's drain waits for it.
 */
export class BufferedUpload {
  private readonly env: CallEnvironment;
  private readonly request: StreamRequest;
  private readonly bytesMax: number;
  private readonly key: string;
  private readonly upload: Upload;
  private messages: unknown[] = [];
  private inputBytes = 0;
  private heldBytes = 0;
  private isReleased = false;

  constructor(env: CallEnvironment, request: StreamRequest, bytesMax: number) {
    this.env = env;
    this.request = request;
    this.bytesMax = bytesMax;
    this.key = fairnessKeyOf(request.method.name, request.options);
    this.upload = Upload.of(request.input);
  }

  /** Reads the input, and then calls `send` with the buffered messages and the remaining time. */
  async run(send: (request: StreamRequest) => Promise<unknown>): Promise<unknown> {
    const { method, input, options } = this.request;
    const { clock } = this.env;
    const deadlineMs = deadlineOf(options, clock.nowMs(), 0);
    try {
      await this.fill(deadlineMs);
      // The sender has decided how much time is left, so a timeout says nothing about the worker.
      const remaining = { timeoutMs: timeoutUntil(deadlineMs, clock.nowMs()), isTimeoutUntrusted: true };
      const buffered = reopenable(() => this.messages);
      return await send({
        method,
        input: withMessages(input, buffered),
        options: options.timeoutMs === undefined ? options : { ...options, ...remaining },
      });
    } finally {
      this.release();
    }
  }

  /** @throws RpcError at the deadline, on cancellation, when the client closes, and as {@link add} or the input does */
  private async fill(deadlineMs: number): Promise<void> {
    const call = { attempts: new Attempts(this.env, deadlineMs), options: this.request.options };
    const error = await this.env.waiting.pause(call, {
      subscribe: (wake) => {
        const watched = { maybeExecuted: false, awaitsInput: () => true, fail: wake };
        const timer = stallTimer(this.env.clock, this.request.options, watched);
        this.readAll(timer).then(
          () => wake(),
          (thrown: unknown) => wake(adoptError(thrown)),
        );
        return () => timer?.stop();
      },
      explain: () => {
        const message = `the call timed out waiting for the end of its input, after ${this.inputBytes} bytes`;
        return RpcError.of('DEADLINE', message, { maybeExecuted: false });
      },
    });
    if (error !== undefined) throw atCaller(error, this.fill);
  }

  private async readAll(timer: IdleTimer | undefined): Promise<void> {
    let pausedAtBytes = 0;
    for await (const message of this.upload) {
      // A generator delivers one more message after it was closed.
      if (this.isReleased) return;
      timer?.restart();
      this.add(message);
      if (this.heldBytes - pausedAtBytes >= BYTES_PER_ITERATION) {
        pausedAtBytes = this.heldBytes;
        await pause(this.env.clock, 0);
      }
    }
  }

  /** @throws RpcError `MESSAGE_TOO_LARGE`, `OVERLOADED`, `INPUT_INVALID` */
  private add(value: unknown): void {
    const { method } = this.request;
    const message = captureUnshared(value, method);
    const bytes = bytesOf(message);
    // A file of exactly the limit fits, however its stream divides it.
    this.inputBytes += contentBytes(value) ?? bytes;
    if (this.inputBytes > this.bytesMax) {
      throw this.tooLarge(`exceeds its bufferBytesMax of ${this.bytesMax}`);
    }
    // No key gets more than half of the memory, so a retry could not succeed.
    if (this.heldBytes + bytes + ENTRY_BYTES > LIMITS.allBufferedUploadBytesMax / 2) {
      throw this.tooLarge('has too many messages to buffer: send fewer, larger ones');
    }
    // Uploads must not wait for memory: incomplete ones could hold all of it, and wait for each other.
    if (!this.env.uploadMemory.take(this.key, bytes + ENTRY_BYTES)) {
      const why = `the client has no memory left to buffer the input of ${method.name}, see allBufferedUploadBytesMax`;
      throw operationError('OVERLOADED', why, { retryAfterMs: RETRY_AFTER_MS });
    }
    this.heldBytes += bytes + ENTRY_BYTES;
    this.messages.push(message);
  }

  /** The gateway recognises this error by its details, and shows its message to the HTTP client. */
  private tooLarge(problem: string): RpcError {
    const details = { bufferBytesMax: this.bytesMax };
    return operationError('MESSAGE_TOO_LARGE', `the input of ${this.request.method.name} ${problem}`, { details });
  }

  private release(): void {
    this.isReleased = true;
    this.upload.release();
    this.messages = [];
    this.env.uploadMemory.give(this.key, this.heldBytes);
  }
}

/**
 * The `bufferBytesMax` of the caller's definition, or else of the workers' one.
 *
 * @throws RpcError `INPUT_INVALID` if the caller's is invalid
 */
export function bufferLimitOf({ router }: CallEnvironment, { name, definition }: MethodRef): number | undefined {
  const problem = bufferLimitProblem(name, definition);
  if (problem !== undefined) throw operationError('INPUT_INVALID', problem);
  return definition.bufferBytesMax ?? router.advertised(name)?.definition.bufferBytesMax;
}

/** A number or another primitive has at least one byte when it is encoded. */
function bytesOf(message: unknown): number {
  return Math.max(1, typeof message === 'string' ? Buffer.byteLength(message) : capturedBytes(message));
}

/** The approximate memory that a message with its own `Buffer` needs in addition to its bytes. */
const ENTRY_BYTES = 512;
/** A producer that never waits must not block the event loop. */
const BYTES_PER_ITERATION = 128 * 1024;
const RETRY_AFTER_MS = 1_000;
