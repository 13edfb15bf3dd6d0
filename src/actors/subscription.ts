import { deferred, offAbort, onAbort, RpcError } from '../base/index.js';
import type { CallContext } from '../rpc/index.js';
import type { Activation, StateSubscriber } from './activation.js';
import type { ActorHandler, ActorView } from './api.js';

/** Runs a server stream of an actor. It ends with the activation, whatever its handler waits for. */
export async function* subscribe(
  actor: Activation,
  handler: ActorHandler,
  input: unknown,
  context: CallContext,
): AsyncGenerator<unknown, void, undefined> {
  await actor.loading?.promise;
  if (!actor.confirmOwnership()) throw actor.moved(String(actor.endedBecause));
  const subscription = new Subscription(actor);
  const cancel = (): void => subscription.end(RpcError.from(context.signal.reason));
  const messages = (async function* (): AsyncGenerator<unknown, void, undefined> {
    yield* handler(subscription, input, context) as AsyncIterable<unknown>;
  })();
  actor.subscribers ??= new Set();
  actor.subscribers.add(subscription);
  onAbort(context.signal, cancel);
  try {
    while (!context.signal.aborted) {
      const { done, value } = await subscription.next(messages);
      if (!actor.confirmOwnership()) throw actor.lost();
      if (done === true) return;
      yield value;
    }
  } finally {
    offAbort(context.signal, cancel);
    subscription.end(RpcError.of('CANCELLED_BY_CALLER', 'the stream has ended'));
    actor.subscribers?.delete(subscription);
    if (actor.subscribers?.size === 0) actor.subscribers = undefined;
    actor.usedAt = actor.shard.host.sweeps;
    messages.return().catch(() => undefined);
  }
}

class Subscription implements ActorView<unknown>, StateSubscriber {
  private readonly actor: Activation;
  private changed = deferred<void>();
  private error: RpcError | undefined;
  private interrupt: ((error: RpcError) => void) | undefined;

  constructor(actor: Activation) {
    this.actor = actor;
  }

  get key(): string {
    return this.actor.key;
  }

  get state(): unknown {
    return this.actor.state;
  }

  async *changes(): AsyncGenerator<unknown, void, undefined> {
    while (this.error === undefined) {
      const { promise } = this.changed;
      yield this.actor.state;
      await promise;
    }
    throw this.error;
  }

  /** Not `Promise.race` with the end, which would keep a reaction for every message. */
  next(messages: AsyncIterator<unknown>): Promise<IteratorResult<unknown>> {
    if (this.error !== undefined) return Promise.reject(this.error);
    return new Promise((resolve, reject) => {
      this.interrupt = reject;
      messages.next().then(resolve, reject);
    });
  }

  notify(): void {
    this.changed.resolve();
    this.changed = deferred();
  }

  end(error: RpcError): void {
    this.error ??= error;
    this.interrupt?.(this.error);
    this.changed.resolve();
  }
}
