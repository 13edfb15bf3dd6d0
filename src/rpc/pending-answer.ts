import type { RpcError, Settle } from '../base/index.js';

/**
 * The answer of a unary handler that is settled later by a callback. A handler may return it instead of a promise. It
 * costs one object, and the reply is written within the callback instead of in a microtask. It can also be awaited.
 */
export class PendingAnswer<Out> implements Settle<Out>, PromiseLike<Out> {
  private listener: Settle<Out> | undefined;
  private state: 'pending' | 'answered' | 'failed' = 'pending';
  private result: unknown;

  /** Settles the answer, unless it is settled already. */
  resolve(value: Out): void {
    this.settle('answered', value);
  }

  reject(error: RpcError): void {
    this.settle('failed', error);
  }

  /** Passes the outcome to `listener`, immediately if the answer is settled already. There can be only one listener. */
  listen(listener: Settle<Out>): void {
    this.listener = listener;
    if (this.state !== 'pending') this.notify(listener);
  }

  // biome-ignore lint/suspicious/noThenProperty: the class is made to be awaited
  then<A = Out, B = never>(
    onAnswer?: ((value: Out) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    return new Promise<Out>((resolve, reject) => this.listen({ resolve, reject })).then(onAnswer, onError);
  }

  private settle(state: 'answered' | 'failed', result: unknown): void {
    if (this.state !== 'pending') return;
    this.state = state;
    this.result = result;
    if (this.listener !== undefined) this.notify(this.listener);
  }

  private notify(listener: Settle<Out>): void {
    if (this.state === 'answered') listener.resolve(this.result as Out);
    else listener.reject(this.result as RpcError);
  }
}

/** Whether the output of a handler has to be awaited. */
export function isThenable(value: unknown): value is PromiseLike<unknown> {
  return typeof value === 'object' && value !== null && typeof (value as { then?: unknown }).then === 'function';
}
