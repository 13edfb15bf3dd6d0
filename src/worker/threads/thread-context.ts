import type { ContextClient } from '../../client/index.js';
import {
  type CallContext,
  type Caller,
  type CallPeer,
  type ClusterCallOptions,
  failedStream,
  type Messages,
  type MethodRef,
  type Service,
  serviceClient,
} from '../../rpc/index.js';
import { systemClock } from '../../system/index.js';
import { ByReference } from './references.js';

/** The parts of a context that the main thread sends. */
export interface ContextParts {
  /** Arrives as a proxy. */
  readonly context: unknown;
  /** The members that the handler can read without waiting for the main thread. */
  readonly copied: Pick<CallContext, 'method' | 'headers' | 'remote' | 'earlyData' | 'signal' | 'peer'>;
  readonly remainingMs: number | undefined;
  readonly values: () => unknown;
}

/** Called in the main thread. */
export function contextParts(context: CallContext): ContextParts {
  const { method, headers, remote, earlyData, signal, peer: caller } = context;
  const { id, role, organizations = [], notAfterMs, fingerprint } = caller;
  const may = (permission: string) => caller.may(permission);
  const demand = (permission: string) => caller.demand(permission);
  const peer: CallPeer = { id, role, organizations, notAfterMs, fingerprint, may, demand };
  return {
    context: new ByReference(context),
    copied: { method, headers, remote, earlyData, signal, peer },
    remainingMs: context.remainingMs(),
    values: () => new ByReference(context.values),
  };
}

/** Called in the handler's thread. */
export function threadContext({ context: proxy, copied, remainingMs, values }: ContextParts): CallContext {
  const deadline = remainingMs === undefined ? undefined : systemClock.nowMs() + remainingMs;
  const mainClient = Object.getOwnPropertyDescriptor(proxy, 'client')?.get as () => ContextClient;
  let client: ContextClient | undefined;
  let sharedValues: unknown;
  return override(proxy as CallContext, {
    ...copied,
    deadline,
    remainingMs: () => (deadline === undefined ? undefined : Math.max(0, deadline - systemClock.nowMs())),
    get client() {
      client ??= threadClient(mainClient());
      return client;
    },
    get values() {
      sharedValues ??= values();
      return sharedValues;
    },
  });
}

/** Schemas and synchronous generators cannot be passed to the main thread, so typed clients are created here. */
function threadClient(client: ContextClient): ContextClient {
  // The methods of a proxy are bound to it.
  const { unary, serverStream, clientStream, bidiStream } = client;
  const caller: Caller<ClusterCallOptions> = {
    unary: async (method, input, options) => await unary(withoutSchemas(method), input, options),
    serverStream: (method, input, options) => replies(() => serverStream(withoutSchemas(method), input, options)),
    clientStream: async (method, inputs, options) =>
      await clientStream(withoutSchemas(method), forMainThread(inputs), options),
    bidiStream: (method, inputs, options) =>
      replies(() => bidiStream(withoutSchemas(method), forMainThread(inputs), options)),
  };
  return override(client, { ...caller, service: (service: Service) => serviceClient(service, caller) });
}

/** The functions of an actor method cannot be passed either, so its calls find their owner like calls by name. */
function withoutSchemas({ name, definition: given }: MethodRef): MethodRef {
  const { input: _input, output: _output, shardOf: _shardOf, resume: _resume, ...definition } = given;
  return { name, definition };
}

/** Makes the call immediately, so that its input is captured. An error surfaces when the replies are read. */
function replies(call: () => AsyncIterable<unknown>): AsyncGenerator<unknown> {
  try {
    return asStream(call());
  } catch (error) {
    return failedStream(error);
  }
}

/** An array is copied as it is now; other inputs are read as the call proceeds. */
function forMainThread(inputs: Messages): Messages {
  return Array.isArray(inputs) ? inputs : asStream(inputs);
}

async function* asStream(inputs: Messages): AsyncGenerator<unknown> {
  yield* inputs;
}

function override<Proxy extends object>(proxy: Proxy, members: object): Proxy {
  return Object.defineProperties(proxy, Object.getOwnPropertyDescriptors(members));
}
