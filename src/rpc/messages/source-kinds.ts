/** Tells apart the objects in which an application provides messages. They may come from any realm or stream library. */
import type { Readable } from 'node:stream';
import { typeOf } from '../../base/index.js';

export function isNodeStream(value: unknown): value is Readable {
  return hasMethod(value, 'pipe') && hasMethod(value, 'destroy') && hasMethod(value, 'listeners');
}

/** A stream of a library such as `minipass`, `streamx` or `readable-stream` 3. It may flow even while it is iterated. */
export function isLibraryStream(value: unknown): boolean {
  return isNodeStream(value) && value.readableDidRead === undefined;
}

export function isWebStream(value: unknown): value is ReadableStream<unknown> {
  return hasMethod(value, 'getReader');
}

/** Whether messages can hold resources before they are read, as a file or the iterator of `events.on` does. */
export function isOpenBeforeRead(value: unknown): boolean {
  return isNodeStream(value) || isWebStream(value) || (isIterator(value) && typeOf(value) !== 'AsyncGenerator');
}

export function isIterator(value: unknown): value is AsyncIterator<unknown> {
  return hasMethod(value, Symbol.asyncIterator) && hasMethod(value, 'next') && hasMethod(value, 'return');
}

/** A generator, or an iterator of the language or of Node.js. Unlike a hand-written one, it cannot start again. */
export function isBuiltInIterator(value: object): boolean {
  const isOfNode = Object.getPrototypeOf(value) === ASYNC_ITERATOR_PROTOTYPE;
  return isOfNode || /^(Async)?Generator$| (Async)?Iterator$|^Iterator Helper$/.test(typeOf(value));
}

export function isCollection(input: unknown): input is Iterable<unknown> {
  return Array.isArray(input) || typeOf(input) === 'Set';
}

export function isCollectionIterator(value: unknown): value is Iterator<unknown> {
  return /^(Array|Map|Set|String) Iterator$/.test(typeOf(value)) && !Object.hasOwn(value as object, 'next');
}

/** Destroying an HTTP request or a socket would prevent the application from reporting the outcome of the call on it. */
export function carriesResponse(stream: Readable): boolean {
  const { remoteAddress, server } = stream as Readable & Record<string, unknown>;
  const isSocket = remoteAddress !== undefined || hasMethod(server, 'listen');
  return isHttpRequest(stream) || isSocket || hasMethod(stream, 'respond');
}

export function isHttpRequest(stream: Readable): boolean {
  const { method, httpVersion } = stream as Readable & Record<string, unknown>;
  return typeof method === 'string' && httpVersion !== undefined;
}

export function hasMethod(value: unknown, name: PropertyKey): boolean {
  return typeof (value as Record<PropertyKey, unknown> | null | undefined)?.[name] === 'function';
}

const ASYNC_ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}).prototype);
