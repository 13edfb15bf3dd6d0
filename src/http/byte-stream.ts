/**
 * The upload of a byte stream, such as a file, from the browser client. Each chunk is an envelope, and Chromium's chunks have up
 * to 2 MiB. The gateway splits them instead of the client, because only it knows which ones fit in a message and must stay whole.
 */

import { type ConnectEnvelope, readEnvelopes } from './browser/envelope.js';
import { tooLarge } from './errors.js';
import type { HttpRequest } from './http-message.js';
import type { GatewaySettings } from './options.js';

/** Returns the size that the browser client has declared, or `undefined` if the request is not a byte stream. */
export function byteStreamSize({ headers }: HttpRequest): number | undefined {
  const digits = /connect\+json; bytes=(\d+)/.exec(headers.get('accept') ?? '')?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * Yields the envelopes of a byte stream, and several for a chunk above `messageBytesMax`. Only the bytes of the chunks count
 * towards `uploadBytesMax`, so that a file of that size fits.
 *
 * @throws TypeError, RpcError `MESSAGE_TOO_LARGE`
 */
export async function* byteStreamEnvelopes(
  body: AsyncIterable<Uint8Array>,
  declaredBytes: number,
  { messageBytesMax, uploadBytesMax }: GatewaySettings,
): AsyncGenerator<ConnectEnvelope> {
  let sizeBytes = 0;
  let mayBeRequest = true;
  for await (const envelope of splitEnvelopes(body, messageBytesMax)) {
    const base64 = CHUNK.exec(envelope.text)?.[1];
    if (base64 === undefined && !mayBeRequest) throw new TypeError('it is not a chunk of bytes');
    mayBeRequest = false;
    sizeBytes += Math.floor(((base64?.length ?? 0) * 3) / 4);
    // The request before the chunks is not a part of the file, so the limit applies to it separately.
    const countedBytes = base64 === undefined ? envelope.text.length : sizeBytes;
    if (countedBytes > uploadBytesMax) throw tooLarge(uploadBytesMax, 'upload');
    yield envelope;
  }
  if (sizeBytes < declaredBytes) throw new TypeError(`the upload ends after ${sizeBytes} of ${declaredBytes} bytes`);
}

/** Cuts the base64 of a large envelope as it arrives, because parsing it whole would block the event loop. */
async function* splitEnvelopes(body: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<ConnectEnvelope> {
  let pending = '';
  for await (const { flags, text, missingBytes } of readEnvelopes(body, undefined, bytesMax)) {
    pending += text;
    const mayBeChunk = OPENING.startsWith(pending.slice(0, OPENING.length));
    if (missingBytes !== undefined && !mayBeChunk) throw tooLarge(bytesMax, 'message');
    if (!missingBytes) {
      yield { flags, text: pending };
      pending = '';
      continue;
    }
    // Base64 can be cut after each group of 4 characters. The last group, which may have padding, is left for the last piece.
    const groups = Math.floor((pending.length - OPENING.length - CLOSING.length) / 4);
    if (groups <= 0) continue;
    const end = OPENING.length + 4 * groups;
    yield { flags, text: pending.slice(0, end) + CLOSING };
    pending = OPENING + pending.slice(end);
  }
}

/** The JSON of a chunk before and after its base64. */
const OPENING = '{"$bytes":"';
const CLOSING = '"}';
const CHUNK = /^\{"\$bytes":"([A-Za-z\d+/]{2,})={0,2}"\}$/;
