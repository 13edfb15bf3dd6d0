import { messageOf, RpcError } from '../base/index.js';
import type { MethodDefinition } from '../rpc/index.js';
import { chunksOf, readEnvelopes } from './browser/envelope.js';
import { parseMessage } from './browser/json-form.js';
import { Rejection } from './errors.js';
import type { GatewaySettings } from './options.js';

/** How a request carries its messages. A server stream responds to `json` and `query` with server-sent events. */
export type Format = 'json' | 'query' | 'connect' | 'lines' | 'bytes';

/**
 * A page can POST to another site without a preflight only with the content types of forms, or without one. None of
 * them is accepted. It can always send a GET, so that is limited to `EventSource`, which retries its call anyway.
 *
 * @throws RpcError `KIND_MISMATCH`, `MESSAGE_UNDECODABLE`, `METHOD_UNKNOWN`
 */
export function formatOf({ method, headers }: Request, { kind, idempotent }: MethodDefinition): Format {
  if (kind === 'bidiStream') throw new Rejection('METHOD_UNKNOWN', 'the gateway serves no bidirectional streams');
  const isEvents = kind === 'serverStream' && /\btext\/event-stream\b/i.test(headers.get('accept') ?? '');
  if (method === 'GET' && isEvents && idempotent === true) return 'query';
  if (method !== 'POST') {
    const message = 'use POST; GET needs an idempotent server stream and the header accept: text/event-stream';
    throw new Rejection('KIND_MISMATCH', message, 405);
  }
  for (const name of ['content-encoding', 'connect-content-encoding']) {
    if ((headers.get(name) ?? 'identity') === 'identity') continue;
    throw new Rejection('METHOD_UNKNOWN', `${name} must be identity: the gateway accepts no compressed requests`);
  }
  const type = (headers.get('content-type') ?? '').toLowerCase().replace(/\s*;\s*charset="?utf-?8"?$/, '');
  if (type === 'application/json' && (kind === 'unary' || isEvents)) return 'json';
  if (type === 'application/connect+json' && kind !== 'unary') return 'connect';
  if (type === 'application/x-ndjson' && kind === 'clientStream') return 'lines';
  if (type === 'application/octet-stream' && kind === 'clientStream') return 'bytes';
  throw new Rejection('KIND_MISMATCH', `the content-type of a ${kind} method is ${CONTENT_TYPES[kind]}`, 415);
}

/** Reads the input of a unary call or a server stream. A missing one is `{}`, as for `flotilla call`. */
export async function readInput(
  request: Request,
  format: Format,
  { messageBytesMax }: GatewaySettings,
): Promise<unknown> {
  try {
    if (format === 'query') {
      const text = new URL(request.url).searchParams.get('message') || '{}';
      checkSize(Buffer.byteLength(text), messageBytesMax, 'message');
      return parseMessage(text);
    }
    if (format === 'json') {
      const chunks: Uint8Array[] = [];
      for await (const chunk of readUpToLimit(request, messageBytesMax, 'message')) chunks.push(chunk);
      return parseMessage(UTF8.decode(Buffer.concat(chunks)) || '{}');
    }
    const messages: unknown[] = [];
    for await (const message of decodeEnvelopes(chunksOf(request.body), messageBytesMax)) {
      if (messages.push(message) > 1) break;
    }
    if (messages.length !== 1) throw new TypeError('a server stream takes exactly one message');
    return messages[0];
  } catch (error) {
    throw undecodable(error);
  }
}

/** The inputs of a client stream. The body is read only as fast as the worker consumes them. */
export async function* readInputs(
  request: Request,
  format: Format,
  settings: GatewaySettings,
): AsyncGenerator<unknown> {
  const { messageBytesMax, uploadBytesMax } = settings;
  const chunks = readUpToLimit(request, uploadBytesMax, 'upload');
  try {
    if (format === 'connect') yield* decodeEnvelopes(chunks, messageBytesMax);
    else if (format === 'lines') yield* lines(chunks, messageBytesMax);
    else yield* splitChunks(chunks);
  } catch (error) {
    throw undecodable(error);
  }
}

async function* readUpToLimit(request: Request, bytesMax: number, what: Limited): AsyncGenerator<Uint8Array> {
  checkSize(Number(request.headers.get('content-length')), bytesMax, what);
  let bytes = 0;
  for await (const chunk of chunksOf(request.body)) {
    bytes += chunk.length;
    checkSize(bytes, bytesMax, what);
    yield chunk;
  }
}

async function* decodeEnvelopes(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<unknown> {
  for await (const { flags, text } of readEnvelopes(chunks, (bytes) => checkSize(bytes, bytesMax, 'message'))) {
    if (flags !== 0) throw new TypeError(`an envelope has the flags ${flags} instead of 0`);
    yield parseMessage(text);
  }
}

async function* lines(chunks: AsyncIterable<Uint8Array>, bytesMax: number): AsyncGenerator<unknown> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  const takeLine = (): unknown[] => {
    const text = UTF8.decode(Buffer.concat(parts)).trim();
    parts = [];
    bytes = 0;
    return text === '' ? [] : [parseMessage(text)];
  };
  for await (const chunk of chunks) {
    for (let start = 0; start < chunk.length; ) {
      const newline = chunk.indexOf(0x0a, start);
      const end = newline < 0 ? chunk.length : newline;
      bytes += end - start;
      checkSize(bytes, bytesMax, 'message');
      if (end > start) parts.push(chunk.subarray(start, end));
      start = end + 1;
      if (newline >= 0 && bytes > 0) yield* takeLine();
    }
  }
  yield* takeLine();
}

/** A server may deliver a whole body as one chunk, which could exceed the cluster's limit for a message. */
async function* splitChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) yield chunk.subarray(at, at + PIECE_BYTES);
  }
}

type Limited = 'message' | 'upload';

function checkSize(bytes: number, bytesMax: number, what: Limited): void {
  if (bytes > bytesMax) {
    throw new Rejection('MESSAGE_TOO_LARGE', `the ${what} exceeds the gateway's ${what}BytesMax of ${bytesMax}`, 413);
  }
}

function undecodable(error: unknown): RpcError {
  if (error instanceof RpcError) return error;
  return new Rejection('MESSAGE_UNDECODABLE', `the request cannot be read: ${messageOf(error)}`);
}

const UTF8 = new TextDecoder('utf-8', { fatal: true });
const PIECE_BYTES = 64 * 1024;
const CONTENT_TYPES = {
  unary: 'application/json',
  serverStream: 'application/connect+json, or application/json with accept: text/event-stream',
  clientStream: 'application/connect+json, application/x-ndjson or application/octet-stream',
};
