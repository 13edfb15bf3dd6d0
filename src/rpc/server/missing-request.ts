import { isPromise, RpcError, typeOf } from '../../base/index.js';
import type { MethodRef } from '../caller.js';

/**
 * Checks the stream of a caller that knows of no request, for a method that has one. Such a caller may still send the request
 * as its first message. But if that message is data, a schema that demands nothing would take it, and the handler would miss it.
 *
 * @param sendsChunks whether the messages are the chunks of a byte stream, which may be text
 * @returns a function for each message, which throws `INPUT_INVALID` if the first is a chunk, or the first two have one shape
 */
export function missingRequestCheck(method: MethodRef, sendsChunks: boolean): (message: unknown) => void {
  const shapes: (string | undefined)[] = [];
  return (message) => {
    if (shapes.length === 2) return;
    shapes.push(shapeOf(message));
    const isChunk = sendsChunks || ArrayBuffer.isView(message);
    const isData = shapes.length === 1 ? isChunk : shapes[0] !== undefined && shapes[0] === shapes[1];
    if (isData && demandsNothing(method)) throw missingRequest(method);
  };
}

/** An object's keys and the types of its values. `undefined` for a value that may well be a request of the data's type. */
function shapeOf(message: unknown): string | undefined {
  if (typeOf(message) !== 'Object') return undefined;
  return JSON.stringify(Object.entries(message as object).map(([key, value]) => [key, typeOf(value)]));
}

/** True for `unchecked`, and for an object whose fields are all optional, which even a `Buffer` matches. */
function demandsNothing({ definition }: MethodRef): boolean {
  try {
    const result = definition.streamRequest?.['~standard'].validate({});
    if (!isPromise(result)) return result?.issues === undefined;
    result.catch(() => undefined);
    return false;
  } catch {
    return false;
  }
}

function missingRequest({ name }: MethodRef): RpcError {
  const message = `${name} needs a request before its messages, but the caller has sent none: see withRequest`;
  return RpcError.of('INPUT_INVALID', message);
}
