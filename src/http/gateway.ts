import type { ClusterClient } from '../client/index.js';
import type { CallContext, MethodRef } from '../rpc/index.js';
import { stringifyMessage } from './browser/json-form.js';
import { errorResponse, Rejection } from './errors.js';
import { HttpExchange } from './exchange.js';
import { Exposure } from './exposure.js';
import { type GatewayOptions, type GatewaySettings, readSettings } from './options.js';
import { admitOrigin } from './origin.js';
import { ENVELOPES, EVENTS, endedResponse, streamResponse } from './reply-stream.js';
import { type Format, formatOf, readInput, readInputs } from './request-body.js';

export type FetchHandler = (request: Request) => Promise<Response>;

/**
 * Returns a Fetch handler that serves `POST /SERVICE/METHOD` in the Connect protocol with JSON, and calls workers through
 * `client`. The handler resolves for every Request. It holds no resources: closing the client ends its calls.
 *
 * @throws FlotillaError `OPTION_INVALID`
 */
export function createGateway(client: ClusterClient, options: GatewayOptions): FetchHandler {
  const settings = readSettings(options);
  const exposure = new Exposure(client, settings.services);
  return async (request) => {
    if (typeof request?.headers?.get !== 'function') {
      throw new TypeError('the gateway takes a Fetch Request; for node:http or Express, use toNodeListener(gateway)');
    }
    const exchange = new HttpExchange(request, settings.logger);
    let format: Format | undefined;
    try {
      const url = new URL(request.url);
      admitOrigin(request, url, settings, exchange.headers);
      if (request.method === 'OPTIONS') {
        exchange.release();
        return new Response(null, { status: 204, headers: exchange.headers });
      }
      const method = exposure.find(...namesOf(url, settings.prefix));
      format = formatOf(request, method.definition);
      return await respond({ client, request, method, format, exchange, settings });
    } catch (thrown) {
      const error = exchange.failure(thrown);
      exchange.end();
      // Connect's streaming clients read an error only from the end of a stream.
      return format === 'connect' ? endedResponse(exchange, [], error) : errorResponse(error, exchange.headers);
    }
  };
}

/**
 * Returns the user that a gateway's `authenticate` returned for this call. HTTP clients cannot set it. Any node that
 * may call the method directly can, so grant that permission only to nodes that you trust.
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
  readonly request: Request;
  readonly method: MethodRef;
  readonly format: Format;
  readonly exchange: HttpExchange;
  readonly settings: GatewaySettings;
}

async function respond({ client, request, method, format, exchange, settings }: GatewayCall): Promise<Response> {
  const { kind } = method.definition;
  const { headers, input } = await exchange.prepare(async () => {
    const headers = await callHeaders(request, method.name, settings);
    if (kind !== 'clientStream') return { headers, input: await readInput(request, format, settings) };
    return { headers, input: abortOnError(readInputs(request, format, settings), exchange) };
  });
  const result = client[kind](method, input as never, exchange.callOptions(headers, settings.responseHeaders));
  if (kind === 'serverStream') {
    return streamResponse(exchange, format === 'connect' ? ENVELOPES : EVENTS, result as AsyncIterable<unknown>);
  }
  const reply = await result;
  exchange.release();
  if (format === 'connect') return endedResponse(exchange, [reply]);
  for (const [name, value] of exchange.replyHeaders) exchange.headers.set(name, value);
  exchange.headers.set('content-type', 'application/json');
  return new Response(stringifyMessage(reply), { headers: exchange.headers });
}

/** Authenticates the request, and returns the headers for the handler. */
async function callHeaders(
  request: Request,
  method: string,
  settings: GatewaySettings,
): Promise<Record<string, string>> {
  const headers: Record<string, string> = {};
  for (const name of settings.requestHeaders) {
    const value = request.headers.get(name);
    if (value !== null) headers[name] = value;
  }
  if (settings.authenticate === undefined) return headers;
  const user = await settings.authenticate(request, method);
  if (!user) throw new Rejection('UNAUTHENTICATED', 'the request has no valid credentials');
  if (typeof user !== 'string') throw new TypeError(`authenticate must return a string, not a ${typeof user}`);
  headers[USER_HEADER] = user;
  return headers;
}

/** A truncated body cancels the call, so that the handler does not mistake partial input for complete input. */
async function* abortOnError(inputs: AsyncIterable<unknown>, exchange: HttpExchange): AsyncGenerator<unknown> {
  try {
    yield* inputs;
  } catch (thrown) {
    const { reason, message, status } = thrown as Rejection;
    exchange.abort(new Rejection(reason, message, status, true));
    throw thrown;
  }
}

const PATH = /^\/([\w.]+)\/(\w+)$/;
const USER_HEADER = 'flotilla-user';
