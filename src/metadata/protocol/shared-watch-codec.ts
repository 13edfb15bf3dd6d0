/** The messages of a stream that many watches share (`flotilla.metadata.watchMany`). */

import { ByteReader, ByteWriter, LIMITS, MalformedBytes, operationError, RpcError } from '../../base/index.js';
import { writeRange } from './command-codec.js';
import type { KeyRange } from './key-value.js';
import { readReason } from './reply-codec.js';
import { decodeWatchMessage, type WatchMessage } from './watch-codec.js';

/** A client's request. The client chooses the ids, which are unique within a stream. */
export type SharedWatchRequest =
  | {
      readonly type: 'start';
      readonly id: number;
      readonly range: KeyRange;
      readonly fromRevision: number | undefined;
      readonly withPrevious: boolean;
      /** The director sends events while this is above 0, and subtracts their `eventBytesOf`. */
      readonly creditBytes: number;
    }
  | { readonly type: 'credit'; readonly id: number; readonly creditBytes: number }
  | { readonly type: 'cancel'; readonly id: number };

/** One message for one or more watches. After `compacted` and `failed` the director has removed these watches. */
export interface WatchDelivery {
  readonly ids: readonly number[];
  readonly message: WatchMessage | { readonly type: 'failed'; readonly error: RpcError };
}

/** Encodes requests as one or more messages within the limits. Their ranges must pass `checkWatchedRange`. */
export function encodeWatchRequests(requests: readonly SharedWatchRequest[]): Uint8Array[] {
  const messages: Uint8Array[] = [];
  writer.clear();
  let count = 0;
  for (const request of requests) {
    writeRequest(request);
    if (++count < LIMITS.kvWatchRequestsMax && writer.length < LIMITS.kvWatchRequestsBytesMax / 4) continue;
    messages.push(writer.copyOut());
    count = 0;
  }
  if (writer.length > 0) messages.push(writer.copyOut());
  return messages;
}

/** @throws RpcError `MESSAGE_UNDECODABLE` */
export function decodeWatchDeliveries(bytes: Uint8Array): WatchDelivery[] {
  try {
    return readAll(bytes, (reader) => readDelivery(reader, bytes.length));
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw RpcError.of('MESSAGE_UNDECODABLE', `the message for watches is malformed: ${error.message}`);
  }
}

function writeRequest(request: SharedWatchRequest): void {
  writer.byte(REQUEST[request.type]);
  writer.uint(request.id);
  if (request.type === 'cancel') return;
  writer.uint(request.creditBytes);
  if (request.type === 'credit') return;
  writer.uint(request.fromRevision ?? 0);
  writer.byte(request.withPrevious ? 1 : 0);
  writeRange(writer, request.range);
}

function readDelivery(reader: ByteReader, wholeBytes: number): WatchDelivery {
  const code = reader.byte();
  const ids = reader.list(() => reader.uint());
  if (code === DELIVERY.message) {
    const part = reader.data();
    // With a view, one small event waiting for a slow reader would keep the events of all other watches in memory.
    return { ids, message: decodeWatchMessage(part.length < wholeBytes / 2 ? new Uint8Array(part) : part) };
  }
  if (code !== DELIVERY.failed) throw new MalformedBytes('the type of a delivery is unknown');
  const [reason, text, right] = [readReason(reader), reader.text(), reader.text()];
  const error = operationError(reason, text, right === '' ? {} : { details: { right } });
  return { ids, message: { type: 'failed', error } };
}

export function readAll<Item>(bytes: Uint8Array, read: (reader: ByteReader) => Item): Item[] {
  const reader = new ByteReader(bytes);
  const items: Item[] = [];
  while (!reader.isAtEnd) items.push(read(reader));
  return items;
}

const writer = new ByteWriter(4_096);
export const REQUEST = { start: 1, credit: 2, cancel: 3 } as const;
export const DELIVERY = { message: 1, failed: 2 } as const;
