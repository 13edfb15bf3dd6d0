import type { ClientRequest, MethodRef } from '../rpc/index.js';
import { Rejection } from './errors.js';
import type { HttpExchange } from './exchange.js';
import type { HttpRequest } from './http-message.js';
import { type Format, queryInput, readInputs } from './request-body.js';

/**
 * Returns the method and the input of a client stream. Its request is in the query, or else it is the first message of the body.
 * The query always takes precedence, so that the handler gets the request that `authenticate` has seen.
 *
 * @param isDefined false if the method is exposed by name, so that only the worker knows whether it has a request
 */
export async function readUpload(
  exchange: HttpExchange,
  format: Format,
  method: MethodRef,
  isDefined: boolean,
): Promise<Pick<ClientRequest, 'method' | 'input'>> {
  const { url } = exchange.request;
  const body = readInputs(exchange, format);
  const messages = cancelOnFailure(exchange, body);
  const isInQuery = url.searchParams.has(REQUEST_PARAMETER);
  const isExpected = isDefined ? method.definition.streamRequest !== undefined : undefined;
  const hasRequest = isInQuery || (bodyHasRequest(exchange.request, format) ?? isExpected);
  if (hasRequest && isExpected === false) throw new Rejection('INPUT_INVALID', `${method.name} takes no request`);
  if (isInQuery) return { method, input: { request: queryInput(url, REQUEST_PARAMETER, exchange.settings), messages } };
  if (hasRequest === undefined) return { method, input: messages };
  if (!hasRequest && !isExpected) return { method: { ...method, lacksRequest: true }, input: messages };
  const first = hasRequest ? await body.next() : undefined;
  if (first?.done === false) return { method, input: { request: first.value, messages } };
  throw new Rejection('INPUT_INVALID', `${method.name} needs a request: send it as JSON in ?${REQUEST_PARAMETER}=`);
}

/** Whether the body begins with a request, as the browser client declares. `undefined` if the HTTP client has not said so. */
function bodyHasRequest({ headers }: HttpRequest, format: Format): boolean | undefined {
  if (format === 'bytes') return false;
  const declared = /connect\+json;[^,]* request=(true|false)/.exec(headers.get('accept') ?? '')?.[1];
  return declared === undefined ? undefined : declared === 'true';
}

/** A truncated body cancels the call, so that the handler does not mistake partial input for complete input. */
async function* cancelOnFailure(exchange: HttpExchange, body: AsyncIterable<unknown>): AsyncGenerator<unknown> {
  try {
    yield* body;
  } catch (thrown) {
    const { reason, message, status } = thrown as Rejection;
    exchange.abort(new Rejection(reason, message, status, true));
    throw thrown;
  }
}

/** It has a prefix, because it also applies to methods that are exposed by name, whose URLs may have parameters for other uses. */
const REQUEST_PARAMETER = 'flotilla-request';
