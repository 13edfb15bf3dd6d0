import { types } from 'node:util';
import { offAbort, onAbort, RpcError } from '../../base/index.js';
import { MetadataEntry, MetadataLeadership, MetadataLease, MetadataLock, MetadataWatch } from '../../metadata/index.js';
import { fromWire, isData, type PackedError, packError, toWire, unpackError } from './values.js';

/** Marks an object that stays in the main thread although it could be copied. */
export class Shared {
  readonly value: object;

  constructor(value: object) {
    this.value = value;
  }
}

/** What is sent for a value that is not plain data. */
export type Reference =
  | { readonly kind: 'error'; readonly error: PackedError }
  | { readonly kind: 'wire' | 'entry'; readonly bytes: Uint8Array }
  | { readonly kind: 'symbol'; readonly key: string }
  /** `own` is a value of the receiver, whose proxy the sender has passed back. */
  | { readonly kind: 'own' | 'function' | 'promise' | 'stream'; readonly id: number }
  | { readonly kind: 'signal'; readonly id: number; readonly reason: PackedError | undefined }
  | { readonly kind: 'object'; readonly id: number; readonly members: readonly Member[] };

interface Member {
  readonly name: string;
  readonly isMethod: boolean;
  readonly enumerable: boolean;
}

/** Reads a member of a value (no `args`), calls a member, or calls the value itself (no `member`). */
export interface Use {
  readonly target: unknown;
  readonly member?: string;
  readonly args?: readonly unknown[];
}

/** The link to the other thread. */
export interface Peer {
  readonly isMain: boolean;
  newId(): number;
  /** Returns the result in the handler's thread, and a promise of it in the main thread. */
  use(use: Use): unknown;
  /** Sends the outcome of a promise, for which the other side has called `expect`. */
  settle(id: number, promise: PromiseLike<unknown>): void;
  expect(id: number): Promise<unknown>;
  abort(id: number, reason: unknown): void;
  drop(id: number): void;
  /** Handles new messages of the main thread immediately. */
  poll(): void;
}

/** The values that one end of a link exposes by reference, and its proxies for those of the other end. */
export class References {
  private readonly peer: Peer;
  private readonly lent = new Map<number, object>();
  /** Objects that are never copied, even when a method returns them, as `Map.set` does. */
  private readonly shared = new WeakSet<object>();
  private readonly proxies = new WeakMap<object, number>();
  /** Keeps `lent` at the other end small during a long stream. */
  private readonly unreachable = new FinalizationRegistry<number>((id) => this.peer.drop(id));
  private readonly lentSignals = new Map<AbortSignal, { readonly id: number; readonly listener: () => void }>();
  private readonly mirrors = new Map<number, AbortController>();

  constructor(peer: Peer) {
    this.peer = peer;
  }

  /** `undefined` for plain data. @throws RpcError `INPUT_INVALID` for a value that cannot be passed */
  readonly describe = (value: object | symbol): Reference | undefined => {
    if (typeof value === 'symbol') return describeSymbol(value);
    const id = this.proxies.get(value);
    if (id !== undefined) return { kind: 'own', id };
    if (value instanceof Shared) return this.share(value.value);
    if (this.shared.has(value)) return this.share(value);
    if (isData(value)) return undefined;
    if (value instanceof Error || types.isNativeError(value)) return { kind: 'error', error: packError(value) };
    if (value instanceof AbortSignal) return this.lendSignal(value);
    if (value instanceof MetadataEntry) return { kind: 'entry', bytes: toWire({ ...value }, 'entry') };
    if (typeof value === 'function') return { kind: 'function', id: this.lend(value) };
    if (types.isPromise(value)) return this.lendPromise(value);
    if (this.peer.isMain) return this.share(value);
    if (Symbol.asyncIterator in value) {
      return { kind: 'stream', id: this.lend((value as AsyncIterable<unknown>)[Symbol.asyncIterator]()) };
    }
    // A class instance in a handler's message: the main thread receives what a remote caller would.
    return { kind: 'wire', bytes: toWire(value, 'a value in the message') };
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
        return this.lent.get(reference.id);
      case 'promise':
        return this.peer.expect(reference.id);
      case 'signal':
        return this.mirror(reference.id, reference.reason);
      case 'function': {
        const target: object = (...args: unknown[]) => this.peer.use({ target, args });
        return this.register(target, reference.id);
      }
      case 'stream':
        return Object.assign(this.proxy(reference.id, ITERATOR), { [Symbol.asyncIterator]: returnThis });
      case 'object':
        return this.proxy(reference.id, reference.members);
    }
  };

  /** Performs an operation that the other end has requested through a proxy. */
  use({ target, member, args }: Use): unknown {
    const value: unknown = member === undefined ? target : Reflect.get(target as object, SYMBOLS.get(member) ?? member);
    if (args === undefined) return value;
    // An iterator need not have `return`.
    if (value === undefined && member === 'return') return { done: true };
    return Reflect.apply(value as () => unknown, target, args);
  }

  abort(id: number, reason: unknown): void {
    this.mirrors.get(id)?.abort(reason);
  }

  /** The other end's proxy with this id was garbage-collected. Held leases and locks are kept for {@link close}. */
  drop(id: number): void {
    const value = this.lent.get(id);
    if (!(isLeased(value) && value.isHeld)) this.lent.delete(id);
  }

  /**
   * Aborts the other end's `lost` signals for everything that {@link close} will release, because the handler may have
   * left code running.
   */
  announceLosses(): void {
    for (const value of this.lent.values()) {
      const signal = isLeased(value) && value.isHeld ? this.lentSignals.get(value.lost) : undefined;
      if (signal === undefined) continue;
      const reason = value instanceof MetadataLease ? 'KV_LEASE_UNKNOWN' : 'LOCK_LOST';
      this.peer.abort(signal.id, RpcError.of(reason, 'the call has ended, and in a thread its leases end with it'));
    }
  }

  close(): void {
    for (const [signal, { listener }] of this.lentSignals) offAbort(signal, listener);
    for (const value of this.lent.values()) this.discard(value);
    this.lent.clear();
  }

  /** Ends a lease, watch or stream that the handler cannot reach any more. A lock would otherwise be renewed forever. */
  discard(value: unknown): void {
    if (!this.peer.isMain) return;
    if (isLeased(value) || value instanceof MetadataWatch) value[Symbol.asyncDispose]().catch(() => undefined);
    else if (types.isGeneratorObject(value) && Symbol.asyncIterator in value) {
      Promise.resolve(value.return(undefined)).catch(() => undefined);
    }
  }

  private lend(value: object): number {
    const id = this.peer.newId();
    this.lent.set(id, value);
    return id;
  }

  private share(object: object): Reference {
    this.shared.add(object);
    return { kind: 'object', id: this.lend(object), members: membersOf(object) };
  }

  private lendPromise(promise: Promise<unknown>): Reference {
    const id = this.peer.newId();
    this.peer.settle(id, promise);
    return { kind: 'promise', id };
  }

  private lendSignal(signal: AbortSignal): Reference {
    let entry = this.lentSignals.get(signal);
    if (entry === undefined) {
      const id = this.peer.newId();
      entry = { id, listener: () => this.peer.abort(id, signal.reason) };
      this.lentSignals.set(signal, entry);
      onAbort(signal, entry.listener);
    }
    const { aborted, reason } = signal;
    const error = reason instanceof Error ? reason : RpcError.of('CANCELLED_BY_CALLER', String(reason));
    return { kind: 'signal', id: entry.id, reason: aborted ? packError(error) : undefined };
  }

  private mirror(id: number, reason: PackedError | undefined): AbortSignal {
    let controller = this.mirrors.get(id);
    if (controller === undefined) {
      controller = new AbortController();
      this.mirrors.set(id, controller);
      if (!this.peer.isMain) pollWhenRead(controller.signal, this.peer);
    }
    if (reason !== undefined) controller.abort(unpackError(reason));
    return controller.signal;
  }

  private proxy(id: number, members: readonly Member[]): object {
    const target = {};
    for (const { name: member, isMethod, enumerable } of members) {
      const access = isMethod
        ? { value: (...args: unknown[]) => this.peer.use({ target, member, args }) }
        : { get: () => this.peer.use({ target, member }) };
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
function pollWhenRead(signal: AbortSignal, peer: Peer): void {
  for (const name of ['aborted', 'reason', 'throwIfAborted']) {
    Object.defineProperty(signal, name, {
      get: () => {
        peer.poll();
        return Reflect.get(AbortSignal.prototype, name, signal);
      },
    });
  }
}

function membersOf(object: object): Member[] {
  const members = new Map<string, Member>();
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
  throw RpcError.of('INPUT_INVALID', `${String(symbol)} cannot be passed between threads: use a string or Symbol.for`);
}

function isLeased(value: unknown): value is MetadataLease | MetadataLock | MetadataLeadership {
  return value instanceof MetadataLease || value instanceof MetadataLock || value instanceof MetadataLeadership;
}

function returnThis(this: unknown): unknown {
  return this;
}

const ITERATOR = ['next', 'return'].map((name): Member => ({ name, isMethod: true, enumerable: false }));
/** The symbols that can name a member, by their string form. */
const SYMBOLS: ReadonlyMap<string, symbol> = new Map(
  [Symbol.iterator, Symbol.asyncIterator, Symbol.asyncDispose].map((symbol) => [String(symbol), symbol]),
);
