import { AsyncResource } from 'node:async_hooks';
import type { Readable } from 'node:stream';
import { types } from 'node:util';
import { RpcError, typeOf } from '../../base/index.js';
import type { Messages } from '../stream-input.js';
import { attach, openPartOf } from './attach.js';
import { FlowHold } from './flow-hold.js';
import { InputUse, type Read } from './input-use.js';
import {
  carriesResponse,
  hasMethod,
  isHttpRequest,
  isIterator,
  isNodeStream,
  isOpenBeforeRead,
  isWebStream,
} from './source-kinds.js';

/**
 * Reads the messages that an application provides: the input of a call, or the output of a handler. Unlike a `for await` loop,
 * it can close them while they are quiet. Only a generator cannot be interrupted; it ends at its next `yield`.
 */
export class MessageSource implements AsyncIterableIterator<unknown> {
  /** The async context in which the messages were provided. */
  readonly scope = new AsyncResource('FlotillaMessages');
  readonly messages: Messages;
  private iterator: AsyncIterator<unknown> | undefined;
  private isGenerator = false;
  /** The value that a handler's generator returns is its last message. An interceptor's `for await` would drop it otherwise. */
  private expectsReturnedValue: boolean;
  private observeRead: ((read: Read) => Read) | undefined;
  /** Whether the iterator has ended by itself, after which its `return` must not be called. */
  private hasEnded = false;
  private endRead: ((result: IteratorResult<unknown>) => void) | undefined;
  private closing: Promise<void> | undefined;
  /** Set if someone other than the reader has closed it. */
  private interruption: { readonly reason: unknown } | undefined;

  constructor(messages: Messages, role: Role = 'input') {
    this.messages = messages;
    this.expectsReturnedValue = role === 'output';
    // A file can fail to open before it is read, or after it is closed. The reader gets the error from the iterator.
    if (isNodeStream(messages) && !messages.listeners('error').includes(ignore)) messages.on('error', ignore);
  }

  /** Takes hold of what a handler or another function has returned, so that nothing is lost before the first read. */
  static hold(returned: unknown, role: Role = 'output'): MessageSource {
    const isSyncOutput = role === 'output' && typeOf(returned) === 'Generator';
    const messages = attach(isSyncOutput ? withReturnedValue(returned as Generator) : returned);
    if (isNodeStream(messages)) InputUse.of(messages);
    FlowHold.of(messages)?.hold(true);
    return new MessageSource(messages, role);
  }

  /** The source that has begun to read these messages, and so is responsible for closing them. */
  static readerOf(messages: object): MessageSource | undefined {
    return readers.get(messages);
  }

  /** Whether a stream or an iterator was closed before its end. */
  get isTruncated(): boolean {
    return this.closing !== undefined && !this.hasEnded;
  }

  /** Whether a stream or an iterator has ended or was closed. */
  get isFinished(): boolean {
    return this.closing !== undefined || this.hasEnded;
  }

  /** Whether reading has begun. The messages cannot be read twice. */
  get isOpened(): boolean {
    return this.iterator !== undefined;
  }

  next(): Promise<IteratorResult<unknown>> {
    if (this.closing !== undefined) return this.end(END);
    const step = this.read(this.iterator ?? this.open());
    const read = this.expectsReturnedValue ? step.then(this.returnedAsMessage) : step;
    return this.observeRead?.(read) ?? read;
  }

  /** Closes the messages for their reader. Resolves when they have ended. Idempotent. */
  async return(): Promise<IteratorResult<unknown>> {
    // Errors are ignored, because the call already has its outcome.
    this.closing ??= this.scope.runInAsyncScope(() => this.release()).catch(ignore);
    await this.closing;
    return END;
  }

  /** Like {@link return}, but the reader gets `reason`. It would take an ordinary end for a complete stream. */
  async close(reason?: unknown): Promise<void> {
    if (this.closing === undefined && !this.hasEnded) this.interruption = { reason };
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private read(iterator: AsyncIterator<unknown>): Read {
    const result = iterator.next();
    if (this.isGenerator) return result;
    // The `return` of a hand-written iterator often leaves its last `next` pending.
    return new Promise((resolve, reject) => {
      const endRead = (last: IteratorResult<unknown>): void => void this.end(last).then(resolve, reject);
      this.endRead = endRead;
      Promise.resolve(result).then(
        (read) => {
          if (read?.done !== true) return resolve(read);
          this.hasEnded ||= this.closing === undefined;
          endRead(read);
        },
        (error: unknown) => {
          this.hasEnded ||= this.closing === undefined;
          reject(this.interruption?.reason ?? error);
        },
      );
    });
  }

  private readonly returnedAsMessage = (step: IteratorResult<unknown>): IteratorResult<unknown> => {
    if (step.done !== true || step.value === undefined) return step;
    this.expectsReturnedValue = false;
    return { done: false, value: step.value };
  };

  private async end(last: IteratorResult<unknown>): Promise<IteratorResult<unknown>> {
    if (this.interruption === undefined) return last;
    throw this.interruption.reason ?? RpcError.of('CANCELLED_BY_CALLER', 'the call of this stream has ended');
  }

  private open(): AsyncIterator<unknown> {
    const { messages } = this;
    const openPart = openPartOf(messages);
    this.observeRead = InputUse.find(openPart)?.open(this);
    FlowHold.of(messages)?.release();
    this.iterator = iteratorOf(messages);
    // The library's own feeds replace `return` with one that interrupts them.
    this.isGenerator = types.isGeneratorObject(this.iterator) && !Object.hasOwn(this.iterator, 'return');
    // A hand-written iterator may end with any value. Generators have `throw`, also those that a compiler has rewritten.
    this.expectsReturnedValue &&= hasMethod(this.iterator, 'throw');
    if (isOpenBeforeRead(openPart)) readers.set(openPart, this);
    return this.iterator;
  }

  private async release(): Promise<void> {
    const messages = openPartOf(this.messages);
    FlowHold.of(messages)?.release();
    if (isNodeStream(messages) && !carriesResponse(messages)) messages.destroy();
    // It stays locked, because it would seem empty to a later reader.
    if (isWebStream(messages) && !this.isOpened) await messages.getReader().cancel();
    const iterator = this.iterator ?? (isIterator(messages) ? messages : undefined);
    if (this.hasEnded || iterator?.return === undefined) return;
    try {
      await iterator.return();
    } finally {
      this.endRead?.(END);
    }
  }
}

export function iteratorOf(messages: Messages): AsyncIterator<unknown> {
  if (isWebStream(messages)) return webIterator(messages);
  if (isNodeStream(messages) && isHttpRequest(messages) && hasMethod(messages, 'iterator')) return bodyOf(messages);
  if (hasMethod(messages, Symbol.asyncIterator)) return (messages as AsyncIterable<unknown>)[Symbol.asyncIterator]();
  return asAsync(messages as Iterable<unknown>);
}

/** The rest of the body is discarded, or it would block the next request on its connection. */
async function* bodyOf(request: Readable): AsyncGenerator<unknown> {
  try {
    yield* request.iterator({ destroyOnReturn: false });
  } finally {
    // `resume` has no effect while the iterator's own listener is being removed.
    request.on('data', ignore);
  }
}

async function* asAsync(messages: Iterable<unknown>): AsyncGenerator<unknown> {
  yield* messages;
}

/** Interceptors read a synchronous generator directly, and not through its `MessageSource`. */
function* withReturnedValue(messages: Generator<unknown, unknown>): Generator<unknown, void> {
  const returned = yield* messages;
  if (returned !== undefined) yield returned;
}

/** The `return` of a web stream's own iterator waits for the pending read. */
function webIterator(stream: ReadableStream<unknown>): AsyncIterator<unknown> {
  const reader = stream.getReader();
  return {
    async next() {
      const { done, value } = await reader.read();
      if (done) reader.releaseLock();
      return { done, value };
    },
    async return() {
      await reader.cancel();
      reader.releaseLock();
      return END;
    },
  };
}

type Role = 'input' | 'output';

function ignore(): void {}

const readers = new WeakMap<object, MessageSource>();
const END: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined });
