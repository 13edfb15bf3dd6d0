import { ByteReader, MalformedBytes, RpcError } from '../../base/index.js';
import type { KeyValue } from './key-value.js';
import { readItem } from './reply-codec.js';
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

export const VERSION = 1;
export const CODE = { started: 1, events: 2, compacted: 3 } as const;
export const EVENT = { none: 0, put: 1, delete: 2, previous: 4 } as const;
