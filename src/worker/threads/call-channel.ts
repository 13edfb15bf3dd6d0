import { describeThrown, operationError, type Path, RpcError } from '../../base/index.js';
import { asRejection, isBytes } from '../../rpc/index.js';
import type { CallMessage, CallStart, Link, SentValue } from './messages.js';
import { isPlainValue, isSentAsFields, type OtherThread, type ProxyOperation, References } from './references.js';
import { activeTrace, withinTrace } from './trace.js';
import { capturedValue, decodeValue, encodeValue } from './value-bytes.js';
import { pack, unpack } from './values.js';

interface PendingResult {
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

interface WorkerSide {
  /** Receives the outcome of the handler. */
  readonly output: PendingResult;
  /** Whether outputs may stay encoded, because the worker only sends them on. */
  readonly forwardsOutput: boolean;
  /** Returns the target of operations that name none. */
  access(): unknown;
}

/** The result of `next` in a handler's stream of outputs. Its message crosses alone, so that it can stay encoded. */
export class Yielded {
  readonly message: unknown;

  constructor(message: unknown) {
    this.message = message;
  }
}

/**
 * Connects the worker with the runner of one call. Plain data crosses as the bytes of a message. Any other value is cloned,
 * and what cannot be copied is accessed through proxies. A call that needs none of those takes one message in each direction.
 *
 * The runner waits synchronously for each use of an object in the worker, so that getters and synchronous methods work;
 * a method's promise is returned without waiting for it. The worker never waits: functions of the runner return
 * promises there.
 */
export class CallChannel implements OtherThread {
  readonly isMain: boolean;
  isClosed = false;
  private readonly link: Link<CallMessage | CallStart>;
  private readonly call: number;
  private readonly worker: WorkerSide | undefined;
  private readonly waiters = new Map<number, PendingResult>();
  private lazyReferences: References | undefined;
  private closeReason: unknown;
  private lastId = CALL_ID;

  /** @param worker missing in the runner */
  constructor(link: Link<CallMessage>, call: number, worker?: WorkerSide) {
    this.link = link;
    this.call = call;
    this.worker = worker;
    this.isMain = worker !== undefined;
    if (worker !== undefined) this.waiters.set(CALL_ID, worker.output);
  }

  /** The signal of the call, in the runner. */
  get signal(): AbortSignal {
    return this.references.mirror(CALL_ID);
  }

  /** Posts the message that `wrap` makes of a value. @throws RpcError if the value cannot be passed */
  send(value: unknown, wrap: (sent: SentValue) => CallMessage | CallStart): void {
    const describe = (item: object | symbol, path: Path) =>
      this.lazyReferences === undefined && isPlainValue(item) ? undefined : this.references.describe(item, path);
    const bytes = encodeValue(value, (object) => this.isCopied(object));
    this.link.post(wrap(bytes ?? pack(value, describe, this.link.sharesMemory)));
  }

  /** @throws RpcError `MESSAGE_UNDECODABLE` */
  unpack(sent: SentValue): unknown {
    if (isBytes(sent)) return decodeValue(sent);
    return unpack(sent, (reference) => this.references.restore(reference));
  }

  /** Sends the outcome of the handler. */
  finish(type: 'resolve' | 'reject' | 'undecodable', value: unknown): void {
    this.reply(type, CALL_ID, value);
  }

  /** Sends the results of a batch. One that cannot be passed is replaced by its error, and fails only its own call. */
  finishBatch(outputs: readonly unknown[]): void {
    const checked = (output: unknown): unknown => {
      try {
        pack(output, this.references.describe);
        return output;
      } catch (thrown) {
        return asOutputError(thrown);
      }
    };
    try {
      this.post('resolve', CALL_ID, outputs);
    } catch {
      this.finish('resolve', outputs.map(checked));
    }
  }

  /** Rejects everything that waits for the other side, and releases what that side holds. Idempotent. */
  close(reason?: unknown): void {
    if (this.isClosed) return;
    this.lazyReferences?.abortLostSignals();
    this.post('close', CALL_ID);
    this.closeReason = reason;
    this.release();
  }

  receive([type, , id, sent, trace]: CallMessage): void {
    if (this.isClosed) return;
    const isOutput = type === 'yield' || type === 'return' || (type === 'resolve' && id === CALL_ID);
    const staysEncoded = isOutput && this.worker?.forwardsOutput === true && isBytes(sent);
    let value: unknown;
    try {
      value = staysEncoded ? capturedValue(sent) : this.unpack(sent);
    } catch (error) {
      // The value exceeds a limit of the message decoder.
      if (type === 'use') this.reply('reject', id, error);
      else this.take(id)?.reject(error);
      return;
    }
    if (type === 'use') {
      const { target = this.worker?.access(), ...operation } = value as ProxyOperation;
      this.serve(id, () => withinTrace(trace, () => this.references.use({ target, ...operation })));
    } else if (type === 'abort') this.references.abort(id, value);
    else if (type === 'drop') this.references.drop(id);
    else if (type === 'yield') this.take(id)?.resolve({ done: false, value });
    else if (type === 'undecodable') this.take(id)?.reject(asRejection(value as RpcError));
    else if (type !== 'close') this.take(id)?.[type === 'reject' ? type : 'resolve'](value);
    if (type === 'close' || type === 'return') this.release();
  }

  // OtherThread

  /** The ids of the worker are positive, and those of the runner negative. */
  newId(): number {
    this.lastId += this.isMain ? 1 : -1;
    return this.lastId;
  }

  poll(): void {
    if (!this.isClosed) this.link.poll?.(false);
  }

  use(use: ProxyOperation): unknown {
    const id = this.newId();
    if (!this.isMain) return this.useAndWait(id, use);
    const result = this.expect(id);
    try {
      this.post('use', id, use);
    } catch (error) {
      this.take(id)?.reject(error);
    }
    return result;
  }

  expect(id: number): Promise<unknown> {
    const result = Promise.withResolvers<unknown>();
    // Nobody awaits the result of a callback, and the end of a call must not become an unhandled rejection.
    result.promise.catch(() => undefined);
    if (this.isClosed) result.reject(this.closedError());
    else this.waiters.set(id, result);
    return result.promise;
  }

  settle(id: number, promise: PromiseLike<unknown>): void {
    promise.then(
      (value) => (value instanceof Yielded ? this.reply('yield', id, value.message) : this.reply('resolve', id, value)),
      (error: unknown) => this.reply('reject', id, error),
    );
  }

  abort(id: number, reason: unknown): void {
    this.reply('abort', id, reason);
  }

  drop(id: number): void {
    this.post('drop', id);
  }

  // Private

  private get references(): References {
    this.lazyReferences ??= new References(this);
    return this.lazyReferences;
  }

  /** Whether the other side may get an object as a caller would get it in a message. */
  private isCopied(object: object): boolean {
    if (this.lazyReferences?.has(object) === true) return false;
    return isPlainValue(object) || (!this.isMain && isSentAsFields(object));
  }

  private release(): void {
    this.isClosed = true;
    for (const id of this.waiters.keys()) this.take(id)?.reject(this.closedError());
    this.lazyReferences?.close();
  }

  private closedError(): unknown {
    this.closeReason ??= RpcError.of('CLOSED', 'the call has ended, and in a pool its context ends with it');
    return this.closeReason;
  }

  private useAndWait(id: number, use: ProxyOperation): unknown {
    if (this.isClosed) throw this.closedError();
    this.post('use', id, use);
    let outcome = undefined as { readonly value: unknown; readonly isError: boolean } | undefined;
    const record = (isError: boolean) => (value: unknown) => {
      outcome = { value, isError };
    };
    this.waiters.set(id, { resolve: record(false), reject: record(true) });
    while (outcome === undefined) this.link.poll?.(true);
    if (outcome.isError) throw outcome.value;
    return outcome.value;
  }

  private serve(id: number, run: () => unknown): void {
    // The handler may be on the stack, reading its signal or waiting for the worker.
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

  private reply(type: CallMessage[0], id: number, value: unknown): void {
    try {
      this.post(type, id, value);
    } catch (thrown) {
      // What was thrown matters more than why it cannot be sent.
      const error = type === 'reject' ? new Error(describeThrown(value)) : asOutputError(thrown);
      this.post(type === 'abort' ? type : 'reject', id, error);
    }
  }

  private post(type: CallMessage[0], id: number, value?: unknown): void {
    if (this.isClosed) {
      this.references.discard(value);
      return;
    }
    // Packing the value can take an id, so this is evaluated afterwards.
    const isLast = (): boolean => type === 'resolve' && id === CALL_ID && this.lastId === CALL_ID;
    const trace = type === 'use' ? activeTrace() : undefined;
    this.send(value, (sent) => [isLast() ? 'return' : type, this.call, id, sent, trace]);
    if (isLast()) this.release();
  }

  private take(id: number): PendingResult | undefined {
    const waiter = this.waiters.get(id);
    this.waiters.delete(id);
    return waiter;
  }
}

function asOutputError(thrown: unknown): unknown {
  const { reason, message } = RpcError.from(thrown);
  return reason === 'INPUT_INVALID' ? operationError('OUTPUT_INVALID', message) : thrown;
}

/** The id of the handler's outcome and of the call's signal. */
export const CALL_ID = 0;
