import type { Messages, MethodRef, RequestAndMessages } from '../rpc/index.js';
import { Rejection } from './errors.js';
import type { HttpExchange } from './exchange.js';
import { type Format, queryInput, readInputs } from './request-body.js';

/**
 * Returns the input of a client stream. Its request is in the query, or else it is the first message of the body. The query
 * always takes precedence, so that the handler gets the request that `authenticate` has seen.
 *
 * @param isDefined false if the method is exposed by name, so that only the worker knows whether it has a request
 */
export async function readUpload(
  exchange: HttpExchange,
  format: Format,
  { name, definition }: MethodRef,
  isDefined: boolean,
): Promise<Messages | RequestAndMessages> {
  const url = new URL(exchange.request.url);
  const body = readInputs(exchange, format);
  const messages = cancelOnFailure(exchange, body);
  if (url.searchParams.has(REQUEST_PARAMETER)) {
    if (isDefined && definition.streamRequest === undefined)
      throw new Rejection('INPUT_INVALID', `${name} takes no ${REQUEST_PARAMETER}`);
    return { request: queryInput(url, REQUEST_PARAMETER, exchange.settings), messages };
  }
  if (definition.streamRequest === undefined) return messages;
  const first = format === 'bytes' ? undefined : await body.next();
  if (first?.done === false) return { request: first.value, messages };
  throw new Rejection('INPUT_INVALID', `${name} needs a request: send it as JSON in ?${REQUEST_PARAMETER}=`);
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
