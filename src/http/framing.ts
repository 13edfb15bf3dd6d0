import type { RpcError } from '../base/index.js';
import { type MethodRef, RESUME_HEADER } from '../rpc/index.js';
import { END_STREAM, ENVELOPES_TYPE, encodeEnvelope, HEAD_BYTES, KEEP_ALIVE } from './browser/envelope.js';
import { isTransient } from './browser/gateway-error.js';
import { stringifyMessage } from './browser/json-form.js';
import { errorJson } from './errors.js';
import { END_ID, EventIds } from './event-id.js';
import type { HttpExchange } from './exchange.js';

/** How the messages of one stream and its end are written. */
export interface Framing {
  readonly contentType: string;
  /** Sent first and during silence, so that proxies keep the response open. */
  readonly keepAlive: Uint8Array | undefined;
  /** Whether the HTTP client would continue without gaps or repeats if the stream were interrupted now. */
  readonly reconnects: boolean;
  message(reply: unknown): Uint8Array;
  end(error: RpcError | undefined): Uint8Array;
}

/** Connect's envelopes. The browser client asks for extensions in its `accept` header; other clients would reject them. */
export class Envelopes implements Framing {
  readonly contentType = ENVELOPES_TYPE;
  readonly keepAlive: Uint8Array | undefined;
  readonly reconnects: boolean;
  private readonly exchange: HttpExchange;

  constructor(exchange: HttpExchange) {
    const accept = exchange.request.headers.get('accept') ?? '';
    const { keepAliveMs } = exchange.settings;
    this.exchange = exchange;
    this.keepAlive = accept.includes('keep-alive=true') ? encodeEnvelope(KEEP_ALIVE, String(keepAliveMs)) : undefined;
    this.reconnects = accept.includes('resume=true');
  }

  message(reply: unknown): Uint8Array {
    // Unlike `encodeEnvelope`, which browsers need, a small `Buffer` allocates no memory outside the heap.
    const envelope = Buffer.from(`\0\0\0\0\0${stringifyMessage(reply)}`);
    envelope.writeUInt32BE(envelope.length - HEAD_BYTES, 1);
    return envelope;
  }

  end(error: RpcError | undefined): Uint8Array {
    return encodeEnvelope(END_STREAM, endJson(this.exchange, error));
  }
}

/** Server-sent events. For a GET they have ids if the gateway's definition has `resume`, or the worker sends positions. */
export class Events implements Framing {
  readonly contentType = EVENTS_TYPE;
  readonly keepAlive = Buffer.from(':\n\n');
  private readonly exchange: HttpExchange;
  private readonly method: MethodRef;
  private readonly input: unknown;
  private ids: EventIds | undefined;
  private hasSentWithoutId = false;

  /** @param input as in the request, whatever its `last-event-id` */
  constructor(exchange: HttpExchange, method: MethodRef, input: unknown) {
    this.exchange = exchange;
    this.method = method;
    this.input = input;
  }

  get reconnects(): boolean {
    return this.exchange.request.method === 'GET' && !this.hasSentWithoutId;
  }

  message(reply: unknown): Uint8Array {
    if (!this.hasIds) {
      this.hasSentWithoutId = true;
      return Buffer.from(`data: ${stringifyMessage(reply)}\n\n`);
    }
    const { resume } = this.method.definition;
    const [message, next] = resume === undefined ? (reply as unknown[]) : [reply, resume(this.input, reply)];
    this.ids ??= new EventIds(this.input);
    return Buffer.from(`data: ${stringifyMessage(message)}\nid: ${this.ids.idOf(next)}\n\n`);
  }

  end(error: RpcError | undefined): Uint8Array {
    if (error !== undefined && this.reconnects && isTransient(error)) return interruptedEvent(error);
    const id = this.hasIds ? `id: ${END_ID}\n` : '';
    return Buffer.from(`event: end\ndata: ${endJson(this.exchange, error)}\n${id}\n`);
  }

  private get hasIds(): boolean {
    const { name, definition } = this.method;
    if (this.exchange.request.method !== 'GET') return false;
    return definition.resume !== undefined || this.exchange.received[RESUME_HEADER] === name;
  }
}

/** Tells an `EventSource` why the response ends, and when to reconnect. The random delay spreads out the reconnects. */
export function interruptedEvent(error: RpcError): Uint8Array {
  const baseMs = Math.max(error.retryAfterMs ?? 0, error.code === 'RESOURCE_EXHAUSTED' ? 5_000 : 500);
  const retryMs = Math.ceil(baseMs * (1 + 2 * Math.random()));
  return Buffer.from(`retry: ${retryMs}\nevent: interrupted\ndata: ${JSON.stringify({ error: errorJson(error) })}\n\n`);
}

/** Scripts can read trailers, so those contain no cookies. */
function endJson(exchange: HttpExchange, error: RpcError | undefined): string {
  const trailers = exchange.replyHeaders().flatMap(([name, value]) => (name === 'set-cookie' ? [] : [[name, [value]]]));
  const metadata = trailers.length === 0 ? undefined : Object.fromEntries(trailers);
  return JSON.stringify({ error: error && errorJson(error), metadata });
}

export const EVENTS_TYPE = 'text/event-stream';
