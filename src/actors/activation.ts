import {
  adoptError,
  clusterError,
  errorFields,
  FlotillaError,
  isOperationError,
  isPermanentRejection,
  type LoggedFailure,
  newFailureId,
  originOf,
  RpcError,
} from '../base/index.js';
import { chainOf } from '../client/index.js';
import { asRejection, type CallContext, callOf, copyInput, isThenable, queueTimerOf } from '../rpc/index.js';
import type { WorkerHost } from '../worker/index.js';
import { ActorHandle, type CopyObserver, type NextState } from './actor-handle.js';
import type { ActorMethod, ActorSettings } from './api.js';
import type { MailboxCall, Mailboxes, NewCall } from './mailboxes.js';
import type { ShardNeed } from './needs.js';
import { SaveResult } from './save-result.js';
import { Snapshot } from './state/index.js';
import { type ActorStore, decodeState, encodeState } from './store.js';
import type { HoldingStream, StreamDurations } from './stream-durations.js';

/** What the activations of one actor type on one worker share. */
export interface ActivationHost extends CopyObserver {
  readonly settings: ActorSettings;
  readonly worker: WorkerHost;
  /** The activations that wait for their state or for a handler, and since when. */
  readonly busy: Map<Activation, number>;
  readonly mailboxes: Mailboxes;
  readonly deadlocks: { arm(): void };
  readonly streamDurations: StreamDurations;
  /** The number of calls so far. */
  turns: number;
  /** When a backlog last yielded to the event loop. */
  yieldedAtMs: number;
  /** Resolves when the activation whose state has arrived last may continue. */
  lastLoad: Promise<void>;
  /** The number of sweeps for idle actors so far. */
  readonly sweeps: number;
}

/** The part of a `Shard` that an activation uses. */
export interface ActivationShard {
  readonly host: ActivationHost;
  readonly token: number;
  readonly store: ActorStore;
  readonly isHeld: boolean;
  readonly isOpen: boolean;
  require(need: ShardNeed): boolean;
  hold(stream: HoldingStream): void;
  letGo(stream: HoldingStream): void;
  isTooUrgentToWait(context: CallContext): boolean;
  forget(actor: Activation): void;
  countBusy(by: 1 | -1): void;
  taint(): void;
  drop(why: string): void;
}

export interface StateSubscriber {
  notify(): void;
  end(error: RpcError): void;
}

/**
 * One actor in memory, from the load of its state to its deactivation. An idle one has no timer, promise or mailbox.
 */
export class Activation {
  readonly key: string;
  readonly shard: ActivationShard;
  /** The fingerprint of the certificate whose call activated it. */
  readonly activatedBy: string;
  /** What the last save or successful call has left. */
  state: Snapshot = NOT_LOADED;
  /** Exists until the state is loaded. */
  loading: MailboxCall['answer'] | undefined = undefined;
  subscribers: Set<StateSubscriber> | undefined = undefined;
  /** The value of `host.sweeps` at the last use. */
  usedAt = 0;
  /** Why the actor was deactivated. */
  endedBecause: string | undefined = undefined;
  /** The handle of the running handler, which alone may save. */
  private handle: ActorHandle | undefined = undefined;
  private isBusy = false;
  /** The number of the running call; 0 without one. */
  private turn = 0;
  private running: MailboxCall['answer'] | undefined = undefined;
  /** Whether the last save of the running call has not succeeded. */
  private isUnsaved = false;
  /** The last save of the running call. */
  private lastSave: SaveResult | undefined = undefined;
  private failedSave: LoggedFailure | undefined;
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
    const loading = Promise.withResolvers<unknown>();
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
  call(method: ActorMethod, input: unknown, context: CallContext): unknown {
    if (this.isBusy) return this.enqueue({ method, input, context, answer: Promise.withResolvers() });
    const handle = new ActorHandle(this, method);
    const output = this.begin(handle, method, input, context);
    if (this.saving === undefined && !isThenable(output)) {
      this.endTurn(context);
      this.state = ActorHandle.close(handle, true);
      return output;
    }
    const answer = Promise.withResolvers<unknown>();
    void this.finish(handle, answer, output, context);
    return answer.promise;
  }

  save(handle: ActorHandle, prepare: () => NextState): Promise<void> {
    if (this.endedBecause === undefined && (this.handle !== handle || this.saving !== undefined)) {
      const rule =
        this.handle === handle ? 'must await each save before the next' : 'cannot save for a call that has ended';
      return Promise.reject(clusterError('FAILED_PRECONDITION', `${this.title} ${rule}`));
    }
    const saving = this.write(prepare);
    this.saving = saving;
    const onEnd = (): void => {
      this.saving = undefined;
    };
    saving.then(onEnd, onEnd);
    this.lastSave = SaveResult.of(saving);
    return this.lastSave;
  }

  encode(state: unknown): Uint8Array {
    return encodeState(state, this.shard.host.settings.version);
  }

  /** The state of an actor that has none stored. @throws FlotillaError `OPTION_INVALID` if no message can hold it */
  initialState(): Snapshot {
    const state = this.shard.host.settings.state(this.key);
    try {
      return new Snapshot(state);
    } catch (cause) {
      throw new FlotillaError('OPTION_INVALID', 'option state has returned a value that cannot be saved', { cause });
    }
  }

  /** Fails the calls that have not started. By default their clients retry them. */
  rejectWaiting(why: string, error?: RpcError): void {
    this.shard.host.mailboxes.reject(this, ({ method }) => {
      if (!method.isOfStream) return error ?? this.moved(why);
      // No client can retry the update of a stream, so it runs if it still can.
      return this.endedBecause === undefined ? undefined : this.lost();
    });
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
    return RpcError.of('ACTOR_LOST', `${this.title} was deactivated: ${this.endedBecause}`, this.failedSave);
  }

  moved(why: string): RpcError {
    return asRejection(RpcError.of('ACTOR_MOVED', `${this.title} is not active: ${why}`));
  }

  get title(): string {
    return `actor ${this.shard.host.settings.name} ${JSON.stringify(this.key)}`;
  }

  private enqueue(call: NewCall): Promise<unknown> {
    const { mailboxes, deadlocks } = this.shard.host;
    const chain = chainOf(call.context);
    if (chain.length > 0 && chain.includes(this.turnId)) {
      throw RpcError.of('ACTOR_CYCLE', `${this.title} waits for the call that calls its ${call.context.method}`);
    }
    if (chain.length > 0) deadlocks.arm();
    queueTimerOf(call.context)?.enter('its actor');
    mailboxes.add(this, call);
    return call.answer.promise;
  }

  private begin(handle: ActorHandle, method: ActorMethod, input: unknown, context: CallContext): unknown {
    const { host } = this.shard;
    host.turns += 1;
    this.turn = host.turns;
    this.usedAt = host.sweeps;
    this.isUnsaved = false;
    this.handle = handle;
    const record = callOf(context);
    if (record !== undefined) record.holder = this;
    record?.jobCall?.onStart();
    record?.queueTimer?.start();
    try {
      const { handler } = method;
      const output = handler(handle, input, context);
      return isThenable(output) ? output : replyOf(output);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** The actor does not wait for calls that are made later through `context.client`, so they cannot form a cycle. */
  private endTurn(context: CallContext): void {
    this.turn = 0;
    this.handle = undefined;
    const record = callOf(context);
    if (record !== undefined) record.holder = undefined;
  }

  private async finish(
    handle: ActorHandle,
    answer: MailboxCall['answer'],
    output: unknown,
    context: CallContext,
  ): Promise<void> {
    this.running = answer;
    this.setBusy();
    let hasFailed = false;
    let outcome: unknown;
    try {
      outcome = await output;
      if (isThenable(output)) outcome = replyOf(outcome);
    } catch (error) {
      [hasFailed, outcome] = [true, error];
    }
    this.endTurn(context);
    try {
      // The handler has not waited for its save.
      if (this.saving !== undefined || (!hasFailed && this.lastSave?.isObserved === false)) await this.lastSave;
    } catch (error) {
      [hasFailed, outcome] = [true, error];
    }
    if (!this.confirmOwnership()) [hasFailed, outcome] = [true, this.lost()];
    try {
      this.state = ActorHandle.close(handle, !hasFailed && !this.isUnsaved);
    } catch (error) {
      [hasFailed, outcome] = [true, error];
    }
    this.running = undefined;
    this.lastSave = undefined;
    if (hasFailed) answer.reject(afterHandler(outcome));
    else answer.resolve(outcome);
    if (this.shard.host.mailboxes.callsOf(this).length > 0) await this.yieldIfDue();
    this.runNext();
  }

  /** Queued calls run in microtasks, so a long backlog would block the event loop. */
  private yieldIfDue(): Promise<void> | undefined {
    const { host } = this.shard;
    const { clock } = host.worker;
    if (clock.defer === undefined || clock.nowMs() < host.yieldedAtMs + SLICE_MS) return undefined;
    return new Promise((resolve) =>
      clock.defer?.(() => {
        host.yieldedAtMs = clock.nowMs();
        resolve();
      }),
    );
  }

  private runNext(): void {
    const { mailboxes } = this.shard.host;
    const call = mailboxes.callsOf(this).length > 0 && this.confirmOwnership() ? mailboxes.takeNext(this) : undefined;
    if (call === undefined) this.setIdle();
    else call.scope.runInAsyncScope(() => this.runQueued(call));
  }

  private runQueued({ method, input, context, answer }: MailboxCall): void {
    const handle = new ActorHandle(this, method);
    void this.finish(handle, answer, this.begin(handle, method, input, context), context);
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

  private async readState(): Promise<Snapshot> {
    const { store, token, host } = this.shard;
    const stored = await store.load(this.key, token);
    // Many states arrive together. Their migrations and first calls must not block the renewal of the lease.
    host.lastLoad = host.lastLoad.then(() => this.yieldIfDue());
    await host.lastLoad;
    if (stored === undefined || stored === null) return this.initialState();
    const { version, state } = decodeState(stored);
    return new Snapshot(version === host.settings.version ? state : await this.migrate(state, version));
  }

  private async migrate(state: unknown, storedVersion: number): Promise<unknown> {
    const { settings, worker } = this.shard.host;
    const { version, migrate } = settings;
    const versions = `its state has version ${storedVersion}, and worker ${worker.id} has version ${version}`;
    const failure = (why: string, logged?: LoggedFailure): RpcError =>
      clusterError('FAILED_PRECONDITION', `${this.title}: ${versions}; ${why}`, {
        details: { storedVersion, version },
        ...logged,
      });
    if (storedVersion > version) {
      if (this.shard.require({ version: storedVersion })) throw RpcError.of('ACTOR_MOVED', versions);
      throw failure('start a worker with the newer code');
    }
    try {
      const migrated = await migrate?.(state, storedVersion, this.key);
      if (migrated === undefined && state !== undefined) throw new TypeError('migrate returned no state');
      return decodeState(encodeState(migrated)).state;
    } catch (err) {
      const logged = this.logFailure('error', 'the state of an actor could not be migrated', err, { storedVersion });
      throw failure('migrate failed, see the log of the worker', logged);
    }
  }

  private loadError(error: unknown): RpcError {
    const why = 'its state could not be loaded';
    const isOfStore = error instanceof RpcError;
    if (isOfStore && error.reason === 'APPLICATION') {
      // The application's store, or `migrate` above, has written it for the caller.
      const isWritten = !isOperationError(error) && originOf(error) !== 'exception';
      if (isWritten) return asRejection(error.copy({ maybeExecuted: false }));
    } else if (isOfStore && !isPermanentRejection(error)) return this.moved(`${why} (${error.reason})`);
    const logged = this.logFailure('error', 'the state of an actor could not be loaded', error);
    const retryable = isOfStore ? error.retryable : !(error instanceof FlotillaError);
    const finalCode = isOfStore ? 'INTERNAL' : 'FAILED_PRECONDITION';
    const message = `${this.title}: ${why}: see the log of the worker`;
    const options = { retryable, maybeExecuted: false, ...logged };
    return asRejection(clusterError(retryable ? 'UNAVAILABLE' : finalCode, message, options));
  }

  private logFailure(level: 'warn' | 'error', message: string, thrown: unknown, fields?: object): LoggedFailure {
    const { id, logger, random } = this.shard.host.worker;
    const failureId = newFailureId(random);
    logger[level]({ actor: this.title, ...fields, failureId, ...errorFields(thrown) }, message);
    return { failureId, failedNode: id };
  }

  private async write(prepare: () => NextState): Promise<void> {
    const { store, token } = this.shard;
    // The token would still match in a restored store, which has the claim of the backup.
    if (!this.confirmOwnership()) throw this.lost();
    this.isUnsaved = true;
    const next = prepare();
    try {
      if (!(await store.save(this.key, next.stored, token)))
        this.shard.drop('the store has rejected its fencing token');
    } catch (err) {
      if (err instanceof RpcError && !err.maybeExecuted) throw adoptError(err);
      this.failedSave = this.logFailure('warn', 'the outcome of a save is unknown', err);
      this.deactivate('the outcome of its save is unknown');
      this.shard.taint();
    }
    if (this.endedBecause !== undefined) throw this.lost();
    this.isUnsaved = false;
    this.state = next.snapshot;
    next.onSaved();
    for (const subscriber of this.subscribers ?? []) subscriber.notify();
  }
}

/** A copy, because an interceptor may change the reply, and the parts of the state in it are read-only by then. */
export function replyOf(output: unknown): unknown {
  return copyInput('unary', output);
}

/** The error of a save or nested call may report that nothing was executed, but the handler may have saved earlier. */
function afterHandler(error: unknown): unknown {
  return error instanceof RpcError && error.reason !== 'APPLICATION' ? error.asMaybeExecuted() : error;
}

const SLICE_MS = 5;
const NOT_LOADED = new Snapshot(undefined);
