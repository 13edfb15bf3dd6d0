/** The entry point of the threads of a pool. piscina calls `run` for each task. */
import { FlotillaError } from '../../base/index.js';
import { type CallContext, type Implementation, implement, type MethodKind } from '../../rpc/index.js';
import { exportedImplementations, isThreaded } from './in-threads.js';
import { ThreadChannel, type ThreadPort } from './thread-channel.js';
import { type ContextParts, threadContext } from './thread-context.js';
import { Transferred } from './values.js';

export interface Task {
  /** The URL of the module with the handlers. */
  readonly module: string;
  /** The channel of a call. Without it, the task only loads the module. */
  readonly channel?: ThreadPort;
  /** In shared memory: the thread sets it to 1 when it begins the task. */
  readonly begun?: Int32Array;
}

/** The kinds of the methods that the module implements, by service and method. */
export type Implemented = ReadonlyMap<string, ReadonlyMap<string, MethodKind>>;

/** Runs a handler. The thread offers this function when it is ready for the call. */
export type Handle = (service: string, method: string, input: unknown, context: ContextParts) => Promise<unknown>;

/** Resolves when the call has ended and the thread is free. */
export async function run({ module, channel: end, begun }: Task): Promise<Implemented | undefined> {
  if (begun !== undefined) Atomics.store(begun, 0, 1);
  loading ??= load(module);
  if (end === undefined) return new Map([...(await loading)].map(([name, found]) => [name, kindsOf(found)]));
  const services = await loading.catch(endThread);
  const channel = new ThreadChannel(end, 'handler');
  const handle: Handle = (service, method, input, parts) =>
    callHandler(services.get(service), method, input, threadContext(parts));
  channel.offer(handle);
  await channel.closed;
  return undefined;
}

async function load(module: string): Promise<ReadonlyMap<string, Implementation>> {
  const found = exportedImplementations(await import(module)).filter((item) => !isThreaded(item));
  return new Map(found.map(({ service, handlers }) => [service.name, implement(service, handlers as never)]));
}

/** A thread cannot import a module again after a failure, but its replacement can. */
function endThread(error: unknown): Promise<never> {
  return new Promise(() =>
    process.nextTick(() => {
      throw error;
    }),
  );
}

function kindsOf({ service }: Implementation): ReadonlyMap<string, MethodKind> {
  return new Map(Object.entries(service.methods).map(([name, { kind }]) => [name, kind]));
}

async function callHandler(
  implementation: Implementation | undefined,
  method: string,
  input: unknown,
  context: CallContext,
): Promise<unknown> {
  const handler = implementation?.handlers[method];
  if (handler === undefined) {
    throw new FlotillaError('SERVICE_INVALID', `the module has changed, and has no handler for ${context.method}`);
  }
  const kind = implementation?.service.methods[method]?.kind;
  const output = await handler(input, context);
  return kind === 'unary' || kind === 'clientStream'
    ? new Transferred(output)
    : Transferred.each(output as AsyncIterable<unknown>);
}

let loading: Promise<ReadonlyMap<string, Implementation>> | undefined;
