import { type MessagePort, receiveMessageOnPort } from 'node:worker_threads';
import { deferred, RpcError } from '../../base/index.js';
import { type OtherThread, type ProxyOperation, type Reference, References } from './references.js';
import { activeTrace, type TraceCarrier, withinTrace } from './trace.js';
import { type Packed, pack, unpack } from './values.js';

/** One end of the channel of a call. */
export interface ThreadPort {
  readonly port: MessagePort;
  /** In shared memory: the number of messages that the main thread has posted. */
  readonly posted: Int32Array;
}

/** The `value` of a `use` is its `Use`; that of `resolve`, `reject` and `abort` is the result or the reason. */
interface ThreadMessageHead {
  readonly type: 'use' | 'resolve' | 'reject' | 'abort' | 'drop' | 'close';
  readonly id: number;
  readonly trace?: TraceCarrier | undefined;
}

interface PendingResult {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

/**
 * Connects the main thread with the thread that runs one call. Plain data is copied, and other values are accessed
 * through proxies.
 *
 * The handler's thread waits synchronously for each use of an object in the main thread, so that getters and
 * synchronous methods work; a method's promise is returned without waiting for it. The main thread never waits:
 * functions of the handler's thread return promises there.
 */
export class ThreadChannel implements OtherThread {
  /** The value that the other side has passed to {@link offer}. */
  readonly offered: Promise<unknown>;
  /** Resolves when either side has closed the channel. */
  readonly closed: Promise<void>;
  readonly isMain: boolean;
  private readonly end: ThreadPort;
  private readonly references: References;
  private readonly waiters = new Map<number, PendingResult>();
  private readonly closing = deferred<void>();
  private closeReason: unknown;
  private lastId = OFFER_ID;
  private seen = 0;

  constructor(end: ThreadPort, side: 'main' | 'handler') {
    this.end = end;
    this.isMain = side === 'main';
    this.references = new References(this);
    this.closed = this.closing.promise;
    this.offered = this.expect(OFFER_ID);
    end.port.on('message', this.receive);
  }

  offer(value: unknown): void {
    this.post({ type: 'resolve', id: OFFER_ID }, value);
  }

  /** Rejects everything that waits for the other side, and releases what that side holds. Idempotent. */
  close(reason?: unknown): void {
    if (this.closeReason !== undefined) return;
    this.references.abortLostSignals();
    this.post({ type: 'close', id: 0 });
    this.closeReason = reason ?? RpcError.of('CLOSED', 'the call has ended, and in a thread its context ends with it');
    this.end.port.close();
    for (const waiter of this.waiters.values()) waiter.reject(this.closeReason);
    this.waiters.clear();
    this.references.close();
    this.closing.resolve();
  }

  /** Handles the messages that have arrived, without the event loop. */
  readMessages(): void {
    while (this.closeReason === undefined) {
      const next = receiveMessageOnPort(this.end.port);
      if (next === undefined) return;
      this.receive(next.message);
    }
  }

  // Peer

  /** The ids of the main thread are positive, and those of the handler's thread negative. */
  newId(): number {
    this.lastId += this.isMain ? 1 : -1;
    return this.lastId;
  }

  poll(): void {
    const posted = Atomics.load(this.end.posted, 0);
    if (posted === this.seen) return;
    this.seen = posted;
    this.readMessages();
  }

  use(use: ProxyOperation): unknown {
    const id = this.newId();
    if (!this.isMain) return this.useAndWait(id, use);
    const result = this.expect(id);
    try {
      this.post({ type: 'use', id, trace: activeTrace() }, use);
    } catch (error) {
      this.take(id)?.reject(error);
    }
    return result;
  }

  expect(id: number): Promise<unknown> {
    const result = deferred<unknown>();
    // Nobody awaits the result of a callback, and the end of a call must not become an unhandled rejection.
    result.promise.catch(() => undefined);
    if (this.closeReason === undefined) this.waiters.set(id, result);
    else result.reject(this.closeReason);
    return result.promise;
  }

  settle(id: number, promise: PromiseLike<unknown>): void {
    promise.then(
      (value) => this.reply('resolve', id, value),
      (error: unknown) => this.reply('reject', id, error),
    );
  }

  abort(id: number, reason: unknown): void {
    this.reply('abort', id, reason);
  }

  drop(id: number): void {
    this.post({ type: 'drop', id });
  }

  // Private

  private useAndWait(id: number, use: ProxyOperation): unknown {
    if (this.closeReason !== undefined) throw this.closeReason;
    this.post({ type: 'use', id, trace: activeTrace() }, use);
    let outcome = undefined as { readonly value: unknown; readonly isError: boolean } | undefined;
    const record = (isError: boolean) => (value: unknown) => {
      outcome = { value, isError };
    };
    this.waiters.set(id, { resolve: record(false), reject: record(true) });
    while (outcome === undefined) {
      Atomics.wait(this.end.posted, 0, this.seen);
      this.poll();
    }
    if (outcome.isError) throw outcome.value;
    return outcome.value;
  }

  private readonly receive = ([{ type, id, trace }, packed]: [ThreadMessageHead, Packed<Reference>]): void => {
    let value: unknown;
    try {
      value = unpack(packed, this.references.restore);
    } catch (error) {
      // The value exceeds a limit of the message decoder.
      if (type === 'use') this.reply('reject', id, error);
      else this.take(id)?.reject(error);
      return;
    }
    if (type === 'use') this.serve(id, () => withinTrace(trace, () => this.references.use(value as ProxyOperation)));
    else if (type === 'abort') this.references.abort(id, value);
    else if (type === 'drop') this.references.drop(id);
    else if (type === 'close') this.close();
    else this.take(id)?.[type](value);
  };

  private serve(id: number, run: () => unknown): void {
    // The handler may be on the stack, reading its signal or waiting for the main thread.
    if (!this.isMain) {
      this.settle(id, Promise.resolve().then(run));
      return;
    }
    try {
      this.reply('resolve', id, run());
    } catch (error) {
      this.reply('reject', id, error);
    }
  }

  private reply(type: 'resolve' | 'reject' | 'abort', id: number, value: unknown): void {
    try {
      this.post({ type, id }, value);
    } catch (thrown) {
      const { reason, message } = RpcError.from(thrown);
      const error = reason === 'INPUT_INVALID' ? RpcError.of('OUTPUT_INVALID', message) : thrown;
      this.post({ type: type === 'abort' ? type : 'reject', id }, error);
    }
  }

  private post(head: ThreadMessageHead, value?: unknown): void {
    if (this.closeReason !== undefined) {
      this.references.discard(value);
      return;
    }
    const { port, posted } = this.end;
    const transfer = new Set<ArrayBuffer>();
    const message = [head, pack(value, this.references.describe, transfer)];
    try {
      port.postMessage(message, [...transfer]);
    } catch {
      // WebAssembly memory and some addon memory cannot be transferred, only copied.
      port.postMessage(message);
    }
    if (!this.isMain) return;
    Atomics.add(posted, 0, 1);
    Atomics.notify(posted, 0);
  }

  private take(id: number): PendingResult | undefined {
    const waiter = this.waiters.get(id);
    this.waiters.delete(id);
    return waiter;
  }
}

const OFFER_ID = 0;
