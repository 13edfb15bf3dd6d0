import { types } from 'node:util';
import {
  formatPath,
  isError,
  offAbort,
  onAbort,
  operationError,
  type Path,
  RpcError,
  typeOf,
} from '../../base/index.js';
import { MetadataEntry, MetadataLeadership, MetadataLease, MetadataLock, MetadataWatch } from '../../metadata/index.js';
import { isCopiedAsFields, isReopenable, MessageSource, type Messages, reopenable } from '../../rpc/index.js';
import { fromWire, isData, type PackedError, packError, toWire, unpackError } from './values.js';

/** Marks an object that stays in the main thread although it could be copied. */
export class ByReference {
  readonly value: object;

  constructor(value: object) {
    this.value = value;
  }
}

/** The key under which an object in a runner returns the proxy that is sent in its place. */
export const PROXY = Symbol('proxy');

/** Whether a value is copied, in a channel that has no proxies yet. */
export function isPlainValue(value: object | symbol): boolean {
  return !types.isProxy(value) && isData(value);
}

/** Whether a runner sends only the fields of a class instance, as a message would. */
export function isSentAsFields(value: object): boolean {
  return !types.isProxy(value) && isCopiedAsFields(value) && !(value instanceof MetadataEntry);
}

/** What is sent for a value that is not plain data. */
export type Reference =
  | { readonly kind: 'error'; readonly error: PackedError }
  | { readonly kind: 'wire' | 'entry'; readonly bytes: Uint8Array }
  | { readonly kind: 'symbol'; readonly key: string }
  /** `own` is a value of the receiver, whose proxy the sender has passed back. */
  | { readonly kind: 'own' | 'function' | 'promise' | 'stream' | 'reopenable'; readonly id: number }
  | { readonly kind: 'signal'; readonly id: number; readonly reason: PackedError | undefined }
  | {
      readonly kind: 'object';
      readonly id: number;
      readonly members: readonly ProxyMember[];
      readonly isGenerator: boolean;
    };

interface ProxyMember {
  readonly name: string;
  readonly isMethod: boolean;
  readonly enumerable: boolean;
}

/** Reads a member of a value (no `args`), calls a member, or calls the value itself (no `member`). */
export interface ProxyOperation {
  readonly target: unknown;
  readonly member?: string;
  readonly args?: readonly unknown[];
}

/** The channel to the other thread. */
export interface OtherThread {
  readonly isMain: boolean;
  newId(): number;
  /** Returns the result in the handler's thread, and a promise of it in the main thread. */
  use(use: ProxyOperation): unknown;
  /** Sends the outcome of a promise, for which the other side has called `expect`. */
  settle(id: number, promise: PromiseLike<unknown>): void;
  expect(id: number): Promise<unknown>;
  abort(id: number, reason: unknown): void;
  drop(id: number): void;
  /** Handles new messages of the main thread immediately. */
  poll(): void;
}

/** The values that one end of a channel exposes by reference, and its proxies for those of the other end. */
export class References {
  private readonly other: OtherThread;
  private readonly exposed = new Map<number, object>();
  /** Objects that are never copied, even when a method returns them, as `Map.set` does. */
  private readonly shared = new WeakSet<object>();
  private readonly proxies = new WeakMap<object, number>();
  /** Keeps `exposed` at the other end small during a long stream. */
  private readonly unreachable = new FinalizationRegistry<number>((id) => this.other.drop(id));
  private readonly exposedSignals = new Map<AbortSignal, { readonly id: number; readonly listener: () => void }>();
  private readonly mirrors = new Map<number, AbortController>();
  /** The inputs that the main thread has opened and not finished. It cannot close them once the channel is closed. */
  private readonly openedInputs = new Set<MessageSource>();

  constructor(other: OtherThread) {
    this.other = other;
  }

  /** Whether an object is sent by reference although it may look like plain data. */
  has(value: object): boolean {
    return this.proxies.has(value) || this.shared.has(value);
  }

  /** `undefined` for plain data. @throws RpcError `INPUT_INVALID` for a value that cannot be passed */
  readonly describe = (value: object | symbol, path: Path): Reference | undefined => {
    if (typeof value === 'symbol') return describeSymbol(value);
    const id = this.proxies.get(types.isProxy(value) ? Reflect.get(value, PROXY) : value);
    if (id !== undefined) return { kind: 'own', id };
    if (value instanceof ByReference) return this.share(value.value);
    if (this.shared.has(value)) return this.share(value);
    if (isData(value)) return undefined;
    if (isError(value)) return { kind: 'error', error: packError(value) };
    if (value instanceof AbortSignal) return this.exposeSignal(value);
    if (value instanceof MetadataEntry) return { kind: 'entry', bytes: toWire({ ...value }, 'entry') };
    if (typeof value === 'function') return { kind: 'function', id: this.expose(value) };
    if (types.isPromise(value)) return this.exposePromise(value);
    // A proxy of a collection would have asynchronous methods, so that `has` would always seem true.
    const isCollection = Array.isArray(value) || types.isMap(value) || types.isSet(value);
    if (this.other.isMain) return isCollection ? undefined : this.share(value);
    if (isReopenable(value)) return { kind: 'reopenable', id: this.expose(() => this.openInput(value)) };
    if (Symbol.asyncIterator in value) {
      return { kind: 'stream', id: this.expose((value as AsyncIterable<unknown>)[Symbol.asyncIterator]()) };
    }
    // A class instance in a handler's message: the main thread receives what a remote caller would.
    return { kind: 'wire', bytes: toWire(value, formatPath('message', path)) };
  };

  readonly restore = (reference: Reference): unknown => {
    switch (reference.kind) {
      case 'error':
        return unpackError(reference.error);
      case 'wire':
        return fromWire(reference.bytes);
      case 'entry':
        return Object.assign(Object.create(MetadataEntry.prototype), fromWire(reference.bytes));
      case 'symbol':
        return Symbol.for(reference.key);
      case 'own':
        return this.exposed.get(reference.id);
      case 'promise':
        return this.other.expect(reference.id);
      case 'signal':
        return this.mirror(reference.id, reference.reason);
      case 'function': {
        const target: object = (...args: unknown[]) => this.other.use({ target, args });
        return this.register(target, reference.id);
      }
      case 'reopenable':
        return reopenable(this.restore({ kind: 'function', id: reference.id }) as () => Promise<Messages>);
      case 'stream':
        return Object.assign(this.proxy(reference.id, ITERATOR), GENERATOR_TAG, { [Symbol.asyncIterator]: returnThis });
      case 'object':
        return Object.assign(this.proxy(reference.id, reference.members), reference.isGenerator ? GENERATOR_TAG : {});
    }
  };

  /** Performs an operation that the other end has requested through a proxy. */
  use({ target, member, args }: ProxyOperation): unknown {
    const value: unknown = member === undefined ? target : Reflect.get(target as object, SYMBOLS.get(member) ?? member);
    if (args === undefined) return value;
    // An iterator need not have `return`.
    if (value === undefined && member === 'return') return { done: true };
    return Reflect.apply(value as () => unknown, target, args);
  }

  abort(id: number, reason: unknown): void {
    this.mirror(id);
    this.mirrors.get(id)?.abort(reason);
  }

  /** The other end's proxy with this id was garbage-collected. Held leases and locks are kept for {@link close}. */
  drop(id: number): void {
    const value = this.exposed.get(id);
    if (!(isLeased(value) && value.isHeld)) this.exposed.delete(id);
  }

  /**
   * Aborts the other end's `lost` signals for everything that {@link close} will release, because the handler may have
   * left code running.
   */
  abortLostSignals(): void {
    for (const value of this.exposed.values()) {
      const signal = isLeased(value) && value.isHeld ? this.exposedSignals.get(value.lost) : undefined;
      if (signal === undefined) continue;
      const reason = value instanceof MetadataLease ? 'KV_LEASE_UNKNOWN' : 'LOCK_LOST';
      this.other.abort(signal.id, RpcError.of(reason, 'the call has ended, and in a pool its leases end with it'));
    }
  }

  close(): void {
    for (const [signal, { listener }] of this.exposedSignals) offAbort(signal, listener);
    for (const value of this.exposed.values()) this.discard(value);
    this.exposed.clear();
    for (const input of this.openedInputs) void input.close();
  }

  /** Ends a lease, watch or stream that the handler cannot reach any more. A lock would otherwise be renewed forever. */
  discard(value: unknown): void {
    if (!this.other.isMain) return;
    if (isLeased(value) || value instanceof MetadataWatch) value[Symbol.asyncDispose]().catch(() => undefined);
    else if (isAsyncGenerator(value)) value.return(undefined).catch(() => undefined);
  }

  private expose(value: object): number {
    const id = this.other.newId();
    this.exposed.set(id, value);
    return id;
  }

  private openInput(input: Messages): MessageSource {
    for (const earlier of this.openedInputs) if (earlier.isFinished) this.openedInputs.delete(earlier);
    const source = new MessageSource(input);
    this.openedInputs.add(source);
    return source;
  }

  private share(object: object): Reference {
    this.shared.add(object);
    return {
      kind: 'object',
      id: this.expose(object),
      members: membersOf(object),
      isGenerator: isAsyncGenerator(object),
    };
  }

  private exposePromise(promise: Promise<unknown>): Reference {
    const id = this.other.newId();
    this.other.settle(id, promise);
    return { kind: 'promise', id };
  }

  private exposeSignal(signal: AbortSignal): Reference {
    let entry = this.exposedSignals.get(signal);
    if (entry === undefined) {
      const id = this.other.newId();
      entry = { id, listener: () => this.other.abort(id, signal.reason) };
      this.exposedSignals.set(signal, entry);
      onAbort(signal, entry.listener);
    }
    const { aborted, reason } = signal;
    const error = isError(reason) ? reason : RpcError.of('CANCELLED_BY_CALLER', String(reason));
    return { kind: 'signal', id: entry.id, reason: aborted ? packError(error) : undefined };
  }

  /** The local copy of a signal of the other end. */
  mirror(id: number, reason?: PackedError): AbortSignal {
    let controller = this.mirrors.get(id);
    if (controller === undefined) {
      controller = new AbortController();
      this.mirrors.set(id, controller);
      if (!this.other.isMain) pollWhenRead(controller.signal, this.other);
    }
    if (reason !== undefined) controller.abort(unpackError(reason));
    return controller.signal;
  }

  private proxy(id: number, members: readonly ProxyMember[]): object {
    const target = {};
    for (const { name: member, isMethod, enumerable } of members) {
      const access = isMethod
        ? { value: (...args: unknown[]) => this.other.use({ target, member, args }) }
        : { get: () => this.other.use({ target, member }) };
      Object.defineProperty(target, SYMBOLS.get(member) ?? member, { configurable: true, enumerable, ...access });
    }
    return this.register(target, id);
  }

  private register(proxy: object, id: number): object {
    this.proxies.set(proxy, id);
    this.unreachable.register(proxy, id);
    return proxy;
  }
}

/** Lets a handler that computes without `await` see the cancellation, although its event loop delivers no messages. */
function pollWhenRead(signal: AbortSignal, other: OtherThread): void {
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    Object.defineProperty(signal, name, {
      get: () => {
        other.poll();
        return Reflect.get(AbortSignal.prototype, name, signal);
      },
    });
  }
}

function membersOf(object: object): ProxyMember[] {
  const members = new Map<string, ProxyMember>();
  // Stops before `Object.prototype`.
  for (
    let at = object;
    at === object || Object.getPrototypeOf(at) !== null;
    at = Object.getPrototypeOf(at) ?? Object.prototype
  ) {
    for (const key of Reflect.ownKeys(at)) {
      const name = String(key);
      if (name === 'constructor' || members.has(name) || (typeof key === 'symbol' && !SYMBOLS.has(name))) continue;
      const { value, enumerable = false } = Object.getOwnPropertyDescriptor(at, key) ?? {};
      members.set(name, { name, isMethod: typeof value === 'function', enumerable });
    }
  }
  return [...members.values()];
}

function describeSymbol(symbol: symbol): Reference {
  const key = Symbol.keyFor(symbol);
  if (key !== undefined) return { kind: 'symbol', key };
  throw operationError(
    'INPUT_INVALID',
    `${String(symbol)} cannot be passed to or from a pool: use a string or Symbol.for`,
  );
}

function isLeased(value: unknown): value is MetadataLease | MetadataLock | MetadataLeadership {
  return value instanceof MetadataLease || value instanceof MetadataLock || value instanceof MetadataLeadership;
}

function isAsyncGenerator(value: unknown): value is AsyncGenerator<unknown> {
  return typeOf(value) === 'AsyncGenerator';
}

function returnThis(this: unknown): unknown {
  return this;
}

/** Like a generator, the proxy of a stream needs no closing until it is read: the end that has exposed the stream owns it. */
const GENERATOR_TAG = { [Symbol.toStringTag]: 'AsyncGenerator' };
const ITERATOR = ['next', 'return'].map((name): ProxyMember => ({ name, isMethod: true, enumerable: false }));
/** The symbols that can name a member, by their string form. */
const SYMBOLS: ReadonlyMap<string, symbol> = new Map(
  [Symbol.iterator, Symbol.asyncIterator, Symbol.asyncDispose].map((symbol) => [String(symbol), symbol]),
);
