// Browsers load this file, so it does not import the error table.

/**
 * Where the message and details of an error come from. The reason cannot tell, because most reasons become `APPLICATION` when a
 * handler passes an error on.
 *
 * - `handler`: application code wrote them for its callers
 * - `schema`: they describe a message of the call itself, so they are meant only for its direct caller
 * - `cluster`: Flotilla wrote them, and they may name nodes or quote the messages of nested calls
 * - `exception`: `RpcError.from` took them from another error, so they may contain anything
 */
export type ErrorOrigin = 'handler' | 'schema' | 'cluster' | 'exception';

/** `undefined` if the reason is all that is known. */
export function originOf(error: Error): ErrorOrigin | undefined {
  return Reflect.get(error, ORIGIN);
}

/** Records the origin of a newly created error. Its copies keep it. */
export function setOrigin<Created extends Error>(error: Created, origin: ErrorOrigin | undefined): Created {
  return origin === undefined ? error : Object.defineProperty(error, ORIGIN, { value: origin, configurable: true });
}

export function isInternalOrigin(origin: ErrorOrigin | undefined): boolean {
  return origin === 'cluster' || origin === 'exception';
}

/** The method whose call or job has failed with the error; `undefined` if this node has created it. */
export function calledMethodOf(error: Error): string | undefined {
  return Reflect.get(error, CALLED_METHOD);
}

/** Records that method in a newly created error. Its copies keep it. */
export function setCalledMethod<Created extends Error>(error: Created, method: string | undefined): Created {
  return method === undefined ? error : Object.defineProperty(error, CALLED_METHOD, { value: method });
}

const CALLED_METHOD = Symbol.for('flotilla-rpc.calledMethod');
const ORIGIN = Symbol.for('flotilla-rpc.origin');
