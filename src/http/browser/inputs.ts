import { parseMessage, stringifyMessage } from './json-form.js';

/** The messages of a client stream, which its call owns. */
export interface Inputs {
  /** Whether the source is a stream of bytes, such as a file, which chooses the sizes of its chunks itself. */
  readonly isByteStream: boolean;
  next(): Promise<Step>;
  /** Releases the source, also during a pending `next()`. */
  close(): Promise<void>;
}

interface Step {
  readonly done?: boolean | undefined;
  readonly value?: unknown;
}

/** A web stream, a Node.js stream or any iterable. */
interface Source extends Iterable<unknown>, Partial<AsyncIterable<unknown>> {
  getReader?(options?: { mode: 'byob' }): ReadableStreamDefaultReader<unknown>;
  readableObjectMode?: boolean;
  on?(event: 'error', listener: () => void): void;
  pipe?: unknown;
  method?: string;
  httpVersionMajor?: number;
  socket?: unknown;
  destroy?(): void;
}

/** @throws TypeError if `input` is not iterable, is a locked stream, or was used up by an earlier call */
export function openInputs(input: unknown): Inputs {
  if (typeof input === 'string') throw new TypeError('a string is one message: pass it in an array');
  if (input instanceof Uint8Array) throw new TypeError('a Uint8Array is one message: pass it in an array');
  const source = Object(Array.isArray(input) ? input.map(copyOf) : input) as Source;
  if (spent.has(source)) throw new TypeError('an earlier call has read this input: create a new one for each call');
  const isByteStream = hasByteReader(source) || source.readableObjectMode === false;
  const { next, close } = openSource(source);
  if (isOneShot(source)) spent.add(source);
  let isEmpty: boolean | undefined;
  return {
    isByteStream,
    async next() {
      const step = await next();
      isEmpty ??= step.done === true;
      return step;
    },
    close() {
      const isUntouched = isEmpty === undefined && 'next' in source && !('return' in source);
      if (isEmpty || isUntouched) spent.delete(source);
      return close();
    },
  };
}

/** Copies a message that is encoded later, because the caller may change it meanwhile. Bytes are too costly to copy this way. */
export function copyOf(message: unknown): unknown {
  try {
    return ArrayBuffer.isView(message) ? message : parseMessage(stringifyMessage(message));
  } catch {
    // It is a promise, or its call fails with the same error.
    return message;
  }
}

/** No property tells a web stream of bytes from one of messages, but only the former has this kind of reader. */
function hasByteReader(source: Source): boolean {
  // A wrapper of a stream may ignore the mode.
  if (Object.prototype.toString.call(source) !== '[object ReadableStream]') return false;
  try {
    source.getReader?.({ mode: 'byob' }).releaseLock();
    return true;
  } catch {
    return false;
  }
}

/** Any other source may start again. */
function isOneShot(source: Source): boolean {
  const isStream = ('pipe' in source && 'destroy' in source) || 'getReader' in source;
  return isStream || ('next' in source && Symbol.toStringTag in source);
}

const spent = new WeakSet<object>();

/** Streams are closed directly, because `return()` on their iterators waits for a pending `next()`. */
function openSource(source: Source): Pick<Inputs, 'next' | 'close'> {
  const reader = source.getReader?.();
  if (reader !== undefined) {
    return {
      next: () => reader.read(),
      async close() {
        reader.cancel().catch(() => undefined);
        reader.releaseLock();
      },
    };
  }
  const iterator = source[Symbol.asyncIterator]?.() ?? source[Symbol.iterator]();
  let isDone = false;
  return {
    async next() {
      const { done, value } = await iterator.next();
      isDone = done === true;
      // As in `for await`, an array may hold promises.
      return { done, value: await value };
    },
    async close() {
      if (isDone) return;
      if (source.pipe !== undefined) {
        // A file that cannot be opened reports that even after it is destroyed.
        source.on?.('error', () => undefined);
        // Destroying the request of an HTTP server would also close the socket that its response needs.
        if (source.method && source.httpVersionMajor === 1) source.socket = null;
        source.destroy?.();
      }
      await iterator.return?.();
    },
  };
}
