import type { IncomingHttpHeaders, OutgoingHttpHeaders, SessionOptions } from 'node:http2';
import { type CloseReason, closedWithCode, peerText } from '../close-reasons.js';

/** The ALPN id of the TCP mapping, which the book's wire protocol page describes. */
export const ALPN = 'flotilla/1';

/** The headers of a link's first request and of its response. */
export interface Greeting {
  /** Identifies the connection. The server chooses it, and the client presents it on additional links. */
  readonly token: string | undefined;
  /** The port of the sender's endpoint; 0 if it has none. */
  readonly port: number;
  readonly streamsMax: number;
  readonly idleTimeoutMs: number;
  /** The intermediates of a client's certificate, in DER. A resumed handshake does not carry them. */
  readonly intermediates: readonly Buffer[];
  /** Whether the client opens the link for bulk streams. The wire protocol makes this optional. */
  readonly isBulk?: boolean;
  /** Whether the sender knows the notice `WORN_OUT`. The wire protocol makes this optional. */
  readonly isReplaceable?: boolean;
}

export const GREETING_PATH = '/link';

export function greetingHeaders({
  token,
  port,
  streamsMax,
  idleTimeoutMs,
  intermediates,
  isBulk,
}: Greeting): OutgoingHttpHeaders {
  return {
    'flotilla-token': token ?? '',
    'flotilla-port': port,
    'flotilla-streams': streamsMax,
    'flotilla-idle': Math.ceil(idleTimeoutMs),
    'flotilla-chain': intermediates.map((der) => der.toString('base64')).join(','),
    'flotilla-replaceable': 1,
    ...(isBulk === true ? { 'flotilla-bulk': 1 } : {}),
  };
}

/** Returns `undefined` if the headers are not a valid greeting. */
export function readGreeting(headers: IncomingHttpHeaders): Greeting | undefined {
  const text = (name: string): string => String(headers[`flotilla-${name}`] ?? '');
  const [port, streamsMax, idleTimeoutMs] = ['port', 'streams', 'idle'].map((name) => wholeNumber(text(name)));
  if (port === undefined || port > 65_535 || streamsMax === undefined || !idleTimeoutMs) return undefined;
  const chain = text('chain').split(',', INTERMEDIATES_MAX).filter(Boolean);
  const intermediates = chain.map((base64) => Buffer.from(base64, 'base64'));
  const isBulk = text('bulk') === '1';
  const isReplaceable = text('replaceable') === '1';
  return { token: text('token') || undefined, port, streamsMax, idleTimeoutMs, intermediates, isBulk, isReplaceable };
}

/** Reads the stream id in the path of a request. */
export function streamIdIn(headers: IncomingHttpHeaders): number | undefined {
  return wholeNumber(headers[':path']?.slice(1) ?? '');
}

function wholeNumber(text: string): number | undefined {
  return /^\d{1,14}$/.test(text) ? Number(text) : undefined;
}

/** The records in the body of a link's first request and response: type (1 byte), stream id (6), value (4). */
export const NOTICE = {
  /** Stream data has arrived, and there is nothing else to send. */
  ALIVE: 0,
  /** The sender has stopped sending on the stream. The value is the error code. */
  RESET: 1,
  /** The sender has stopped reading from the stream. The value is the error code. */
  STOP: 2,
  /** The server has opened the stream and needs the client's request for it. The value is the traffic class index. */
  OPEN: 3,
  /** The receiver may open `value` more streams of the same kind as the id. */
  CREDIT: 4,
  /** The server asks the client to replace the connection. The value is the index of its standing. */
  WORN_OUT: 5,
} as const;

export const NOTICE_BYTES = 11;

export function encodeNotice(type: number, id: number, value: number): Buffer {
  const bytes = Buffer.allocUnsafe(NOTICE_BYTES);
  bytes[0] = type;
  bytes.writeUIntBE(id, 1, 6);
  bytes.writeUInt32BE(value >>> 0, 7);
  return bytes;
}

/** Passes each complete notice to `each`, and returns the remaining bytes. */
export function readNotices(bytes: Buffer, each: (type: number, id: number, value: number) => void): Buffer {
  let at = 0;
  for (; at + NOTICE_BYTES <= bytes.length; at += NOTICE_BYTES) {
    each(bytes[at] as number, bytes.readUIntBE(at + 1, 6), bytes.readUInt32BE(at + 7));
  }
  return bytes.subarray(at);
}

/**
 * A GOAWAY frame (RFC 9113, section 6.8) whose debug data is the close code and message. It is encoded by hand, so that
 * a peer with an unacceptable certificate receives the cause without ever reaching the HTTP/2 parser.
 */
export function closeFrame({ code, message }: CloseReason, isClient: boolean): Buffer {
  const text = peerText(message);
  const head = Buffer.alloc(21);
  head.writeUIntBE(12 + text.length, 0, 3);
  head[3] = GOAWAY;
  head.writeUInt32BE(isClient ? 0 : 2 ** 31 - 1, 9);
  head.writeUInt32BE(code >>> 0, 17);
  return Buffer.concat([head, text]);
}

/** Reads the debug data of a {@link closeFrame}. Returns `undefined` for any other GOAWAY. */
export function readClose(data: Buffer | undefined, wasOpen: boolean): CloseReason | undefined {
  if (data === undefined || data.length < 4) return undefined;
  return closedWithCode('peer', data.readUInt32BE(0), data.subarray(4), wasOpen);
}

/** The SETTINGS frame that a server must send first. */
export const EMPTY_SETTINGS = Buffer.of(0, 0, 0, 4, 0, 0, 0, 0, 0);

export function sessionOptions({ streamWindowBytes }: { readonly streamWindowBytes: number }): SessionOptions {
  return {
    settings: { enablePush: false, initialWindowSize: streamWindowBytes, maxHeaderListSize: HEADER_BYTES_MAX },
    // In megabytes. Above this, Node.js would reset new streams while others are backed up. The buffer budget limits
    // that memory instead.
    maxSessionMemory: 2 ** 20,
  };
}

const GOAWAY = 7;
const HEADER_BYTES_MAX = 32 * 1024;
const INTERMEDIATES_MAX = 8;
