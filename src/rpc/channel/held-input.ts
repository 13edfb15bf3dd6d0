import { finished, type Readable } from 'node:stream';
import { RpcError } from '../../base/index.js';
import type { Messages } from '../caller.js';
import { MessageQueue } from '../messages/queue.js';
import { isNodeStream, isOpenBeforeRead, isWebStream, MessageSource } from '../messages/source.js';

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

  private constructor(input: Messages) {
    this.input = input;
    this.source = new MessageSource(input);
    const report = (error: unknown): void => {
      // The reader closes an input that the handler no longer needs, and the reply may still follow.
      if (MessageSource.readerOf(input)?.isClosed === true) return;
      for (const onError of this.holders) onError(error);
    };
    if (isNodeStream(input)) input.once('error', report);
    else if (input instanceof ReadableStream) finished(input as unknown as Readable, (error) => error && report(error));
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
    if (this.isDiscarded) {
      throw RpcError.of('INPUT_INVALID', 'an earlier call has closed this input: open it again for each call');
    }
    this.holders.add(onError);
  }

  release(onError: ErrorListener): void {
    if (!this.holders.delete(onError) || this.holders.size > 0) return;
    const hadConsumer = this.hasConsumer();
    // The code that catches the call's error may pass the unread input to another call, or read it.
    setImmediate(() => {
      const isInUse = this.holders.size > 0 || (this.hasConsumer() && !hadConsumer);
      if (!isInUse) this.close();
    });
  }

  private close(): void {
    const { input } = this;
    const reader = MessageSource.readerOf(input);
    void (reader ?? this.source).close();
    this.isDiscarded = reader === undefined && (!isNodeStream(input) || input.destroyed);
  }

  private hasConsumer(): boolean {
    const { input } = this;
    return isNodeStream(input) ? input.readableFlowing !== null : isWebStream(input) && input.locked;
  }
}

type ErrorListener = (error: unknown) => void;

const heldInputs = new WeakMap<object, HeldInput>();
