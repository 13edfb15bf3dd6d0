import { deferred, displacedBy, FlotillaError, isPermanentRejection, RpcError } from '../base/index.js';
import { CHAIN_HEADER, type ChainedContext } from '../client/index.js';
import { asRejection, isThenable } from '../rpc/index.js';
import type { WorkerHost } from '../worker/index.js';
import type { Actor, ActorHandler, ActorSettings } from './api.js';
import { type ActorStore, decodeState, encodeState } from './store.js';

/** What the activations of one actor type on one worker share. */
export interface ActivationHost {
  readonly settings: ActorSettings;
  readonly worker: WorkerHost;
  /** The activations that wait for their state or for a handler, and since when. */
  readonly busy: Map<Activation, number>;
  /** The number of calls so far. */
  turns: number;
  /** The number of sweeps for idle actors so far. */
  readonly sweeps: number;
}

/** The part of a `Shard` that an activation uses. */
export interface ActivationShard {
  readonly host: ActivationHost;
  readonly token: number;
  readonly store: ActorStore;
  readonly isHeld: boolean;
  forget(actor: Activation): void;
  countBusy(by: 1 | -1): void;
  taint(): void;
  drop(why: string): void;
}

export interface StateSubscriber {
  notify(): void;
  end(error: RpcError): void;
}

interface MailboxCall {
  readonly handler: ActorHandler;
  readonly input: unknown;
  readonly context: ChainedContext;
  readonly answer: ReturnType<typeof deferred<unknown>>;
}

/**
 * One actor in memory, from the load of its state to its deactivation. An idle one has no timer, promise or mailbox.
 */
export class Activation implements Actor<unknown> {
  readonly key: string;
  readonly shard: ActivationShard;
  /** The fingerprint of the certificate whose call activated it. */
  readonly activatedBy: string;
  state: unknown = undefined;
  /** Exists until the state is loaded. */
  loading: MailboxCall['answer'] | undefined = undefined;
  subscribers: Set<StateSubscriber> | undefined = undefined;
  /** The value of `host.sweeps` at the last use. */
  usedAt = 0;
  /** Why the actor was deactivated. */
  endedBecause: string | undefined = undefined;
  private isBusy = false;
  /** The number of the running call; 0 without one. */
  private turn = 0;
  private running: MailboxCall['answer'] | undefined = undefined;
  private mailbox: MailboxCall[] | undefined = undefined;
  private saving: Promise<void> | undefined = undefined;

  constructor(shard: ActivationShard, key: string, activatedBy: string) {
    this.activatedBy = activatedBy;
    this.shard = shard;
    this.key = key;
  }

  get fencingToken(): number {
    return this.shard.token;
  }

  get turnId(): string {
    const { worker, settings } = this.shard.host;
    return `${worker.instance}/${settings.name}/${this.turn}`;
  }

  get isIdle(): boolean {
    return !this.isBusy && this.subscribers === undefined;
  }

  /** What a busy actor waits for. */
  get activity(): string {
    if (this.loading !== undefined) return 'loading its state';
    return this.saving === undefined ? 'its handler' : 'saving its state';
  }

  load(): void {
    const loading = deferred<unknown>();
    loading.promise.catch(() => undefined);
    this.loading = loading;
    this.setBusy();
    this.readState().then(
      (state) => {
        if (this.endedBecause !== undefined) return;
        this.state = state;
        this.loading = undefined;
        loading.resolve(undefined);
        this.runNext();
      },
      (error: unknown) => this.deactivate('its state could not be loaded', this.loadError(error)),
    );
  }

  /** Runs a call immediately, or queues it. A synchronous handler that does not save allocates no promise. */
  call(handler: ActorHandler, input: unknown, context: ChainedContext): unknown {
    if (this.isBusy) return this.enqueue({ handler, input, context, answer: deferred() });
    const output = this.begin(handler, input, context);
    if (this.saving === undefined && !isThenable(output)) {
      this.endTurn(context);
      return output;
    }
    const answer = deferred<unknown>();
    void this.finish(answer, output, context);
    return answer.promise;
  }

  save(state: unknown): Promise<void> {
    return this.beginSave(() => [state, encodeState(state)]);
  }

  clear(): Promise<void> {
    return this.beginSave(() => [this.shard.host.settings.state(this.key), undefined]);
  }

  /** Fails the calls that have not started. By default their clients retry them. */
  rejectWaiting(why: string, error?: RpcError): void {
    const { mailbox = [] } = this;
    this.mailbox = undefined;
    for (const { answer } of mailbox) answer.reject(error ?? this.moved(why));
  }

  /** Ends the calls and streams. A handler that keeps running can neither save nor reply. */
  deactivate(why: string, rejection?: RpcError): void {
    if (this.endedBecause !== undefined) return;
    this.endedBecause = why;
    this.shard.forget(this);
    this.running?.reject(this.lost());
    this.loading?.reject(rejection ?? this.moved(why));
    this.rejectWaiting(why, rejection);
    for (const subscriber of this.subscribers ?? []) subscriber.end(this.lost());
    if (this.saving !== undefined) this.shard.taint();
    this.setIdle();
  }

  /** Deactivates the actor if another worker may own it. Returns whether it may still answer. */
  confirmOwnership(): boolean {
    if (!this.shard.isHeld) this.shard.drop('its worker could not renew its lease');
    return this.endedBecause === undefined;
  }

  lost(): RpcError {
    return RpcError.of('ACTOR_LOST', `${this.title} was deactivated: ${this.endedBecause}`);
  }

  moved(why: string): RpcError {
    return asRejection(RpcError.of('ACTOR_MOVED', `${this.title} is not active: ${why}`));
  }

  private get title(): string {
    return `actor ${this.shard.host.settings.name} ${JSON.stringify(this.key)}`;
  }

  private enqueue(call: MailboxCall): Promise<unknown> {
    const { mailboxMax } = this.shard.host.settings;
    if (call.context.headers[CHAIN_HEADER]?.split(',').includes(this.turnId) === true) {
      throw RpcError.of('ACTOR_CYCLE', `${this.title} waits for the call that calls its ${call.context.method}`);
    }
    this.mailbox ??= [];
    if (this.mailbox.length >= mailboxMax) {
      const message = `${mailboxMax} calls are queued for ${this.title} (mailboxMax), which is waiting for ${this.activity}`;
      const error = asRejection(RpcError.of('OVERLOADED', message));
      const at = displacedBy(call.context.peer.fingerprint, this.mailbox, ({ context }) => context.peer.fingerprint);
      if (at < 0) throw error;
      this.mailbox.splice(at, 1)[0]?.answer.reject(error);
    }
    this.mailbox.push(call);
    return call.answer.promise;
  }

  private begin(handler: ActorHandler, input: unknown, context: ChainedContext): unknown {
    const { host } = this.shard;
    host.turns += 1;
    this.turn = host.turns;
    this.usedAt = host.sweeps;
    context.holder = this;
    try {
      return handler(this, input, context);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** The actor does not wait for calls that are made later through `context.client`, so they cannot form a cycle. */
  private endTurn(context: ChainedContext): void {
    this.turn = 0;
    context.holder = undefined;
  }

  private async finish(answer: MailboxCall['answer'], output: unknown, context: ChainedContext): Promise<void> {
    this.running = answer;
    this.setBusy();
    let hasFailed = false;
    let outcome: unknown;
    try {
      outcome = await output;
    } catch (error) {
      [hasFailed, outcome] = [true, error];
    }
    this.endTurn(context);
    try {
      // The handler has not waited for its save.
      if (this.saving !== undefined) await this.saving;
    } catch (error) {
      [hasFailed, outcome] = [true, error];
    }
    if (!this.confirmOwnership()) [hasFailed, outcome] = [true, this.lost()];
    this.running = undefined;
    if (hasFailed) answer.reject(afterHandler(outcome));
    else answer.resolve(outcome);
    // The reply is encoded first, because the next call may change the objects in it.
    if (this.mailbox !== undefined) await undefined;
    this.runNext();
  }

  private runNext(): void {
    for (let call = this.mailbox?.shift(); call !== undefined; call = this.mailbox?.shift()) {
      const { handler, input, context, answer } = call;
      if (context.signal.aborted) answer.reject(context.signal.reason);
      else if (!this.confirmOwnership()) answer.reject(this.moved('its worker could not renew its lease'));
      else return void this.finish(answer, this.begin(handler, input, context), context);
    }
    this.mailbox = undefined;
    this.setIdle();
  }

  private setBusy(): void {
    const { busy, worker } = this.shard.host;
    busy.set(this, worker.clock.nowMs());
    if (!this.isBusy) this.shard.countBusy(1);
    this.isBusy = true;
  }

  private setIdle(): void {
    if (!this.isBusy) return;
    this.isBusy = false;
    this.usedAt = this.shard.host.sweeps;
    this.shard.host.busy.delete(this);
    this.shard.countBusy(-1);
  }

  private async readState(): Promise<unknown> {
    const { store, token, host } = this.shard;
    const stored = await store.load(this.key, token);
    return stored === undefined || stored === null ? host.settings.state(this.key) : decodeState(stored);
  }

  private loadError(error: unknown): RpcError {
    const why = 'its state could not be loaded';
    if (error instanceof RpcError) {
      if (error.reason === 'APPLICATION') return asRejection(error.copy({ maybeExecuted: false }));
      if (!isPermanentRejection(error)) return this.moved(`${why}: ${error.message}`);
      return asRejection(error.copy({ maybeExecuted: false }, `${this.title}: ${why}: ${error.message}`));
    }
    this.shard.host.worker.logger.error({ actor: this.title, err: error }, 'the state of an actor could not be loaded');
    const isFinal = error instanceof FlotillaError;
    const message = `${this.title}: ${why}: ${isFinal ? error.message : 'see the log of the worker'}`;
    const options = { retryable: !isFinal, maybeExecuted: false };
    return asRejection(new RpcError(isFinal ? 'FAILED_PRECONDITION' : 'UNAVAILABLE', message, options));
  }

  /** @param prepare returns the next state and its stored form */
  private beginSave(prepare: () => readonly [unknown, Uint8Array | undefined]): Promise<void> {
    if (this.endedBecause === undefined && (this.turn === 0 || this.saving !== undefined)) {
      const rule = this.turn === 0 ? 'can save only while it runs a call' : 'must await each save before the next';
      return Promise.reject(new RpcError('FAILED_PRECONDITION', `${this.title} ${rule}`));
    }
    const saving = this.write(prepare);
    this.saving = saving;
    const onEnd = (): void => {
      this.saving = undefined;
    };
    saving.then(onEnd, onEnd);
    return saving;
  }

  private async write(prepare: () => readonly [unknown, Uint8Array | undefined]): Promise<void> {
    const { store, token, host } = this.shard;
    if (this.endedBecause !== undefined) throw this.lost();
    const [state, stored] = prepare();
    try {
      if (!(await store.save(this.key, stored, token))) this.shard.drop('the store has rejected its fencing token');
    } catch (err) {
      if (err instanceof RpcError && !err.maybeExecuted) throw err;
      host.worker.logger.warn({ actor: this.title, err }, 'the outcome of a save is unknown');
      this.deactivate('the outcome of its save is unknown');
      this.shard.taint();
    }
    if (this.endedBecause !== undefined) throw this.lost();
    this.state = state;
    for (const subscriber of this.subscribers ?? []) subscriber.notify();
  }
}

/** The error of a save or nested call may report that nothing was executed, but the handler may have saved earlier. */
function afterHandler(error: unknown): unknown {
  return error instanceof RpcError && error.reason !== 'APPLICATION' ? error.asMaybeExecuted() : error;
}
