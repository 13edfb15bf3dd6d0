import { types } from 'node:util';
import { type ContextClient, scatterOf, serviceScatter, TargetCalls } from '../../client/index.js';
import {
  type CallContext,
  type Caller,
  type CallerLifetime,
  type CallPeer,
  type ClientRequest,
  type ClusterCallOptions,
  failedStream,
  isCollection,
  isReopenable,
  JOB_ATTEMPT,
  MessageSource,
  type Messages,
  type MethodErrors,
  type MethodRef,
  messagesOf,
  ownStream,
  remainingMs,
  serviceClient,
  withMessages,
  withPropagatedHeaders,
  withShard,
} from '../../rpc/index.js';
import { systemClock } from '../../system/index.js';
import type { CallChannel } from './call-channel.js';
import type { ContextFacts, ContextPart } from './context-access.js';
import { PROXY } from './references.js';

/** Returns the context of a handler in a runner. Each member is created or fetched from the worker at its first use. */
export function handlerContext(
  channel: CallChannel,
  facts: string,
  leftMs: number | undefined,
  isBatch: boolean,
  index?: number,
): CallContext {
  const deadline = leftMs === undefined ? undefined : systemClock.nowMs() + leftMs;
  return new Proxy({ deadline } as CallContext, new LazyMembers(channel, facts, isBatch, index));
}

class LazyMembers implements ProxyHandler<CallContext> {
  private readonly channel: CallChannel;
  private readonly json: string;
  private readonly isBatch: boolean;
  /** Set for one call of a batch. */
  private readonly index: number | undefined;
  private facts: ContextFacts | undefined;
  private original: object | undefined;

  constructor(channel: CallChannel, json: string, isBatch: boolean, index: number | undefined) {
    this.channel = channel;
    this.json = json;
    this.isBatch = isBatch;
    this.index = index;
  }

  get(context: CallContext, name: string | symbol): unknown {
    if (name in context) return Reflect.get(context, name);
    if (this.has(context, name)) {
      Reflect.set(context, name, this.create(context, name as string));
      return Reflect.get(context, name);
    }
    if (name !== PROXY && (typeof name === 'symbol' || name === 'then')) return undefined;
    // The remaining members, and those that an interceptor has added.
    this.original ??= this.fetch<object>('context');
    return name === PROXY ? this.original : Reflect.get(this.original, name);
  }

  has(context: CallContext, name: string | symbol): boolean {
    return name in context || MEMBERS.has(name) || (this.isBatch && name === 'calls');
  }

  ownKeys(context: CallContext): (string | symbol)[] {
    const take = (name: string | symbol) => Reflect.set(context, name, this.get(context, name));
    try {
      for (const name of MEMBERS) take(name);
      for (const name of this.fetch<string[]>('keys')) take(name);
    } catch {
      // Nothing can be fetched once the call has ended, but a handler may still copy its context then.
    }
    return Reflect.ownKeys(context);
  }

  private create({ deadline }: CallContext, name: string): unknown {
    const { channel } = this;
    switch (name) {
      case 'signal':
        return this.index === undefined ? channel.signal : this.fetch(name);
      case 'remainingMs':
        return () => remainingMs(deadline, systemClock);
      case 'client':
        return threadClient(this.fetch<ContextClient>(name), { clock: systemClock, ended: channel.signal }, deadline);
      case 'drainSignal':
      case 'values':
        return this.fetch(name);
      case 'calls':
        return this.fetch<[string, number | undefined][]>(name).map(([facts, leftMs], index) =>
          handlerContext(channel, facts, leftMs, false, index),
        );
    }
    this.facts ??= JSON.parse(this.json) as ContextFacts;
    const { peer, headers, jobAttempt } = this.facts;
    if (name === 'headers' && jobAttempt !== undefined) return { ...headers, [JOB_ATTEMPT]: jobAttempt };
    if (name !== 'peer') return this.facts[name as keyof ContextFacts];
    const may = (permission: string) => this.fetch<CallPeer>('peer').may(permission);
    const demand = (permission: string) => this.fetch<CallPeer>('peer').demand(permission);
    return { may, demand, ...peer };
  }

  private fetch<Part>(part: ContextPart): Part {
    return this.channel.use({ target: undefined, args: [part, this.index] }) as Part;
  }
}

/** Schemas and synchronous generators cannot be passed to the main thread, so typed clients are created here. */
function threadClient(
  client: ContextClient,
  lifetime: CallerLifetime,
  handlerDeadlineMs: number | undefined,
): ContextClient {
  // The methods of a proxy are bound to it.
  const { unary, serverStream, clientStream, bidiStream, callWorker, callAllWorkers, gather } = client;
  const caller: Caller<ClusterCallOptions> = {
    unary: async (method, input, options) =>
      await unary(withoutSchemas(withShard(method, input)), input, withoutCopy(options)),
    serverStream: (method, input, options = {}) =>
      replies(lifetime, { method, input, options }, (owned) =>
        serverStream(withoutSchemas(withShard(method, input)), input, withoutCopy(owned.options)),
      ),
    clientStream: async (method, input, options = {}) =>
      await ownStream(
        lifetime,
        { method, input, options },
        async (owned) =>
          await clientStream(withoutSchemas(method), forMainThread(owned.input), withoutCopy(owned.options)),
      ),
    bidiStream: (method, input, options = {}) =>
      replies(lifetime, { method, input, options }, (owned) =>
        bidiStream(withoutSchemas(method), forMainThread(owned.input), withoutCopy(owned.options)),
      ),
  };
  const own: Partial<ContextClient> = {
    service: (service) => serviceClient(service, caller),
    all: (service) =>
      serviceScatter(service, (method, input, options) => gather(withoutSchemas(method), input, withoutCopy(options))),
    scatter: (targets, options, call) => {
      const scope = { clock: lifetime.clock, classTimeoutsMs: client.classTimeoutsMs, handlerDeadlineMs };
      return scatterOf(() => new TargetCalls(scope, targets, options, call));
    },
    callWorker: (method, input, filter, options) => callWorker(method, input, filter, withoutCopy(options)),
    callAllWorkers: (method, input, filter, options) => callAllWorkers(method, input, filter, withoutCopy(options)),
  };
  return Object.defineProperties(client, Object.getOwnPropertyDescriptors({ ...caller, ...own }));
}

/** A handler's copy of its context cannot be passed to the main thread, so the options take over what the copy may have changed. */
function withoutCopy(given: ClusterCallOptions | undefined): ClusterCallOptions | undefined {
  if (given?.context == null || types.isProxy(given.context)) return given;
  const { context, ...options } = given;
  const signal = AbortSignal.any([context.signal, options.signal ?? context.signal]);
  return { ...options, signal, headers: withPropagatedHeaders(context, options.headers) };
}

/** The main thread could call `shardOf` only asynchronously, so the shard of an actor's call has to be known by now. */
function withoutSchemas({ definition: given, ...method }: MethodRef): MethodRef {
  const {
    input: _input,
    output: _output,
    shardOf: _shardOf,
    streamRequest: _request,
    declaredErrors: _errors,
    ...definition
  } = given as MethodRef['definition'] & Partial<MethodErrors>;
  return { ...method, definition };
}

/** Makes the call immediately, so that its input is captured. An error surfaces when the replies are read. */
function replies(
  lifetime: CallerLifetime,
  request: ClientRequest<ClusterCallOptions>,
  call: (owned: ClientRequest<ClusterCallOptions>) => AsyncIterable<unknown>,
): AsyncIterable<unknown> {
  return ownStream(lifetime, request, (owned) => {
    try {
      return asStream(call(owned));
    } catch (error) {
      return failedStream(error);
    }
  }) as AsyncIterable<unknown>;
}

/** An array or a `Set` is copied as it is now; other inputs are read as the call proceeds. */
function forMainThread(input: unknown): Messages {
  const messages = messagesOf(input);
  if (isCollection(messages) || isReopenable(messages)) return input as Messages;
  return withMessages(input, new MessageSource(messages)) as Messages;
}

async function* asStream(inputs: Messages): AsyncGenerator<unknown> {
  yield* inputs;
}

const FACTS: (keyof ContextFacts)[] = [
  'method',
  'headers',
  'remote',
  'protocol',
  'earlyData',
  'fairnessKey',
  'propagateHeaders',
  'peer',
];
const MEMBERS = new Set<string | symbol>([...FACTS, 'signal', 'remainingMs', 'client', 'values', 'drainSignal']);
