import { AsyncResource } from 'node:async_hooks';
import { isPublicReason, originOfThrown, RpcError, withOrigin } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import {
  type CallContext,
  type Messages,
  type MethodRef,
  RESUME_HEADER,
  USER_HEADER,
  withoutInputConsumed,
} from '../rpc/index.js';
import { ENVELOPES_TYPE } from './browser/envelope.js';
import { stringifyMessage } from './browser/json-form.js';
import { byteStreamSize } from './byte-stream.js';
import { errorResponse, Rejection, rejectLargeUpload, statusOf } from './errors.js';
import { END_ID, EventIds, lastEventId } from './event-id.js';
import { HttpExchange } from './exchange.js';
import { Exposure } from './exposure.js';
import { type FetchHandler, toFetchHandler } from './fetch-handler.js';
import { Envelopes, EVENTS_TYPE, Events, interruptedEvent } from './framing.js';
import type { HttpHandler, HttpRequest, HttpResponse } from './http-message.js';
import { JobRoutes } from './job-routes.js';
import { type GatewayOptions, type GatewaySettings, readSettings } from './options.js';
import { admitOrigin } from './origin.js';
import { endedResponse, streamResponse } from './reply-stream.js';
import { acceptsEvents, type Format, formatOf, isGetOrHead, mediaTypeOf, readInput } from './request-body.js';
import { wholeResponse, withoutBody } from './response-body.js';
import { readUpload } from './upload.js';

/**
 * Returns a Fetch handler that serves `POST /SERVICE/METHOD` in the Connect protocol with JSON, and calls workers through
 * `client`. The handler resolves for every Request. It holds no resources: closing the client ends its calls.
 *
 * Each request has its own async context. If a call ends before its whole request has arrived, the handler unlocks
 * `request.body` but does not cancel it, so cancel the body of a `Request` that you have constructed after the response.
 *
 * @throws FlotillaError `OPTION_INVALID`
 */
export function createGateway(client: ClusterClient, options: GatewayOptions): FetchHandler {
  const settings = readSettings(options);
  const exposure = new Exposure(client, settings.services);
  const jobs = new JobRoutes(client, exposure, settings.jobs);
  const serve: HttpHandler = async (request) => {
    const exchange = new HttpExchange(request, settings, client.buffers);
    try {
      admitOrigin(request, settings, exchange.headers);
      if (request.method === 'OPTIONS') return noContent(exchange);
      const job = jobs.serve(exchange, (name) => callHeaders(request, exposure.currentName(name), settings));
      if (job !== undefined) return await job;
      const method = exposure.find(...namesOf(request.url, settings.prefix));
      const currentName = exposure.currentName(method.name);
      const call = { client, method, currentName, format: formatOf(request, method.definition), exchange };
      if (method.definition.kind !== 'serverStream') return await respond(call, exposure.isDefined(method.name));
      return await respondWithStream(call, exposure.isDefined(method.name));
    } catch (thrown) {
      const error = exchange.failure(thrown);
      exchange.end();
      return failedResponse(exchange, error);
    }
  };
  return toFetchHandler(async (request) => {
    // The requests of a connection share an async context, where `enterWith` in `authenticate` would reach the next one.
    const response = await new AsyncResource('FlotillaGateway').runInAsyncScope(serve, undefined, request);
    return request.method === 'HEAD' ? withoutBody(response) : response;
  });
}

/**
 * Returns the user that a gateway's `authenticate` returned for this call, or for the call whose `context.client` made it.
 * HTTP clients cannot set it. Any node that may call the method directly can, so grant that permission
 * only to nodes that you trust.
 */
export function userOf({ headers }: Pick<CallContext, 'headers'>): string | undefined {
  return headers[USER_HEADER];
}

function namesOf({ pathname }: URL, prefix: string): [service: string, method: string] {
  const [, service, method] = (pathname.startsWith(prefix) && PATH.exec(pathname.slice(prefix.length))) || [];
  if (service !== undefined && method !== undefined) return [service, method];
  throw new Rejection('METHOD_UNKNOWN', `the path of a call is ${prefix}/SERVICE/METHOD`, 404);
}

interface GatewayCall {
  readonly client: ClusterClient;
  readonly method: MethodRef;
  /** What `authenticate` receives. */
  readonly currentName: string;
  readonly format: Format;
  readonly exchange: HttpExchange;
}

/** Serves a unary call or a client stream. */
async function respond(
  { client, method, currentName, format, exchange }: GatewayCall,
  isDefined: boolean,
): Promise<HttpResponse> {
  const isUpload = method.definition.kind === 'clientStream';
  const { headers, call } = await exchange.prepare(async () => ({
    headers: await callHeaders(exchange.request, currentName, exchange.settings),
    call: isUpload
      ? await readUpload(exchange, format, method, isDefined)
      : { method, input: await readInput(exchange, format) },
  }));
  const { input } = call;
  const reply = isUpload
    ? await client
        .clientStream(call.method, input as Messages, exchange.callOptions(headers))
        // Only the HTTP client knows whether it can send its body again.
        .catch((error) => rejectLargeUpload(withoutInputConsumed(error)))
    : await client.unary(method, input, exchange.callOptions(headers));
  exchange.release();
  if (format === 'connect') return endedResponse(exchange, [reply]);
  return wholeResponse(exchange, 'application/json', Buffer.from(stringifyMessage(reply)));
}

/** @param isDefined false if the method is exposed by name, so that only the worker knows its `resume` */
async function respondWithStream(call: GatewayCall, isDefined: boolean): Promise<HttpResponse> {
  const { client, method, format, exchange } = call;
  const { request, settings } = exchange;
  const needsPositions = !isDefined && format === 'query';
  const hasIds = needsPositions || (format === 'query' && method.definition.resume !== undefined);
  if (format !== 'query' && request.headers.get('last-event-id')) {
    throw new Rejection('INPUT_INVALID', 'last-event-id resumes only a GET: send the input as ?message=');
  }
  const id = hasIds ? lastEventId(request) : undefined;
  // This status stops an `EventSource`.
  if (id === END_ID) return noContent(exchange);
  const resumed = (first: unknown): unknown => (id === undefined ? first : new EventIds(first).inputOf(id));
  const { headers, input } = await exchange.prepare(async () => {
    const authenticate = () => callHeaders(request, call.currentName, settings);
    if (id === undefined) return { headers: await authenticate(), input: await readInput(exchange, format) };
    const first = await readInput(exchange, format);
    const message = resumed(first);
    if (settings.authenticate === undefined) return { headers: await authenticate(), input: first };
    return { headers: await withMessage(request.toFetch(), message, authenticate), input: first };
  });
  const framing = format === 'connect' ? new Envelopes(exchange) : new Events(exchange, method, input);
  // The status and headers of a stream do not depend on its handler.
  if (request.method === 'HEAD') return streamResponse(exchange, framing, noReplies());
  const isResumed = framing.reconnects && (hasIds || format === 'connect');
  if (isResumed) headers[RESUME_HEADER] = needsPositions ? method.name : '';
  // Without workers, a subscription waits in the queue, where an autoscaler sees it. At capacity it fails instead.
  const waitForReady = framing.reconnects && client.advertised(method.name) === undefined;
  const options = Object.assign(exchange.callOptions(headers), { waitForReady });
  return streamResponse(exchange, framing, client.serverStream(method, resumed(input), options));
}

async function* noReplies(): AsyncGenerator<never> {}

/**
 * An event id can replace any part of the input, so `authenticate` must see the message that the handler will get. It also needs
 * the framework's own request object, which may carry a session.
 */
async function withMessage<T>(request: Request, message: unknown, authenticate: () => Promise<T>): Promise<T> {
  const changed = new URL(request.url);
  changed.searchParams.set('message', stringifyMessage(message));
  Object.defineProperty(request, 'url', { value: changed.href, configurable: true });
  return await authenticate().finally(() => Reflect.deleteProperty(request, 'url'));
}

function failedResponse(exchange: HttpExchange, error: RpcError): HttpResponse {
  const { request } = exchange;
  const status = statusOf(error);
  const mayRecover = [429, 500, 503, 504].includes(status);
  // The headers of a handler that has crashed were meant for its reply.
  if (error.reason !== 'APPLICATION') exchange.received = {};
  // Connect's streaming clients read an error only from the end of a stream, unless the request is not a stream at all.
  const isStream = mediaTypeOf(request) === ENVELOPES_TYPE && status !== 405 && status !== 415;
  // If the connection closes while Chromium is still sending a file, it drops a response with the status 200.
  if (isStream && byteStreamSize(request) === undefined) {
    const isRetried = mayRecover && new Envelopes(exchange).reconnects;
    return endedResponse(exchange, [], isRetried ? error.copy({ retryable: true }) : error);
  }
  // An `EventSource` never reconnects after a status other than 200.
  if (isGetOrHead(request) && acceptsEvents(request) && mayRecover) {
    return wholeResponse(exchange, EVENTS_TYPE, interruptedEvent(error));
  }
  return errorResponse(error, exchange.finalHeaders());
}

function noContent(exchange: HttpExchange): HttpResponse {
  exchange.release();
  return { status: 204, headers: exchange.headers };
}

/** Authenticates the request, and returns the headers for the handler. */
async function callHeaders(
  request: HttpRequest,
  method: string,
  settings: GatewaySettings,
): Promise<Record<string, string>> {
  const headers: Record<string, string> = {};
  for (const name of settings.requestHeaders) {
    const value = request.headers.get(name);
    if (value !== null) headers[name] = value;
  }
  if (settings.authenticate === undefined) return headers;
  let user: unknown;
  try {
    user = await settings.authenticate(request.toFetch(), method);
  } catch (thrown) {
    if (!(thrown instanceof RpcError)) throw thrown;
    // Like a handler, it may pass on the error of a call that it has made.
    if (isPublicReason(thrown.reason)) throw withOrigin(thrown, originOfThrown(thrown));
    // This reason concerns the user, unless a call has failed with it: then the gateway's certificate was rejected.
    if (thrown.reason !== 'UNAUTHENTICATED' || originOfThrown(thrown) !== 'handler') throw thrown;
  }
  if (!user) throw new Rejection('UNAUTHENTICATED', 'the request has no valid credentials');
  if (typeof user !== 'string') throw new TypeError(`authenticate must return a string, not a ${typeof user}`);
  headers[USER_HEADER] = user;
  return headers;
}

const PATH = /^\/([\w.]+)\/(\w+)$/;
