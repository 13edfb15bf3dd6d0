import { isDeepStrictEqual } from 'node:util';
import { offAbort, onAbort, RpcError, typeOf } from '../base/index.js';
import { chainOf } from '../client/index.js';
import { type CallContext, type MessageSource, outputOf, queueTimerOf, throwIfRevoked } from '../rpc/index.js';
import { type Activation, replyOf, type StateSubscriber } from './activation.js';
import type { Actor, ActorHandler, ActorMethod, StreamingActor } from './api.js';
import type { HoldingStream } from './stream-durations.js';

/**
 * Runs a server stream of an actor. It ends with the activation, whatever its handler waits for.
 *
 * @param holdsShard whether the shard waits for the stream before it moves
 */
export async function* subscribe(
  actor: Activation,
  method: ActorMethod,
  input: unknown,
  context: CallContext,
  holdsShard: boolean,
): AsyncGenerator<unknown, void, undefined> {
  queueTimerOf(context)?.enter('its actor');
  await actor.loading?.promise;
  throwIfRevoked(context);
  queueTimerOf(context)?.start();
  if (!actor.confirmOwnership()) throw actor.moved(String(actor.endedBecause));
  // The shard has closed during the load.
  if (!actor.shard.isOpen && chainOf(context).length === 0 && !actor.shard.isTooUrgentToWait(context))
    throw actor.moved('it is moving to another worker');
  const { handler } = method;
  const subscription = new Subscription(actor, method, context, holdsShard);
  const cancel = (): void => subscription.end(RpcError.from(context.signal.reason));
  let source = undefined as MessageSource | undefined;
  const messages = (async function* (): AsyncGenerator<unknown, void, undefined> {
    source = outputOf(context).add(handler(subscription, input, context));
    yield* source;
  })();
  actor.subscribers ??= new Set();
  actor.subscribers.add(subscription);
  if (holdsShard) actor.shard.hold(subscription);
  onAbort(context.signal, cancel);
  try {
    while (!context.signal.aborted) {
      const { done, value } = await subscription.next(messages);
      if (!actor.confirmOwnership()) throw actor.lost();
      if (done === true) {
        const { streamDurations, worker } = actor.shard.host;
        streamDurations.onCompleted(subscription, worker.clock.nowMs());
        return;
      }
      yield subscription.hasReadState ? replyOf(value) : value;
    }
  } finally {
    offAbort(context.signal, cancel);
    subscription.end(RpcError.of('CANCELLED_BY_CALLER', 'the stream has ended'));
    actor.subscribers?.delete(subscription);
    if (actor.subscribers?.size === 0) actor.subscribers = undefined;
    actor.usedAt = actor.shard.host.sweeps;
    void source?.return();
    const returned = messages.return().catch(() => undefined);
    if (holdsShard) void releaseShard(actor, subscription, returned);
  }
}

/** Waits first for the `finally` block of a cancelled handler, which may save, but not for a handler that hangs. */
async function releaseShard({ shard }: Activation, stream: HoldingStream, returned: Promise<unknown>): Promise<void> {
  const late = Promise.withResolvers<void>();
  const timer = shard.host.worker.clock.setTimer(RETURN_MS, () => late.resolve(), { unref: true });
  await Promise.race([returned, late.promise]);
  timer.cancel();
  shard.letGo(stream);
}

class Subscription implements StreamingActor<unknown>, StateSubscriber, HoldingStream {
  readonly openedAtMs: number;
  readonly method: ActorMethod;
  hasReadState = false;
  followsChanges = false;
  private readonly actor: Activation;
  private readonly context: CallContext;
  private readonly holdsShard: boolean;
  private changed = Promise.withResolvers<void>();
  private error: RpcError | undefined;
  private interrupt: ((error: RpcError) => void) | undefined;

  constructor(actor: Activation, method: ActorMethod, context: CallContext, holdsShard: boolean) {
    this.openedAtMs = actor.shard.host.worker.clock.nowMs();
    this.method = method;
    this.actor = actor;
    this.context = context;
    this.holdsShard = holdsShard;
  }

  get key(): string {
    return this.actor.key;
  }

  get state(): unknown {
    this.hasReadState = true;
    return this.actor.state.view(this);
  }

  async update(change: (state: unknown) => unknown): Promise<unknown> {
    const { actor } = this;
    if (typeof change !== 'function') throw new TypeError('update takes a function from the state to the next state');
    if (!actor.confirmOwnership()) throw actor.lost();
    // Streams that can resume must not keep a closing shard busy.
    if (!actor.shard.isOpen && !this.holdsShard) {
      this.end(RpcError.of('ACTOR_LOST', `${actor.title} is moving to another worker`));
      throw this.error;
    }
    const handler = async (handle: Actor<unknown>): Promise<unknown> => {
      const next = await change(handle.state);
      // As in `update((state) => state.items.push(item))`, which would replace the state with a number.
      if (next !== undefined && typeOf(next) !== typeOf(handle.state) && !isDeepStrictEqual(handle.state, this.state))
        throw new TypeError(
          'the function of update has changed the state in place, but returned a value of another type',
        );
      await handle.save(next === undefined ? handle.state : next);
      return handle.state;
    };
    const method = { name: this.method.name, handler: handler as ActorHandler, isReadOnly: false, isOfStream: true };
    return await actor.call(method, undefined, this.context);
  }

  async *changes(): AsyncGenerator<unknown, void, undefined> {
    this.followsChanges = true;
    while (this.error === undefined) {
      const { promise } = this.changed;
      yield this.state;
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
    this.changed = Promise.withResolvers();
  }

  end(error: RpcError): void {
    this.error ??= error;
    this.interrupt?.(this.error);
    this.changed.resolve();
  }
}

const RETURN_MS = 5_000;
