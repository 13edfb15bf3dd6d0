/** Tells apart the objects in which an application provides messages. They may come from any realm or stream library. */
import type { Interface } from 'node:readline';
import type { Readable } from 'node:stream';
import { typeOf } from '../../base/index.js';
import { isPipelineSource } from '../stream-input.js';

export function isNodeStream(value: unknown): value is Readable {
  return hasMethod(value, 'pipe') && hasMethod(value, 'destroy') && hasMethod(value, 'listeners');
}

export function isWebStream(value: unknown): value is ReadableStream<unknown> {
  return hasMethod(value, 'getReader');
}

export function isReadline(value: unknown): value is Interface & { readonly input: Readable } {
  return hasMethod(value, 'setPrompt') && isNodeStream((value as { input?: unknown }).input);
}

/** Whether a source is known not to start again. A hand-written iterable or iterator may. */
export function isOneShot(value: object): boolean {
  const isStream = (hasMethod(value, 'pipe') && hasMethod(value, 'on')) || isWebStream(value) || isReadline(value);
  const isIteratorOfNode = Object.getPrototypeOf(value) === ASYNC_ITERATOR_PROTOTYPE;
  return isStream || isIteratorOfNode || /^(Async)?Generator$| (Async)?Iterator$|^Iterator Helper$/.test(typeOf(value));
}

/** Whether a source may hold a resource before it is read, as a stream or a cursor does. */
export function isProducer(source: unknown): boolean {
  return hasMethod(source, Symbol.asyncIterator) || hasMethod(source, 'next') || isPipelineSource(source);
}

/** Bytes are iterable, but each one would be sent as a number. */
export function isBareBytes(value: unknown): boolean {
  return typeOf(value) === 'Uint8Array';
}

export const BARE_BYTES = 'a Buffer or Uint8Array is not a stream of messages: wrap it, as in [bytes]';

export function isCollection(input: unknown): input is Iterable<unknown> {
  return Array.isArray(input) || typeOf(input) === 'Set';
}

export function hasMethod(value: unknown, name: PropertyKey): boolean {
  return typeof (value as Record<PropertyKey, unknown> | null | undefined)?.[name] === 'function';
}

const ASYNC_ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf(async function* () {}).prototype);
