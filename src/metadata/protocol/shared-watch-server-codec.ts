/** The half of `shared-watch-codec.ts` that only directors need. */
import { type ByteReader, ByteWriter, LIMITS, MalformedBytes, RpcError } from '../../base/index.js';
import { DELIVERY, REQUEST, readAll, type SharedWatchRequest, type WatchDelivery } from './shared-watch-codec.js';
import { encodeWatchMessage } from './watch-encoder.js';

/** @throws RpcError `INPUT_INVALID` */
export function decodeWatchRequests(bytes: Uint8Array): SharedWatchRequest[] {
  try {
    if (bytes.length > LIMITS.kvWatchRequestsBytesMax) throw new MalformedBytes('the message is too large');
    const requests = readAll(bytes, readRequest);
    if (requests.length > LIMITS.kvWatchRequestsMax) throw new MalformedBytes('the message has too many requests');
    return requests;
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    throw RpcError.of('INPUT_INVALID', `the requests for watches are malformed: ${error.message}`);
  }
}

/**
 * Encodes deliveries as one or more messages. Small ones share a message.
 *
 * @param bytesMax as in `encodeWatchMessage`
 */
export function encodeWatchDeliveries(deliveries: readonly WatchDelivery[], bytesMax?: number): Uint8Array[] {
  const messages: Uint8Array[] = [];
  writer.clear();
  for (const { ids, message } of deliveries) {
    if (message.type === 'failed') {
      const { reason, message: text, details } = message.error;
      writeHead(DELIVERY.failed, ids);
      for (const field of [reason, text, (details as { right?: string } | undefined)?.right ?? '']) writer.text(field);
      if (writer.length >= SHARED_BYTES) messages.push(writer.copyOut());
      continue;
    }
    for (const part of encodeWatchMessage(message, bytesMax)) {
      writeHead(DELIVERY.message, ids);
      writer.data(part);
      if (writer.length >= SHARED_BYTES) messages.push(writer.copyOut());
    }
  }
  if (writer.length > 0) messages.push(writer.copyOut());
  return messages;
}

function readRequest(reader: ByteReader): SharedWatchRequest {
  const [code, id] = [reader.byte(), reader.uint()];
  if (code === REQUEST.cancel) return { type: 'cancel', id };
  if (code === REQUEST.credit) return { type: 'credit', id, creditBytes: reader.uint() };
  if (code !== REQUEST.start) throw new MalformedBytes('the type of a request is unknown');
  const [creditBytes, revision, withPrevious] = [reader.uint(), reader.uint(), reader.byte() === 1];
  const range = { from: reader.latin1(), to: reader.byte() === 1 ? reader.latin1() : undefined };
  return { type: 'start', id, range, fromRevision: revision === 0 ? undefined : revision, withPrevious, creditBytes };
}

function writeHead(code: number, ids: readonly number[]): void {
  writer.byte(code);
  writer.uint(ids.length);
  for (const id of ids) writer.uint(id);
}

/** A message takes no further deliveries once it reaches this size. */
const SHARED_BYTES = 16 * 1024;
const writer = new ByteWriter(4_096);
