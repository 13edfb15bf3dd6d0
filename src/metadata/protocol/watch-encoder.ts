/** The half of `watch-codec.ts` that only directors need. */
import { ByteWriter } from '../../base/index.js';
import { writeItems } from './reply-encoder.js';
import { CODE, EVENT, VERSION, type WatchMessage } from './watch-codec.js';
import type { WatchEvent } from './watch-event.js';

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

function writeHeader(code: number): void {
  writer.byte(VERSION);
  writer.byte(code);
}

const writer = new ByteWriter(4_096);
