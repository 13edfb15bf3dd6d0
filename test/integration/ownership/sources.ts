import { EventEmitter, on } from 'node:events';
import { createReadStream } from 'node:fs';
import { Readable } from 'node:stream';

export interface QuietSource {
  readonly messages: AsyncIterable<unknown>;
  fail(error: Error): void;
}

/** The forms that a stream's messages can have. Each yields one message and then stays quiet until it is closed or fails. */
export const QUIET_SOURCES = {
  'a Node.js stream'(onClose: () => void): QuietSource {
    const messages = new Readable({ objectMode: true, read() {} }).on('close', onClose);
    messages.push('first');
    return { messages, fail: (error) => messages.destroy(error) };
  },
  'a file'(onClose: () => void): QuietSource {
    const messages = createReadStream(new URL(import.meta.url), { end: 0 }).on('close', onClose);
    const { push } = messages;
    // It never reaches its end, like a file on a stalled disk.
    messages.push = (chunk) => chunk !== null && push.call(messages, chunk);
    return { messages, fail: (error) => messages.destroy(error) };
  },
  'a web stream'(onClose: () => void): QuietSource {
    let controller: ReadableStreamDefaultController;
    const messages = new ReadableStream({
      start(given) {
        controller = given;
        controller.enqueue('first');
      },
      cancel: onClose,
    });
    const fail = (error: Error) => {
      controller.error(error);
      onClose();
    };
    return { messages, fail };
  },
  'events.on'(onClose: () => void): QuietSource {
    const bus = new EventEmitter();
    const messages = on(bus, 'event');
    bus.on('removeListener', (name) => name === 'event' && onClose());
    bus.emit('event', 'first');
    return { messages, fail: (error) => bus.emit('error', error) };
  },
  'an iterator whose return leaves next pending'(onClose: () => void): QuietSource {
    const bus = new EventEmitter();
    const events = on(bus, 'event');
    bus.emit('event', 'first');
    const messages: AsyncIterableIterator<unknown> = {
      next: () => events.next(),
      async return() {
        onClose();
        return { done: true, value: undefined };
      },
      [Symbol.asyncIterator]: () => messages,
    };
    const fail = (error: Error) => {
      bus.emit('error', error);
      onClose();
    };
    return { messages, fail };
  },
};

export type SourceForm = keyof typeof QUIET_SOURCES;
export const SOURCE_FORMS = Object.keys(QUIET_SOURCES) as SourceForm[];
