import { isPromise, typeOf } from '../../base/index.js';
import { hasStreamResult, streamOf } from '../interceptor.js';
import { MessageSource } from '../messages/source.js';
import { isCollection } from '../messages/source-kinds.js';
import type { MethodKind, UntypedHandler } from '../service.js';

/**
 * The stream that the handler of a call has returned, and those in which interceptors have wrapped it. It needs to know all of
 * them, because a generator that waits for a message passes nothing on to the stream inside it.
 */
export class HandlerOutput {
  private readonly sources = new Map<unknown, MessageSource>();
  /** For the streams that stand for the result of an asynchronous interceptor. */
  private promises: Map<unknown, Promise<unknown>> | undefined;
  private closeReason: unknown;
  private isClosed = false;

  /** Takes ownership of a stream, and remembers the async context in which it was first returned. */
  add(stream: unknown): MessageSource {
    const source = stream instanceof MessageSource ? stream : (this.sources.get(stream) ?? MessageSource.hold(stream));
    this.sources.set(stream, source);
    if (this.isClosed) void source.close(this.closeReason);
    return source;
  }

  /** Takes ownership of what a handler or an interceptor has returned, and returns the stream for the next interceptor. */
  adopt(result: unknown): unknown {
    if (isCollection(result) || this.promises?.has(result) === true) return result;
    if (isPromise(result)) {
      const promise = result.then((resolved) => this.adopt(resolved));
      const stream = streamOf(promise);
      this.promises ??= new Map();
      this.promises.set(stream, promise);
      return stream;
    }
    return this.add(result);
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
    try {
      const opening = this.open(callHandler());
      const source = opening instanceof MessageSource ? opening : await opening;
      // A generator runs in the context of its reader, and would miss the one that an interceptor has set with `run`.
      await source.scope.runInAsyncScope(() => this.deliverAll(source, deliver));
    } finally {
      // An interceptor may have dropped the stream of the handler.
      void this.close();
    }
  }

  /** Closes the streams, and resolves when they have ended. An interceptor that reads one gets `reason`. */
  async close(reason?: unknown): Promise<void> {
    this.isClosed = true;
    this.closeReason ??= reason;
    await Promise.all([...this.sources.values()].map((source) => source.close(reason)));
  }

  private async deliverAll(source: MessageSource, deliver: Deliver): Promise<void> {
    try {
      while (!this.isClosed) {
        const { done, value } = await source.next();
        if (done === true || this.isClosed) return;
        const delivered = deliver(value);
        if (delivered !== undefined) await delivered;
      }
    } finally {
      await source.return();
    }
  }
}

/**
 * Keeps a stream that a handler has opened from losing its start before the worker reads it. A handler that is a generator opens
 * its streams only when it is read.
 */
export function holdingOutput(kind: MethodKind, handler: UntypedHandler): UntypedHandler {
  if (!hasStreamResult(kind) || typeOf(handler) === 'AsyncGeneratorFunction') return handler;
  if (typeOf(handler) !== 'AsyncFunction') return (input, context) => started(handler(input, context));
  return async (input, context) => {
    // A stream with a listener flows on the next tick. If it is opened in a microtask, the handler's promise resolves before that.
    await undefined;
    return started(await handler(input, context));
  };
}

/** A generator attaches to the stream that it wraps only when it starts, and an interceptor may wait before it reads. */
function started(output: unknown): unknown {
  if (typeOf(output) !== 'AsyncGenerator') return output;
  const source = MessageSource.hold(output);
  source.start();
  return source;
}

type Deliver = (message: unknown) => Promise<unknown> | undefined;
