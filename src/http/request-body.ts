import { messageOf, RpcError } from '../base/index.js';
import type { MethodDefinition } from '../rpc/index.js';
import { type ConnectEnvelope, ENVELOPES_TYPE, readEnvelopes } from './browser/envelope.js';
import { byteStreamEnvelopes, byteStreamSize } from './byte-stream.js';
import { type Limited, Rejection, tooLarge } from './errors.js';
import type { HttpExchange } from './exchange.js';
import type { HttpRequest } from './http-message.js';
import type { GatewaySettings } from './options.js';
import { decodeText, parseRequestJson } from './request-json.js';

/** How a request carries its messages. A server stream responds to `json` and `query` with server-sent events. */
export type Format = 'json' | 'query' | 'connect' | 'lines' | 'bytes';

/**
 * A page can POST to another site without a preflight only with the content types of forms, or without one. None of
 * them is accepted. It can always send a GET, so that is limited to `EventSource`, which retries its call anyway.
 *
 * @throws RpcError `KIND_MISMATCH`, `MESSAGE_UNDECODABLE`, `METHOD_UNKNOWN`
 */
export function formatOf(request: HttpRequest, { kind, idempotent }: MethodDefinition): Format {
  const { method } = request;
  if (kind === 'bidiStream') throw new Rejection('METHOD_UNKNOWN', 'the gateway serves no bidirectional streams');
  const isEvents = kind === 'serverStream' && acceptsEvents(request);
  if (isGetOrHead(request) && isEvents && idempotent === true) return 'query';
  if (method !== 'POST') {
    const message = 'use POST; GET needs an idempotent server stream and the header accept: text/event-stream';
    throw new Rejection('KIND_MISMATCH', message, 405);
  }
  if (kind === 'serverStream') rejectQueryMessage(request);
  checkEncoding(request);
  const type = mediaTypeOf(request);
  if (type === 'application/json' && (kind === 'unary' || isEvents)) return 'json';
  if (type === ENVELOPES_TYPE && kind !== 'unary') return 'connect';
  if (LINES_TYPE.test(type) && kind === 'clientStream') return 'lines';
  if (type === BYTES_TYPE && kind === 'clientStream') return 'bytes';
  throw new Rejection('KIND_MISMATCH', `the content-type of a ${kind} method is ${CONTENT_TYPES[kind]}`, 415);
}

/** Checks the POST of a server stream. Otherwise `authenticate` or a proxy could check one message while the handler gets another. */
export function rejectQueryMessage({ url }: HttpRequest): void {
  if (url.searchParams.has('message')) {
    throw new Rejection('INPUT_INVALID', 'a POST has its message in the body, not in the query');
  }
}

/** Whether a request has a form that only streaming methods accept. */
export function isStreamRequest(request: HttpRequest): boolean {
  if (isGetOrHead(request)) return acceptsEvents(request);
  const type = mediaTypeOf(request);
  return type === ENVELOPES_TYPE || type === BYTES_TYPE || LINES_TYPE.test(type);
}

export function isGetOrHead({ method }: HttpRequest): boolean {
  return method === 'GET' || method === 'HEAD';
}

export function acceptsEvents({ headers }: HttpRequest): boolean {
  return /\btext\/event-stream\b/i.test(headers.get('accept') ?? '');
}

/** The content type without its parameters. */
export function mediaTypeOf({ headers }: HttpRequest): string {
  // A browser takes the last of several types when it decides about a preflight, so a list must match nothing.
  return (headers.get('content-type') ?? '')
    .replace(/;[^,]*/g, '')
    .trim()
    .toLowerCase();
}

function checkEncoding({ headers }: HttpRequest): void {
  for (const name of ['content-encoding', 'connect-content-encoding']) {
    if ((headers.get(name) ?? 'identity') === 'identity') continue;
    throw new Rejection('METHOD_UNKNOWN', `${name} must be identity: the gateway accepts no compressed requests`);
  }
  if (/;\s*charset=(?!"?(?:utf-?8|us-ascii|binary)\b)/i.test(headers.get('content-type') ?? '')) {
    throw new Rejection('KIND_MISMATCH', 'the charset of the content-type must be utf-8', 415);
  }
}

/** Reads the input of a unary call or a server stream. A missing one is `{}`, as for `flotilla call`. */
export async function readInput(exchange: HttpExchange, format: Format): Promise<unknown> {
  const { settings } = exchange;
  try {
    if (format === 'query') return queryInput(exchange.request.url, 'message', settings);
    if (format === 'json') {
      const chunks: Uint8Array[] = [];
      for await (const chunk of readBody(exchange, settings.messageBytesMax, 'message')) chunks.push(chunk);
      return exchange.parse(
        decodeText(chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks)) || '{}',
      );
    }
    const messages: unknown[] = [];
    for await (const message of decodeEnvelopes(
      exchange,
      wholeEnvelopes(readBody(exchange, Number.POSITIVE_INFINITY, 'message'), settings),
    )) {
      if (messages.push(message) > 1) break;
    }
    // Connect and gRPC report a wrong number of messages as unimplemented.
    if (messages.length !== 1) throw new Rejection('METHOD_UNKNOWN', 'a server stream takes exactly one message');
    return messages[0];
  } catch (error) {
    throw undecodable(error, 'the request');
  }
}

/** The inputs of a client stream. The body is read only as fast as the worker consumes them. */
export async function* readInputs(exchange: HttpExchange, format: Format): AsyncGenerator<unknown> {
  const { settings } = exchange;
  const chunks = readBody(exchange, settings.uploadBytesMax, 'upload');
  try {
    if (format === 'connect') yield* decodeEnvelopes(exchange, uploadEnvelopes(exchange, chunks));
    else if (format === 'lines') yield* lines(exchange, chunks);
    else yield* splitChunks(chunks);
  } catch (error) {
    throw undecodable(error, 'the request');
  }
}

/** Reads the message in a parameter of the query. */
export function queryInput({ search, searchParams }: URL, parameter: string, settings: GatewaySettings): unknown {
  const text = searchParams.get(parameter) || '{}';
  checkSize(Buffer.byteLength(text), settings.messageBytesMax, 'message');
  // `URLSearchParams` replaces invalid bytes.
  const isReplaced = text.includes('\ufffd') && !/%ef%bf%bd/i.test(search);
  try {
    if (isReplaced) throw new TypeError('the query is not valid UTF-8');
    return parseRequestJson(text);
  } catch (error) {
    throw undecodable(error, 'the request');
  }
}

/** Middleware may have read the body or cut it, and what is left must not pass for the whole. */
async function* readBody(exchange: HttpExchange, bytesMax: number, what: Limited): AsyncGenerator<Uint8Array> {
  if (exchange.request.isBodyUsed()) throw new TypeError('middleware or authenticate has read its body');
  const declaredBytes = Number(exchange.request.headers.get('content-length'));
  checkSize(declaredBytes, bytesMax, what);
  let bytes = 0;
  for (let chunk = await exchange.read(); chunk !== undefined; chunk = await exchange.read()) {
    bytes += chunk.length;
    checkSize(bytes, bytesMax, what);
    yield chunk;
  }
  if (bytes < declaredBytes) throw new TypeError(`middleware has left ${bytes} of its ${declaredBytes} bytes`);
}

/** @param limited the body up to `uploadBytesMax`, which a byte stream may exceed by its encoding */
function uploadEnvelopes(exchange: HttpExchange, limited: AsyncIterable<Uint8Array>): AsyncIterable<ConnectEnvelope> {
  const { request, settings } = exchange;
  const sizeBytes = byteStreamSize(request);
  if (sizeBytes === undefined) return wholeEnvelopes(limited, settings);
  checkSize(sizeBytes, settings.uploadBytesMax, 'upload');
  return byteStreamEnvelopes(splitChunks(readBody(exchange, Number.POSITIVE_INFINITY, 'upload')), sizeBytes, settings);
}

function wholeEnvelopes(chunks: AsyncIterable<Uint8Array>, settings: GatewaySettings): AsyncIterable<ConnectEnvelope> {
  return readEnvelopes(chunks, (bytes) => checkSize(bytes, settings.messageBytesMax, 'message'));
}

async function* decodeEnvelopes(
  exchange: HttpExchange,
  envelopes: AsyncIterable<ConnectEnvelope>,
): AsyncGenerator<unknown> {
  let number = 1;
  try {
    for await (const { flags, text } of envelopes) {
      if (flags !== 0) throw new TypeError(`its envelope has the flags ${flags} instead of 0`);
      yield exchange.parse(text);
      number += 1;
    }
  } catch (error) {
    throw undecodable(error, `message ${number}`);
  }
}

async function* lines(exchange: HttpExchange, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<unknown> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  let number = 1;
  const takeLine = (): unknown[] => {
    try {
      const text = decodeText(Buffer.concat(parts)).trim();
      parts = [];
      bytes = 0;
      return text === '' ? [] : [exchange.parse(text)];
    } catch (error) {
      throw undecodable(error, `line ${number}`);
    }
  };
  const append = (part: Uint8Array): void => {
    bytes += part.length;
    checkSize(bytes, exchange.settings.messageBytesMax, 'message', `line ${number}`);
    parts.push(part);
  };
  for await (const chunk of chunks) {
    let start = 0;
    for (let end = chunk.indexOf(0x0a); end >= 0; end = chunk.indexOf(0x0a, start)) {
      if (end > start) append(chunk.subarray(start, end));
      if (bytes > 0) yield* takeLine();
      start = end + 1;
      number += 1;
    }
    if (start < chunk.length) append(chunk.subarray(start));
  }
  yield* takeLine();
}

/** A server may deliver a whole body as one chunk, which could exceed the cluster's limit for a message. */
async function* splitChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  for await (const chunk of chunks) {
    for (let at = 0; at < chunk.length; at += PIECE_BYTES) yield chunk.subarray(at, at + PIECE_BYTES);
  }
}

function checkSize(bytes: number, bytesMax: number, what: Limited, subject?: string): void {
  if (bytes > bytesMax) throw tooLarge(bytesMax, what, subject);
}

function undecodable(error: unknown, subject: string): RpcError {
  if (error instanceof RpcError) return error;
  return new Rejection('MESSAGE_UNDECODABLE', `${subject} cannot be read: ${messageOf(error)}`);
}

const BYTES_TYPE = 'application/octet-stream';
const LINES_TYPE = /^application\/(?:x-)?(?:ndjson|jsonl|jsonlines)$/;
const PIECE_BYTES = 64 * 1024;
const CONTENT_TYPES = {
  unary: 'application/json',
  serverStream: 'application/connect+json, or application/json with accept: text/event-stream',
  clientStream: 'application/connect+json, application/x-ndjson or application/octet-stream',
};
