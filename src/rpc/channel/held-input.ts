import { finished, type Readable } from 'node:stream';
import { RpcError } from '../../base/index.js';
import type { Messages } from '../caller.js';
import { MessageQueue } from '../messages/queue.js';
import { isIterator, isNodeStream, isOpenBeforeRead, isWebStream, MessageSource } from '../messages/source.js';

/**
 * The input of a streaming call that is open before it is read, such as a file. It is held from the moment of the call, and
 * closed after its last holder has ended. A call that passes through interceptors or `context.client` holds it once per layer.
 */
export class HeldInput {
  private readonly input: Messages;
  private readonly source: MessageSource;
  private readonly holders = new Set<ErrorListener>();
  /** Whether it was closed although no call had read it. */
  private isDiscarded = false;
  private hasIteratorBeenRead = false;

  private constructor(input: Messages) {
    this.input = input;
    this.source = new MessageSource(input);
    const report = (error: unknown): void => {
      // The reader closes an input that the handler no longer needs, and the reply may still follow.
      if (MessageSource.readerOf(input)?.isTruncated === true) return;
      for (const onError of this.holders) onError(error);
    };
    if (isNodeStream(input)) input.once('error', report);
    else if (input instanceof ReadableStream) finished(input as unknown as Readable, (error) => error && report(error));
    else if (isIterator(input)) this.observe(input);
  }

  /** `undefined` for an input that needs no closing until it is read, and for one that another call owns. */
  static of(input: Messages): HeldInput | undefined {
    if (!isOpenBeforeRead(input) || input instanceof MessageSource || input instanceof MessageQueue) return undefined;
    const held = heldInputs.get(input) ?? new HeldInput(input);
    heldInputs.set(input, held);
    return held;
  }

  /**
   * Keeps the input open, and passes its error to `onError`, until {@link release}.
   *
   * @throws the error with which the input has failed; RpcError `INPUT_INVALID` if it was closed, because it would seem empty
   */
  hold(onError: ErrorListener): void {
    const { input } = this;
    if (isNodeStream(input) && input.errored) throw RpcError.from(input.errored).copy({ maybeExecuted: false });
    const isClosed = this.isDiscarded || MessageSource.readerOf(input)?.isTruncated === true;
    // An iterator can ignore `return`, and a socket is left open.
    if (isClosed && (isNodeStream(input) ? input.destroyed : isWebStream(input))) throw closedError();
    this.holders.add(onError);
  }

  release(onError: ErrorListener): void {
    if (!this.holders.delete(onError) || this.holders.size > 0) return;
    const hadReader = this.hasReader();
    // The code that catches the call's error may pass the unread input to another call, or read it.
    setImmediate(() => {
      const isPiped = isNodeStream(this.input) && this.input.readableFlowing === true;
      const isInUse = this.holders.size > 0 || isPiped || (this.hasReader() && !hadReader);
      if (!isInUse) this.close(onError);
    });
  }

  private close(onError: ErrorListener): void {
    const reader = MessageSource.readerOf(this.input);
    this.isDiscarded = reader === undefined;
    // An interceptor may have left a call running that reads the input through a generator.
    if (this.isDiscarded) onError(closedError());
    void (reader ?? this.source).close();
  }

  private hasReader(): boolean {
    const { input } = this;
    if (isNodeStream(input)) return input.listenerCount('readable') > 0;
    return isWebStream(input) ? input.locked : this.hasIteratorBeenRead;
  }

  /** Unlike a stream, an iterator does not show that it has a reader, and a closed one seems complete. */
  private observe(iterator: AsyncIterator<unknown>): void {
    const { next } = iterator;
    const value: typeof next = async (...args) => {
      this.hasIteratorBeenRead = true;
      const result = await next.apply(iterator, args);
      if (result.done === true && this.isDiscarded) throw closedError();
      return result;
    };
    Reflect.defineProperty(iterator, 'next', { value, writable: true, configurable: true });
  }
}

function closedError(): RpcError {
  return RpcError.of('INPUT_INVALID', 'an earlier call has closed this input: open it again for each call');
}

type ErrorListener = (error: unknown) => void;

const heldInputs = new WeakMap<object, HeldInput>();
