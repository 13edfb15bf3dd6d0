import { Denque, type RpcError, type Settle, type Timer } from '../../base/index.js';
import type { LargeFrames } from './large-batch.js';
import type { PartPacer } from './part-pacer.js';

type Result = IteratorResult<Uint8Array>;

/**
 * The frames that a stream has to send. The stream reads them as fast as the peer accepts them. Frames of large batches
 * are interleaved with the others, which therefore need not wait for a whole batch, and are sent no faster than {@link
 * PartPacer} allows. A frame is valid until the next one is taken.
 */
export class FrameQueue implements AsyncIterableIterator<Uint8Array> {
  /** The bytes of the waiting frames that belong to no large batch. */
  smallBytes = 0;
  private readonly frames = new Denque<QueuedFrames>();
  private readonly large = new Denque<QueuedFrames>();
  private pushed = 0;
  private isLargeNext = false;
  private readonly count: (bytes: number) => void;
  private readonly pacer: PartPacer;
  /** Runs while a part of a large batch is delayed by pacing and nothing else is queued. */
  private timer: Timer | undefined;
  private waiter: Settle<Result> | undefined;
  private ended = false;
  private error: RpcError | undefined;

  /** @param count is called whenever the waiting bytes change, with the difference */
  constructor(count: (bytes: number) => void, pacer: PartPacer) {
    this.count = count;
    this.pacer = pacer;
  }

  /** The number of waiting frames. */
  get length(): number {
    return this.frames.length + this.large.length;
  }

  get hasLarge(): boolean {
    return this.large.length > 0;
  }

  push(frame: Uint8Array): void {
    this.add(this.frames, { frame, bytes: frame.length, number: this.pushed, onLeft: undefined });
  }

  /**
   * Adds the frames of a large batch. Later frames may overtake them. `onLeft` is called when the last one has left the
   * queue.
   */
  pushLarge(frames: LargeFrames, onLeft: () => void): void {
    let left = frames.bytes;
    for (let at = 1; at <= frames.count; at += 1) {
      const bytes = Math.min(left, frames.frameBytesMax);
      left -= bytes;
      this.add(this.large, {
        frame: frames,
        bytes,
        number: this.pushed,
        onLeft: at === frames.count ? onLeft : undefined,
      });
    }
  }

  /** Ends the stream after the waiting frames. */
  end(): void {
    if (this.ended) return;
    this.ended = true;
    if (this.length > 0) return;
    this.waiter?.resolve(DONE);
    this.waiter = undefined;
  }

  /** Drops the waiting frames, and ends the stream, with `error` if there is one. */
  drop(error?: RpcError): void {
    for (const queue of [this.frames, this.large]) while (this.shiftFrom(queue) !== undefined);
    this.timer?.cancel();
    this.timer = undefined;
    if (this.ended && this.waiter === undefined) return;
    this.ended = true;
    const { waiter } = this;
    this.waiter = undefined;
    if (error === undefined) waiter?.resolve(DONE);
    else if (waiter === undefined) this.error = error;
    else waiter.reject(error);
  }

  next(): Promise<Result> {
    const waiting = this.shift();
    if (waiting !== undefined) return Promise.resolve({ value: bytesOf(waiting), done: false });
    if (this.error !== undefined) return Promise.reject(this.error);
    if (this.ended && this.length === 0) return Promise.resolve(DONE);
    return new Promise((resolve, reject) => {
      this.waiter = { resolve, reject };
    });
  }

  return(): Promise<Result> {
    this.drop();
    return Promise.resolve(DONE);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private add(queue: Denque<QueuedFrames>, waiting: QueuedFrames): void {
    if (this.ended) {
      waiting.onLeft?.();
      return;
    }
    this.pushed += 1;
    queue.push(waiting);
    this.count(waiting.bytes);
    if (queue === this.large) this.pacer.count(1);
    else this.smallBytes += waiting.bytes;
    this.wake();
  }

  /** Gives the next frame to a reader that waits. */
  private wake(): void {
    const { waiter } = this;
    const waiting = waiter === undefined ? undefined : this.shift();
    if (waiting === undefined) return;
    this.waiter = undefined;
    waiter?.resolve({ value: bytesOf(waiting), done: false });
  }

  /** Returns `undefined` when no frame waits, or none that may be sent yet. */
  private shift(): QueuedFrames | undefined {
    if (!this.takesLarge()) return this.shiftFrom(this.frames);
    const delayMs = this.large.length === 0 ? 0 : this.pacer.take();
    if (delayMs === 0) return this.shiftFrom(this.large);
    if (this.frames.length > 0) return this.shiftFrom(this.frames);
    this.timer ??= this.pacer.wait(delayMs, () => {
      this.timer = undefined;
      this.wake();
    });
    return undefined;
  }

  private shiftFrom(queue: Denque<QueuedFrames>): QueuedFrames | undefined {
    const next = queue.shift();
    if (next === undefined) return undefined;
    this.count(-next.bytes);
    if (queue === this.large) this.pacer.count(-1);
    else this.smallBytes -= next.bytes;
    next.onLeft?.();
    return next;
  }

  /** A frame of a large batch never overtakes another, so that the messages of a group stay in order. */
  private takesLarge(): boolean {
    const [frame, large] = [this.frames.peekFront(), this.large.peekFront()];
    if (frame === undefined || large === undefined) return frame === undefined;
    this.isLargeNext = !this.isLargeNext;
    return this.isLargeNext && large.number < frame.number;
  }
}

interface QueuedFrames {
  /** The frame, or the large batch whose next frame it is. */
  readonly frame: Uint8Array | LargeFrames;
  readonly bytes: number;
  /** How many frames were added before. */
  readonly number: number;
  readonly onLeft: (() => void) | undefined;
}

function bytesOf({ frame }: QueuedFrames): Uint8Array {
  return frame instanceof Uint8Array ? frame : frame.next();
}

const DONE: Result = { value: undefined, done: true };
