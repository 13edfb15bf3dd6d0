import type { EventEmitter } from 'node:events';
import { PassThrough, pipeline, type Readable } from 'node:stream';
import { types } from 'node:util';
import { isPipelineSource, type Messages } from '../stream-input.js';
import { InputUse } from './input-use.js';
import { override } from './override.js';
import { hasMethod, isBuiltInIterator, isCollectionIterator, isNodeStream, isWebStream } from './source-kinds.js';

/**
 * Returns an iterable that yields all that `source` produces from now on. Most sources wait for their reader, or can be made to
 * by `FlowHold`, and are returned as they are. So is a value that is no source.
 */
export function attach(source: unknown): Messages {
  if (isPipelineSource(source)) {
    if (hasMethod(source, 'arrayBuffer')) return (source as Blob).stream();
    return typeof source === 'function' ? piped(source) : adapterOf(source, piped);
  }
  if (isWebStream(source)) outliveResponse(source);
  if (isCollectionIterator(source)) return adapterOf(source, overridable);
  return isIterableEmitter(source) ? subscribe(source) : (source as Messages);
}

/** The object to hold and close for a result of {@link attach}: its unread subscription, or else the result itself. */
export function openPartOf(messages: Messages): Messages {
  return subscriptions.get(messages)?.unread ?? messages;
}

/** Offers the subscription of a call that has ended to the next call with the same emitter, if nothing has read it. */
export function detach(messages: Messages): void {
  const subscription = subscriptions.get(messages);
  if (subscription?.unread !== undefined && subscription.isListening) adapters.set(subscription.emitter, messages);
}

/** A source that can be read only once gets one adapter, which a retry finds again. */
function adapterOf<Source extends object>(source: Source, create: (source: Source) => Messages): Messages {
  const adapter = adapters.get(source) ?? create(source);
  adapters.set(source, adapter);
  return adapter;
}

/** An error of the source destroys the result, and so reaches the reader. */
function piped(source: object): Readable {
  const adapter = new PassThrough({ objectMode: true, highWaterMark: 1 });
  InputUse.of(adapter).hasOneReader = true;
  return pipeline(source as Readable, adapter, () => undefined);
}

/**
 * The `fetch` of Node.js cancels an unlocked body when its `Response` is garbage collected, and the body then seems empty.
 * Locking it would keep interceptors and the program from reading it.
 */
function outliveResponse(stream: ReadableStream<unknown>): void {
  if (Object.hasOwn(stream, 'cancel')) return;
  override(
    stream,
    'cancel',
    (cancel) => (reason) =>
      reason === 'Response object has been garbage collected' ? Promise.resolve() : cancel(reason),
  );
}

/** Overriding `next` on the iterator of an array, `Map` or `Set` would turn off V8's fast iteration for the whole process. */
function overridable(iterator: Iterator<unknown>): Messages {
  return Object.create(iterator, { next: { value: () => iterator.next(), configurable: true } });
}

/** An emitter such as a `readline` interface does not wait, and its iterator gets only the events that follow its creation. */
function isIterableEmitter(source: unknown): source is AsyncIterable<unknown> {
  if (!hasMethod(source, Symbol.asyncIterator) || hasMethod(source, 'next') || isNodeStream(source)) return false;
  const isEmitter = ['on', 'addEventListener', 'subscribe'].some((name) => hasMethod(source, name));
  const isLazy = types.isGeneratorFunction((source as AsyncIterable<unknown>)[Symbol.asyncIterator]);
  return isEmitter && !isLazy && !subscriptions.has(source as object);
}

/** Returns `emitter` with all its members, but its first iteration has begun now. */
function subscribe(emitter: AsyncIterable<unknown>): Messages {
  const detached = adapters.get(emitter);
  adapters.delete(emitter);
  if (detached !== undefined && openPartOf(detached) !== detached) return detached;
  const listenersBefore = countListeners(emitter);
  const iterator = emitter[Symbol.asyncIterator]() as AsyncIterableIterator<unknown>;
  iterator[Symbol.asyncIterator] ??= () => iterator;
  // The iterator of `events.on` may listen to another emitter.
  const isOfNode = isBuiltInIterator(iterator) && !types.isGeneratorObject(iterator);
  const isListening = isOfNode || listenersBefore === undefined || countListeners(emitter) !== listenersBefore;
  const subscription: Subscription = { emitter, isListening, unread: iterator };
  override(iterator, 'return', (close) => async (value) => {
    const wasUnread = subscription.unread !== undefined;
    subscription.unread = undefined;
    // The iterator of a queue has nothing to release, and would close the queue for the program too.
    if (wasUnread && !isListening) return { done: true, value };
    const result = await close(value);
    // The iterator of `readline` pauses its interface when its buffer is full, which also stops the other listeners.
    if (wasUnread && Reflect.get(emitter, 'paused') === true) (emitter as Partial<Readable>).resume?.();
    return result;
  });
  const iterate = (): AsyncIterator<unknown> => {
    const { unread } = subscription;
    subscription.unread = undefined;
    return unread ?? emitter[Symbol.asyncIterator]();
  };
  const view = viewOf(emitter, (key) => (key === Symbol.asyncIterator ? { [key]: iterate } : emitter)) as Messages;
  subscriptions.set(view, subscription);
  return view;
}

/** `undefined` unless the emitter is one of Node.js. */
function countListeners(emitter: object): number | undefined {
  if (!hasMethod(emitter, 'eventNames') || !hasMethod(emitter, 'listenerCount')) return undefined;
  const events = emitter as EventEmitter;
  return events.eventNames().reduce((count, name) => count + events.listenerCount(name), 0);
}

/** Returns an object of the class of `original`, which takes each member from the object that `ownerOf` names. */
export function viewOf(original: object, ownerOf: (key: PropertyKey) => object): object {
  return new Proxy(Object.create(original), {
    get(_target, key): unknown {
      const owner = ownerOf(key);
      const member: unknown = Reflect.get(owner, key);
      return typeof member === 'function' && key !== 'constructor' ? member.bind(owner) : member;
    },
    set: (_target, key, value) => Reflect.set(original, key, value),
  });
}

interface Subscription {
  readonly emitter: object;
  /** False if the iterator has added no listener, so that it collects no events. */
  readonly isListening: boolean;
  unread: AsyncIterableIterator<unknown> | undefined;
}

const adapters = new WeakMap<object, Messages>();
const subscriptions = new WeakMap<object, Subscription>();
