import { ByteReader, ByteWriter, MalformedBytes, RpcError } from '../../base/index.js';
import type { KeyValue } from './key-value.js';
import { readItem, writeItems } from './reply-codec.js';
import type { WatchEvent } from './watch-event.js';

/** A message of a watch over the network. */
export type WatchMessage =
  /**
   * The first message: events after `revision` follow. A message is sent at least every `heartbeatMs`, empty if
   * necessary.
   */
  | { readonly type: 'started'; readonly revision: number; readonly heartbeatMs: number }
  | {
      readonly type: 'events';
      readonly events: readonly WatchEvent[];
      /** All events up to this revision have been sent. Later ones are the first part of a revision that follows. */
      readonly revision: number;
      /** The message ends in the middle of a revision; the next one continues it. */
      readonly isPartial: boolean;
    }
  /** The last message: the events that the watch needs have been compacted. */
  | { readonly type: 'compacted'; readonly oldestRevision: number };

/**
 * Encodes a message as `version (1) · code · fields`. Events are split into several messages, each of which ends with
 * the event that reaches `bytesMax`.
 */
export function encodeWatchMessage(message: WatchMessage, bytesMax = Number.POSITIVE_INFINITY): Uint8Array[] {
  writer.clear();
  switch (message.type) {
    case 'started':
      writeHeader(CODE.started);
      writer.uint(message.revision);
      writer.uint(message.heartbeatMs);
      return [writer.copyOut()];
    case 'compacted':
      writeHeader(CODE.compacted);
      writer.uint(message.oldestRevision);
      return [writer.copyOut()];
    default:
      return encodeEvents(message, bytesMax);
  }
}

/** Decodes a message; its values are views into `bytes`. @throws RpcError `MESSAGE_UNDECODABLE` */
export function decodeWatchMessage(bytes: Uint8Array): WatchMessage {
  try {
    const reader = new ByteReader(bytes);
    if (reader.byte() !== VERSION) throw new MalformedBytes('the version is unknown');
    const message = readMessage(reader);
    reader.end();
    return message;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw RpcError.of('MESSAGE_UNDECODABLE', `the watch message is malformed: ${error.message}`);
  }
}

/** A list of events has an end marker instead of a length prefix, so that it can end as soon as it is large enough. */
function encodeEvents(message: WatchMessage & { readonly type: 'events' }, bytesMax: number): Uint8Array[] {
  const { events } = message;
  const messages: Uint8Array[] = [];
  writeHeader(CODE.events);
  for (const [at, event] of events.entries()) {
    writeEvent(event);
    const next = events[at + 1];
    if (next === undefined) continue;
    // An event with two large values needs nearly a whole message.
    const nextBytes = (next.item?.value.length ?? 0) + (next.previous?.value.length ?? 0);
    if (writer.length < bytesMax && nextBytes <= 2 * bytesMax) continue;
    const isPartial = next.revision === event.revision;
    finishEvents(isPartial ? event.revision - 1 : event.revision, isPartial);
    messages.push(writer.copyOut());
    writeHeader(CODE.events);
  }
  finishEvents(message.revision, message.isPartial);
  messages.push(writer.copyOut());
  return messages;
}

function finishEvents(revision: number, isPartial: boolean): void {
  writer.byte(EVENT.none);
  writer.uint(revision);
  writer.byte(isPartial ? 1 : 0);
}

function writeEvent({ type, key, revision, item, previous }: WatchEvent): void {
  writer.byte((type === 'put' ? EVENT.put : EVENT.delete) | (previous === undefined ? 0 : EVENT.previous));
  if (item === undefined) {
    writer.latin1(key);
    writer.uint(revision);
  } else writeItems(writer, [item]);
  if (previous !== undefined) writeItems(writer, [previous]);
}

function readMessage(reader: ByteReader): WatchMessage {
  switch (reader.byte()) {
    case CODE.started:
      return { type: 'started', revision: reader.uint(), heartbeatMs: reader.uint() };
    case CODE.compacted:
      return { type: 'compacted', oldestRevision: reader.uint() };
    case CODE.events: {
      const events: WatchEvent[] = [];
      for (let flags = reader.byte(); flags !== EVENT.none; flags = reader.byte())
        events.push(readEvent(reader, flags));
      return { type: 'events', events, revision: reader.uint(), isPartial: reader.byte() === 1 };
    }
    default:
      throw new MalformedBytes('the type of the message is unknown');
  }
}

function readEvent(reader: ByteReader, flags: number): WatchEvent {
  const type = (flags & ~EVENT.previous) === EVENT.put ? 'put' : 'delete';
  if (type === 'delete' && (flags & ~EVENT.previous) !== EVENT.delete) throw new MalformedBytes('an event is unknown');
  const item = type === 'put' ? oneItem(reader) : undefined;
  const key = item?.key ?? reader.latin1();
  const revision = item?.modRevision ?? reader.uint();
  return { type, key, revision, item, previous: (flags & EVENT.previous) === 0 ? undefined : oneItem(reader) };
}

function oneItem(reader: ByteReader): KeyValue {
  const [item] = reader.list(readItem);
  if (item === undefined) throw new MalformedBytes('an event has no item');
  return item;
}

function writeHeader(code: number): void {
  writer.byte(VERSION);
  writer.byte(code);
}

const VERSION = 1;
const writer = new ByteWriter(4_096);
const CODE = { started: 1, events: 2, compacted: 3 } as const;
const EVENT = { none: 0, put: 1, delete: 2, previous: 4 } as const;
