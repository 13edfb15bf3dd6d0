import { isPromise, RpcError, typeOf } from '../../base/index.js';
import type { MethodRef } from '../caller.js';

/**
 * Checks the stream of a caller that knows of no request, for a method that has one. Such a caller may still send the request
 * as its first message. But if that message is data, a schema that demands nothing would take it, and the handler would miss it.
 *
 * @returns a function for each message, which throws `INPUT_INVALID` if the first is binary, or the first two have the same keys
 */
export function missingRequestCheck(method: MethodRef): (message: unknown) => void {
  const shapes: (string | undefined)[] = [];
  return (message) => {
    if (shapes.length === 2) return;
    shapes.push(shapeOf(message));
    const isData =
      shapes.length === 1 ? ArrayBuffer.isView(message) : shapes[0] !== undefined && shapes[0] === shapes[1];
    if (isData && demandsNothing(method)) throw missingRequest(method);
  };
}

/** `undefined` for a string or another value that may well be a request of the same type as the data. */
function shapeOf(message: unknown): string | undefined {
  return typeOf(message) === 'Object' ? JSON.stringify(Object.keys(message as object)) : undefined;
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
