/**
 * Turns each kind of source into an iterator, without changing the source's methods. From its creation on, the iterator misses
 * nothing of a stream, and its `return` closes the stream even if it is unread or quiet.
 */
import type { Interface } from 'node:readline';
import { finished, isErrored, isReadable, PassThrough, pipeline, Readable } from 'node:stream';
import { LIMITS, operationError, type RpcError, typeOf } from '../../base/index.js';
import { isPipelineSource } from '../stream-input.js';
import { hasMethod, isNodeStream, isReadline, isWebStream } from './source-kinds.js';

/**
 * @param onError receives the error of a stream as soon as it fails, whether or not a read is pending
 * @throws RpcError `INPUT_INVALID` if the start of a stream has already gone elsewhere
 */
export function iteratorOf(source: unknown, onError: (error: unknown) => void = ignore): AsyncIterator<unknown> {
  if (isWebStream(source)) return webReader(source, onError);
  if (isReadline(source)) return lineReader(source, source.input, onError);
  // The streams of libraries such as `minipass`, `streamx` or `readable-stream` 3 may flow even while they are iterated.
  if (isNodeStream(source)) return streamReader(source.readableDidRead === undefined ? piped(source) : source, onError);
  if (isPipelineSource(source)) {
    return iteratorOf(hasMethod(source, 'arrayBuffer') ? (source as Blob).stream() : piped(source), onError);
  }
  if (hasMethod(source, Symbol.asyncIterator)) return (source as AsyncIterable<unknown>)[Symbol.asyncIterator]();
  return asAsync(source as Iterable<unknown>);
}

/** The stream's own listeners and pipes get each chunk when the reader does, also those that are added right after the call. */
function streamReader(stream: Readable, onError: (error: unknown) => void): AsyncIterator<unknown> {
  if (hasLostStart(stream)) throw missedError();
  // The iterator of a subclass may yield something other than the chunks, such as lines.
  const yieldsChunks =
    !(stream instanceof Readable) || stream[Symbol.asyncIterator] === Readable.prototype[Symbol.asyncIterator];
  let chunks: AsyncIterator<unknown> | undefined;
  /** How many more chunks the stream has emitted than this reader has received. */
  let missed = 0;
  const count = (): void => {
    missed += 1;
  };
  const check = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
    if (result.done !== true) missed -= 1;
    if (missed <= 0 || !yieldsChunks) return result;
    closeStream(stream);
    throw missedError();
  };
  // Unlike `pause`, a `readable` listener also prevails over a pipe that drains and a child process that exits.
  stream.on('error', onError).on('readable', ignore).on('data', count);
  if (stream.errored) onError(stream.errored);
  // A stream from `map` or `Readable.from` attaches to its own source only now. This takes no data.
  stream.read(0);
  const reader: AsyncIterator<unknown> = {
    next() {
      chunks ??= isHttpRequest(stream) ? stream.iterator({ destroyOnReturn: false }) : stream[Symbol.asyncIterator]();
      return chunks.next().then(check);
    },
    async return() {
      stream.off('data', count).off('readable', ignore);
      // A stream that was never read flows again, for its listeners and pipes.
      if (chunks !== undefined || stream.listenerCount('data') === 0) closeStream(stream);
      // It waits for the pending read, which on an open connection ends only with the next chunk.
      chunks?.return?.().catch(ignore);
      return END;
    },
  };
  return yieldsChunks && !stream.readableObjectMode ? splitting(reader) : reader;
}

/** A program may take a header on purpose: with `read`, or with a listener that then pauses the stream and leaves. */
function hasLostStart(stream: Readable): boolean {
  const { readableDidRead, readableEnded, readableFlowing } = stream;
  const hasFlowed = readableEnded ? readableFlowing !== null : readableFlowing === true;
  return readableDidRead && (hasFlowed || stream.listenerCount('data') > 0);
}

/** Destroying an HTTP request or a socket would prevent the application from reporting the outcome of the call on it. */
function closeStream(stream: Readable): void {
  const { remoteAddress, server } = stream as Readable & Record<string, unknown>;
  const isConnection = remoteAddress !== undefined || hasMethod(server, 'listen') || hasMethod(stream, 'respond');
  // The rest of the body would block the next request. `resume` has no effect while a `readable` listener is being removed.
  if (isHttpRequest(stream)) stream.on('data', ignore).resume();
  else if (!isConnection) stream.destroy();
}

function isHttpRequest(stream: Readable): boolean {
  const { method, httpVersion } = stream as Readable & Record<string, unknown>;
  return typeof method === 'string' && httpVersion !== undefined && hasMethod(stream, 'iterator');
}

/** The interface's own iterator leaves its input open. */
function lineReader(lines: Interface, input: Readable, onError: (error: unknown) => void): AsyncIterator<unknown> {
  // The program keeps the terminal, on which it may have read earlier lines and may read further ones.
  const isStdin = Reflect.get(input, 'fd') === 0;
  const close = (): void => {
    if (isStdin) return;
    lines.close();
    // A file can fail to open after it is closed.
    closeStream(input.on('error', ignore));
  };
  // An iterator that has taken the first lines still listens, and holds the rest.
  if (!isStdin && input.readableDidRead && lines.listenerCount('line') === 0) {
    close();
    throw missedError();
  }
  const iterator = lines[Symbol.asyncIterator]();
  const unwatch = finished(input, { writable: false }, (error) => {
    if (!error) return;
    onError(error);
    // The interface passes on the errors of its input, but does not notice one that is destroyed without an error.
    if (!input.errored && lines.listenerCount('error') > 0) lines.emit('error', error);
  });
  lines.once('close', unwatch);
  return {
    next: () => iterator.next(),
    async return() {
      unwatch();
      lines.off('close', unwatch);
      close();
      await iterator.return?.();
      return END;
    },
  };
}

/** The lock also keeps `fetch` from cancelling a body when its `Response` is garbage collected. */
function webReader(stream: ReadableStream<unknown>, onError: (error: unknown) => void): AsyncIterator<unknown> {
  // One that was cancelled in that way, or read to its end, would seem empty.
  const state = stream as unknown as Readable;
  if (Readable.isDisturbed(state) && !isReadable(state) && !isErrored(state)) throw missedError();
  const isBytes = isByteStream(stream);
  const reader = stream.getReader();
  reader.closed?.catch(onError);
  const iterator: AsyncIterator<unknown> = {
    next: () => reader.read() as Promise<IteratorResult<unknown>>,
    // The stream stays locked, because it would seem empty to a later reader.
    return: () => reader.cancel().then(() => END),
  };
  return isBytes ? splitting(iterator) : iterator;
}

/** No property tells a web stream of bytes from one of messages, but only the former has this kind of reader. */
function isByteStream(stream: ReadableStream<unknown>): boolean {
  try {
    stream.getReader({ mode: 'byob' }).releaseLock();
    // A wrapper of a stream may ignore the mode.
    return typeOf(stream) === 'ReadableStream';
  } catch {
    return false;
  }
}

/** A byte stream chooses the sizes of its chunks itself, and that of a `Blob` may have only one. Other messages must stay whole. */
function splitting(chunks: AsyncIterator<unknown>): AsyncIterator<unknown> {
  let rest: Uint8Array | undefined;
  const cut = (bytes: Uint8Array): IteratorResult<unknown> => {
    rest = bytes.length > PIECE_BYTES ? bytes.subarray(PIECE_BYTES) : undefined;
    return { done: false, value: bytes.subarray(0, PIECE_BYTES) };
  };
  const cutIfLarge = (result: IteratorResult<unknown>): IteratorResult<unknown> =>
    ArrayBuffer.isView(result.value) && result.value.byteLength > CHUNK_BYTES_MAX
      ? cut(result.value as Uint8Array)
      : result;
  return {
    next: () => (rest === undefined ? chunks.next().then(cutIfLarge) : Promise.resolve(cut(rest))),
    return: async () => (await chunks.return?.()) ?? END,
  };
}

/** An error of the source destroys the result, and so reaches the reader. */
function piped(source: object): Readable {
  return pipeline(source as Readable, new PassThrough({ objectMode: true, highWaterMark: 1 }), ignore);
}

async function* asAsync(messages: Iterable<unknown>): AsyncGenerator<unknown> {
  return yield* messages;
}

function missedError(): RpcError {
  const problem = 'a part of this stream was dropped or has gone to another reader';
  const cause = "a child process, readline, a fetch body, a pipe and a 'data' listener do not wait for the call";
  return operationError('INPUT_INVALID', `${problem}; ${cause}: pass it on without an await in between`);
}

function ignore(): void {}

export const END: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined });
/** The largest chunk that fits in a message by default. MessagePack adds 5 bytes. */
const CHUNK_BYTES_MAX = LIMITS.messageBytesDefault - 5;
const PIECE_BYTES = 64 * 1024;
