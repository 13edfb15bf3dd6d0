import { isPromise } from '../../base/index.js';
import type { Messages } from '../caller.js';
import { MessageSource } from '../messages/source.js';
import type { CallContext } from '../service.js';

/**
 * The stream that the handler of a call has returned, and those in which interceptors have wrapped it. It needs to know all of
 * them, because a generator that waits for a message passes nothing on to the stream inside it.
 */
export class HandlerOutput {
  /** What the handler's generator has returned, which is not a message. */
  returned: unknown;
  private readonly sources = new Map<unknown, MessageSource>();
  /** For the streams that stand for the result of an asynchronous interceptor. */
  private promises: Map<unknown, Promise<unknown>> | undefined;
  private isDelivering = false;
  private isCancelled = false;
  private hasEnded = false;

  /** The output of a streaming call. A context that an interceptor or a test has built may have none, and gets a new one. */
  static of(
    context: (CallContext & { readonly handlerOutput?: HandlerOutput | undefined }) | undefined,
  ): HandlerOutput {
    return context?.handlerOutput ?? new HandlerOutput();
  }

  /** Takes ownership of a stream, and remembers the async context in which it was first returned. */
  add(stream: unknown): MessageSource {
    const source = this.sources.get(stream) ?? new MessageSource(stream as Messages);
    this.sources.set(stream, source);
    if (this.isCancelled) void source.close();
    return source;
  }

  /** Notes that `stream` only delegates to the result of `promise`. */
  addDelegate(stream: unknown, promise: Promise<unknown>): void {
    this.promises ??= new Map();
    this.promises.set(stream, promise);
  }

  /** Returns the source of a stream, after asynchronous interceptors have resolved to it. */
  open(stream: unknown): MessageSource | Promise<MessageSource> {
    const promise = isPromise(stream) ? stream : this.promises?.get(stream);
    return promise === undefined ? this.add(stream) : promise.then((resolved) => this.open(resolved));
  }

  /**
   * Calls the handler, and passes each of its messages to `deliver`, until they end or the call is cancelled.
   *
   * @param deliver returns a promise if the next message has to wait
   */
  async read(callHandler: () => unknown, deliver: Deliver): Promise<void> {
    let source: MessageSource;
    try {
      const opening = this.open(callHandler());
      source = opening instanceof MessageSource ? opening : await opening;
    } catch (error) {
      // An interceptor may have failed after the handler returned its stream.
      await this.cancel();
      throw error;
    }
    // A generator runs in the context of its reader, and would miss the one that an interceptor has set with `run`.
    await source.scope.runInAsyncScope(() => this.deliverAll(source, deliver));
  }

  /** Ends the streams. Resolves when those that were waiting for a message have ended. */
  async cancel(): Promise<void> {
    this.isCancelled = true;
    // Between two messages, closing the outermost stream closes the others in order.
    if (this.isDelivering || this.hasEnded) return;
    await Promise.all([...this.sources.values()].map((source) => source.close()));
  }

  private async deliverAll(source: MessageSource, deliver: Deliver): Promise<void> {
    try {
      while (!this.isCancelled) {
        const { done, value } = await source.next();
        if (done === true) {
          this.returned = value;
          return;
        }
        if (this.isCancelled) return;
        this.isDelivering = true;
        const delivered = deliver(value);
        if (delivered !== undefined) await delivered;
        this.isDelivering = false;
      }
    } finally {
      this.hasEnded = true;
      await source.close();
    }
  }
}

type Deliver = (message: unknown) => Promise<unknown> | undefined;
