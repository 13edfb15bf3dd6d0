import { AsyncResource } from 'node:async_hooks';
import { operationError, type RpcError } from '../../base/index.js';
import { isSource } from '../stream-input.js';
import { END } from './readers.js';
import { MessageSource } from './source.js';
import { isNodeStream } from './source-kinds.js';

/**
 * Returns an input that a call can read again from its start. A `ClusterClient` can then retry an idempotent upload even after a
 * handler has begun to read it, for example when its worker dies.
 *
 * ```ts
 * await archive.digest(reopenable(() => createReadStream('video.mp4')));
 * ```
 *
 * A retry fails with `INPUT_INVALID` if `open` returns or pipes the same stream again, or yields less data than an earlier attempt has
 * read. The contents are not compared. An input that an interceptor wraps is no longer reopenable.
 *
 * @param open returns all the messages each time. It runs when the call needs them, and the call closes each result.
 * @throws RpcError `INPUT_INVALID` if `open` is not a function
 */
export function reopenable<Message>(
  open: () =>
    | AsyncIterable<Message>
    | Iterable<Message>
    | ReadableStream<Message>
    | PromiseLike<AsyncIterable<Message> | Iterable<Message> | ReadableStream<Message>>,
): AsyncIterable<Message> {
  if (typeof open !== 'function') {
    throw operationError('INPUT_INVALID', 'reopenable needs a function that opens the messages');
  }
  /** The streams that were piped into earlier results. */
  const piped = new WeakSet<object>();
  const openSource = AsyncResource.bind(async () => {
    // A stream starts to flow on the next tick. If it is opened in a microtask, even its promise resolves before that.
    await undefined;
    const opening = open();
    const opened = isNodeStream(opening) ? opening : await opening;
    // A stream reveals what was piped into it only when it is closed, or just before its end.
    if (isNodeStream(opened)) {
      opened.once('unpipe', (upstream: object) => {
        if (piped.has(upstream)) opened.destroy(partialError('has piped a stream that was read before'));
        piped.add(upstream);
      });
    }
    return hold(opened);
  });
  const input = { [REOPENABLE]: true, [Symbol.asyncIterator]: () => new Reading(openSource) };
  return input as AsyncIterable<Message>;
}

export function isReopenable(input: unknown): input is AsyncIterable<unknown> {
  return typeof input === 'object' && input !== null && REOPENABLE in input;
}

/** A reopenable input during one call. It fails a retry that ends with less data than an earlier attempt has read. */
export class CheckedReopenable implements AsyncIterable<unknown> {
  private readonly input: AsyncIterable<unknown>;
  /** In bytes of chunks, characters of strings, and other messages. */
  private sizeMax = 0;

  constructor(input: AsyncIterable<unknown>) {
    this.input = input;
    Object.assign(this, { [REOPENABLE]: true });
  }

  [Symbol.asyncIterator](): AsyncIterator<unknown> {
    const reading = this.input[Symbol.asyncIterator]();
    const expectedSize = this.sizeMax;
    let size = 0;
    let isClosed = false;
    const check = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
      if (result.done !== true) size += sizeOf(result.value);
      else if (size < expectedSize && !isClosed) throw partialError('has returned less data for a retry');
      this.sizeMax = Math.max(this.sizeMax, size);
      return result;
    };
    return {
      next: () => reading.next().then(check),
      async return() {
        isClosed = true;
        return (await reading.return?.()) ?? END;
      },
    };
  }
}

function sizeOf(message: unknown): number {
  if (ArrayBuffer.isView(message)) return message.byteLength;
  return typeof message === 'string' ? message.length : 1;
}

function partialError(problem: string): RpcError {
  return operationError('INPUT_INVALID', `the function of reopenable ${problem}: open the source inside that function`);
}

/** One pass over the messages. Unlike a generator, it can be closed while it waits for one. */
class Reading implements AsyncIterator<unknown> {
  private readonly open: () => Promise<MessageSource>;
  private opening: Promise<MessageSource> | undefined;
  private source: MessageSource | undefined;

  constructor(open: () => Promise<MessageSource>) {
    this.open = open;
  }

  next(): Promise<IteratorResult<unknown>> {
    return this.source?.next() ?? this.first();
  }

  async return(): Promise<IteratorResult<unknown>> {
    const source = await this.opening;
    await source?.return();
    return END;
  }

  private async first(): Promise<IteratorResult<unknown>> {
    this.opening ??= this.open();
    this.source = await this.opening;
    return await this.source.next();
  }
}

function hold(opened: unknown): MessageSource {
  if (!isSource(opened)) {
    throw operationError('INPUT_INVALID', 'the function of reopenable must return an iterable or async iterable');
  }
  return MessageSource.ofInput(opened as object);
}

/** A registered symbol, because the input and the client may come from different copies of the package. */
const REOPENABLE = Symbol.for('flotilla-rpc.reopenable');
