/** Ends every kind of call in every way on a simulated cluster, and describes what can be observed. */
import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { isInternalError, operationError, Prng, pause, silentLogger } from '../../../src/base/index.js';
import {
  batched,
  bidiStream,
  type CallContext,
  type CallOptions,
  clientStream,
  defineService,
  implement,
  RpcError,
  serverStream,
  unary,
  type Worker,
  withRequest,
} from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { asRejection, callOf, type RpcServer, type ServerCall } from '../../../src/rpc/index.js';
import { SendQueue } from '../../../src/rpc/messages/flow/send-queue.js';
import { ConnectionCalls } from '../../../src/rpc/server/connection-calls.js';
import { jobCluster } from '../jobs/job-cluster.js';
import { replace } from '../mutation.js';

export const SECRET = 'wrong password';
const LARGE = new Prng('incompressible').bytes(100_000);
const MISMATCH = { issues: [{ message: 'no such item' }] };

type Sleep = (ms: number) => Promise<void>;

interface CallEvent {
  /** The result of a schema. By default, it accepts the message. */
  readonly input?: (sleep: Sleep) => unknown;
  readonly output?: (sleep: Sleep) => unknown;
  readonly handler?: (sleep: Sleep, context: CallContext) => unknown;
  /** What happens 100 ms after the call was made. */
  readonly interruption?: 'cancel' | 'deadline' | 'queueTimeout' | 'revoke';
  /** Creates a condition on the worker for the first 300 ms. Returns a function that ends it. */
  readonly condition?: () => () => void;
  /** The kinds of call to which it does not apply. */
  readonly except?: RegExp;
}

function raise(error: unknown = new Error(SECRET)): never {
  throw error;
}

const notFound = (): never => raise(new RpcError('NOT_FOUND', 'no such item', { details: { item: 7 } }));
const slow = (sleep: Sleep): Promise<void> => sleep(200);
/** The schema of a stream's messages must be synchronous. */
const ASYNCHRONOUS = { except: /clientStream|bidiStream/ };
const IN_BACKLOG = {
  condition: () => replace(ConnectionCalls.prototype, 'hasReplyBacklog', () => true),
  except: /batch|clientStream|bidiStream|job/,
};

export const EVENTS: Record<string, CallEvent> = {
  success: {},
  'the input does not match': { input: () => MISMATCH },
  'the input schema throws': { input: () => raise() },
  'the input schema rejects': { input: async () => raise() },
  'the input schema rejects after the deadline': {
    ...ASYNCHRONOUS,
    input: (sleep) => slow(sleep).then(() => raise()),
    interruption: 'deadline',
  },
  'the input schema raises an RpcError': { input: notFound },
  'the input schema raises an RpcError later': { input: async () => notFound() },
  'the input schema accepts later': { input: async () => ({ value: 1 }) },
  'the input schema asks for a retry, and then accepts': busyOnce(),
  'the input schema passes on the error of a nested call': {
    input: () => raise(operationError('METHOD_UNKNOWN', 'no worker serves stock.count')),
  },
  'the output does not match': { output: () => MISMATCH },
  'the output schema throws': { output: () => raise() },
  'the output schema rejects': { output: async () => raise() },
  'the output schema raises an RpcError': { output: notFound },
  'the output cannot be encoded': { handler: () => Symbol('reply') },
  'a getter of the output throws': {
    handler: () => Object.defineProperty({}, 'total', { enumerable: true, get: () => raise(new Error('no total')) }),
  },
  'a getter of the output raises an RpcError': {
    handler: () => Object.defineProperty({}, 'total', { enumerable: true, get: notFound }),
  },
  'the reply is large': { handler: () => LARGE, except: /job/ },
  'the reply is too large': { handler: () => new Uint8Array(2 ** 21), except: /job/ },
  'the handler throws': { handler: () => raise() },
  'the handler demands a permission': { handler: (_sleep, { peer }) => peer.demand('admin') },
  'a draining queue rejects the call': {
    handler: () => raise(asRejection(RpcError.of('DRAINING', 'the pool is closing', { retryable: false }))),
    except: /actor|job/,
  },
  'cancellation in the handler': { handler: slow, interruption: 'cancel' },
  'deadline in the handler': { handler: slow, interruption: 'deadline' },
  'cancellation in the input schema': {
    ...ASYNCHRONOUS,
    input: (sleep) => slow(sleep).then(() => ({ value: 1 })),
    interruption: 'cancel',
  },
  'cancellation in the backlog': { ...IN_BACKLOG, interruption: 'cancel' },
  'deadline in the backlog': { ...IN_BACKLOG, interruption: 'deadline' },
  'deadline in the backlog, with an invalid input': { ...IN_BACKLOG, input: () => MISMATCH, interruption: 'deadline' },
  'queueTimeoutMs in the backlog': { ...IN_BACKLOG, interruption: 'queueTimeout' },
  'revocation in the backlog': { ...IN_BACKLOG, interruption: 'revoke' },
  'the request cannot be decoded': {
    condition: truncateRequests,
    except: /clientStream|bidiStream|withRequest|job/,
  },
  'deadline while a large reply waits for room': {
    handler: () => new Uint8Array(2 * LARGE.length),
    condition: holdLargeReplies,
    interruption: 'deadline',
    except: /job/,
  },
};

function busyOnce(): CallEvent {
  let tries = 0;
  return {
    input: () => (++tries === 1 ? raise(RpcError.of('OVERLOADED', 'the catalogue is busy')) : { value: 1 }),
    condition() {
      tries = 0;
      return () => undefined;
    },
  };
}

function truncateRequests(): () => void {
  const { prototype } = ConnectionCalls;
  const { readMessage } = prototype;
  return replace(
    prototype,
    'readMessage',
    function truncated(this: ConnectionCalls, ...args: Parameters<typeof readMessage>) {
      if (isInternal(args[0].method)) return readMessage.apply(this, args);
      throw RpcError.of('MESSAGE_UNDECODABLE', 'truncated');
    },
  );
}

function isInternal(method: unknown): boolean {
  return String(method).startsWith('flotilla.');
}

function holdLargeReplies(): () => void {
  const restores = (['admits', 'add'] as const).map((name) => {
    const original = SendQueue.prototype[name];
    return replace(SendQueue.prototype, name, function held(this: SendQueue, ...args: [{ sizeBytes: number }]) {
      return args[0].sizeBytes < 2 * LARGE.length && Reflect.apply(original, this, args);
    });
  });
  return () => {
    for (const restore of restores) restore();
  };
}

/** Returns a line for each kind of call: the caller's result, the worker's log, and the changes of its metrics. */
export async function transcribe(event: CallEvent): Promise<Map<string, string>> {
  const { sim, worker, kinds, logged, state } = await start();
  const { admin } = sim.operator;
  const { interruption } = event;
  const row = new Map<string, string>();
  for (const [kind, call] of Object.entries(kinds)) {
    if (event.except?.test(kind)) continue;
    // Connections, slot exchanges and actors start with a first call.
    state.event = {};
    await sim.run(call({}));
    expect(state.hadStream, `whether ${kind} has a dedicated stream`).to.equal(!/small|job/.test(kind));
    state.event = event;
    logged.length = 0;
    const before = countsOf(worker);
    const controller = new AbortController();
    const endCondition = event.condition?.();
    const result = call({
      signal: controller.signal,
      timeoutMs: interruption === 'deadline' ? 100 : 5_000,
      ...(interruption === 'queueTimeout' ? { queueTimeoutMs: 100 } : {}),
    }).then(() => 'ok', describeError);
    await sim.advance(100);
    if (interruption === 'cancel') controller.abort();
    if (interruption === 'revoke') await sim.run(admin.setAccess('client:c1', []));
    await sim.advance(200);
    endCondition?.();
    const outcome = await sim.run(result);
    // The audit log reports a repeated entry after a second.
    await sim.advance(1_100);
    const changes = [...countsOf(worker)]
      .map(([name, count]) => [name, count - (before.get(name) ?? 0)] as const)
      .filter(([, change]) => change !== 0)
      .map(([name, change]) => (change === 1 ? name : `${name}*${change}`));
    row.set(kind, [outcome, logged.join(', ') || '-', changes.sort().join(' ') || '-'].join(' | '));
    if (interruption === 'revoke') {
      await sim.run(admin.setAccess('client:c1', PERMISSIONS));
      await sim.advance(200);
    }
  }
  return row;
}

const PERMISSIONS = ['call:*'];

async function start() {
  const sim = await jobCluster('call endings', 1, { rpc: { messageBytesMax: 2 ** 20 } });
  const state = { event: {} as CallEvent, hadStream: false };
  const sleep: Sleep = (ms) => pause(sim.cluster.clock, ms);
  const schemaOf = (side: 'input' | 'output') => {
    const validate = (value: unknown) => (state.event[side]?.(sleep) ?? { value }) as { value: unknown };
    return { '~standard': { version: 1 as const, vendor: 'test', validate } };
  };
  const schemas = { input: schemaOf('input'), output: schemaOf('output') };
  const Shop = defineService('shop', {
    unary: unary<unknown, unknown>(schemas),
    limited: unary<unknown, unknown>({ ...schemas, concurrency: 1 }),
    batch: batched<unknown, unknown>({ ...schemas, sizeMax: 4, waitMs: 1 }),
    serverStream: serverStream<unknown, unknown>(schemas),
    clientStream: clientStream<unknown, unknown>(schemas),
    bidiStream: bidiStream<unknown, unknown>(schemas),
    withRequest: withRequest(clientStream<unknown, unknown>({ output: schemas.output }), schemas.input),
  });
  const Cart = defineActor('cart', { add: unary<unknown, unknown>(schemas) });
  const handle = (_input: unknown, context: CallContext): unknown => {
    state.hadStream = (callOf(context) as ServerCall).hasStream;
    return state.event.handler?.(sleep, context) ?? 'done';
  };

  const logged: string[] = [];
  const log = (fields: object, message: string): void => {
    const { err } = fields as { err?: Error };
    logged.push(err === undefined ? message : `${message}: ${err.message}`);
  };
  const logger = { ...silentLogger, info: log, warn: log, error: log, child: () => logger };
  sim.cluster.logger = logger;
  await sim.run(sim.operator.admin.setAccess('worker:*', ['*']));
  await sim.run(sim.operator.admin.setAccess('client:c1', PERMISSIONS));
  const worker = sim.start(1, [
    implement(Shop, {
      unary: handle,
      limited: handle,
      batch: (inputs, { calls }) => Promise.all(calls.map((call) => handle(inputs, call))),
      async *serverStream(input, context) {
        yield handle(input, context);
      },
      clientStream: async (messages, context) => handle(await readAll(messages), context),
      async *bidiStream(messages, context) {
        yield handle(await readAll(messages), context);
      },
      withRequest: async ({ messages }, context) => handle(await readAll(messages), context),
    }),
    implementActor(Cart, { state: () => 0, handlers: { add: (_actor, input, context) => handle(input, context) } }),
  ]);
  await sim.advance(2_000);

  const shop = sim.client.service(Shop);
  const kinds: Record<string, (options: CallOptions) => Promise<unknown>> = {
    ...bySize('unary', (input, options) => shop.unary(input, options)),
    ...bySize('limited', (input, options) => shop.limited(input, options)),
    ...bySize('batch', (input, options) => shop.batch(input, options)),
    ...bySize('actor', (input, options) => Cart.at(sim.client, 'key').add(input, options)),
    serverStream: (options) => readAll(shop.serverStream(1, options)),
    clientStream: (options) => shop.clientStream([1], options),
    bidiStream: (options) => readAll(shop.bidiStream([1], options)),
    withRequest: (options) => shop.withRequest({ request: 1, messages: [1] }, options),
    async job({ signal, timeoutMs = 5_000 }) {
      const job = await jobs(sim.client).service(Shop).unary(1, { attempts: 1, timeoutMs });
      signal?.addEventListener('abort', () => void job.cancel());
      return job.result();
    },
  };
  return { sim, worker, kinds, logged, state };
}

function bySize(kind: string, call: (input: unknown, options: CallOptions) => Promise<unknown>) {
  return {
    [`small ${kind}`]: (options: CallOptions) => call(1, options),
    [`large ${kind}`]: (options: CallOptions) => call(LARGE, options),
  };
}

async function readAll(messages: AsyncIterable<unknown>): Promise<void> {
  for await (const _message of messages);
}

function describeError(error: RpcError): string {
  const flags = (['retryable', 'maybeExecuted', 'failureId', 'details'] as const).filter((flag) => error[flag]);
  const internal = isInternalError(error) ? ['internal'] : [];
  return [`${error.code}/${error.reason}`, JSON.stringify(error.message), ...flags, ...internal].join(' ');
}

/** Sums over the traffic classes, which depend on a request's size by design. */
function countsOf(worker: Worker): Map<string, number> {
  const counts = new Map<string, number>();
  const add = (name: string, value: number): void => void counts.set(name, (counts.get(name) ?? 0) + value);
  for (const { name, samples } of worker.metrics()) {
    for (const { part, labels, value } of samples) {
      if (/^(calls|refused)_/.test(name)) add(name.replace(/^calls_|_total$/g, ''), value);
      if (name !== 'server_call_duration_seconds' || part !== 'count') continue;
      // The cluster's own calls arrive at any time.
      if (isInternal(labels?.method)) for (const total of ['started', 'succeeded', 'handlerMs']) add(total, -value);
      else add(`duration{${labels?.code}}`, value);
    }
  }
  const { handlerLatency } = (worker as unknown as { server: RpcServer }).server;
  for (const { count } of Object.values(handlerLatency.snapshot())) add('handlerMs', count);
  return counts;
}
