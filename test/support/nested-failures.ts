/** The ways in which an operation of a handler can fail, and a service whose handlers of all kinds pass those errors on. */
import * as v from 'valibot';
import { defineActor } from '../../src/actors/index.js';
import type { RpcCode, RpcReason } from '../../src/base/index.js';
import {
  type BatchContext,
  batched,
  bidiStream,
  type CallContext,
  clientStream,
  defineService,
  implement,
  RpcError,
  serverStream,
  unary,
} from '../../src/index.js';
import { jobs } from '../../src/jobs/index.js';

/** The input of an outer call: its id, under which the runs are counted, and how its handler fails. */
export interface Order {
  readonly id: string;
  readonly failure: keyof typeof FAILURES | keyof typeof REJECTIONS;
}

const positive = v.pipe(v.number(), v.minValue(1));

export const Stock = defineService('stock', {
  /** Counts a run of an outer handler. */
  record: unary<string, null>(),
  busy: unary<null, null>(),
  secret: unary<null, null>(),
  checked: unary({ input: positive }),
  busyStream: serverStream<null, number>(),
  busyUpload: clientStream<number, null>(),
});

/** Its database is down. */
export const Account = defineActor('account', { credit: unary<null, null>() });

const Missing = defineService('missing', { get: unary<null, null>() });

export const Shop = defineService('shop', {
  unary: unary<Order, null>(),
  queued: unary<Order, null>({ concurrency: 1 }),
  batchItem: batched<Order, null>({ sizeMax: 2 }),
  wholeBatch: batched<Order, null>({ sizeMax: 2 }),
  serverStream: serverStream<Order, null>(),
  clientStream: clientStream<Order, null>(),
  bidiStream: bidiStream<Order, null>(),
});

type Context = CallContext | BatchContext;

interface Failure {
  /** What the outer caller gets. */
  readonly error: readonly [RpcCode, RpcReason];
  run(context: Context): unknown;
}

const BUSY = ['UNAVAILABLE', 'APPLICATION'] as const;
const FAILED = ['INTERNAL', 'HANDLER_FAILED'] as const;
const INVALID = ['INVALID_ARGUMENT', 'INPUT_INVALID'] as const;

/** Each error has `maybeExecuted: false`, although the handler has not stated that. */
export const FAILURES = {
  'its own demand': {
    error: ['PERMISSION_DENIED', 'FORBIDDEN'],
    run: async (context) => ('calls' in context ? context.calls[0]! : context).peer.demand('secret'),
  },
  'its own INPUT_INVALID': { error: INVALID, run: () => Promise.reject(RpcError.of('INPUT_INVALID', 'no')) },
  'its own error after a failed call': {
    error: ['PERMISSION_DENIED', 'FORBIDDEN'],
    run: ({ client }) =>
      client
        .service(Stock)
        .checked(-1)
        .catch((cause) => Promise.reject(RpcError.of('FORBIDDEN', 'no', { cause }))),
  },
  'a rejected call': { error: BUSY, run: ({ client }) => client.service(Stock).busy(null) },
  'a copy of its error': {
    error: BUSY,
    run: ({ client }) =>
      client
        .service(Stock)
        .busy(null)
        .catch((error: RpcError) => Promise.reject(error.copy({}, 'no stock'))),
  },
  'a new error with its fields': {
    error: BUSY,
    run: ({ client }) =>
      client
        .service(Stock)
        .busy(null)
        .catch(({ code, retryAfterMs: _, ...fields }: RpcError) =>
          Promise.reject(new RpcError(code, 'no stock', fields)),
        ),
  },
  'a rejected stream': { error: BUSY, run: ({ client }) => readAll(client.service(Stock).busyStream(null)) },
  'a rejected upload': { error: BUSY, run: ({ client }) => client.service(Stock).busyUpload([1]) },
  'a result of callAllWorkers': {
    error: BUSY,
    async run({ client }) {
      for (const result of await client.callAllWorkers('stock.busy', null)) if (!result.ok) throw result.error;
    },
  },
  'an actor that cannot load': { error: BUSY, run: ({ client }) => Account.at(client, 'a').credit(null) },
  'a missing worker': { error: BUSY, run: ({ client }) => client.service(Missing).get(null) },
  'a missing permission': {
    error: FAILED,
    run: ({ client }) => client.service(Stock).secret(null),
  },
  'a rejected input': { error: FAILED, run: ({ client }) => client.service(Stock).checked(-1) },
  'an unencodable input': { error: FAILED, run: ({ client }) => client.service(Stock).busy(Symbol() as never) },
  'an input that is no stream': { error: FAILED, run: ({ client }) => client.service(Stock).busyUpload(1 as never) },
  'an invalid option': {
    error: FAILED,
    run: ({ client }) => client.service(Stock).busy(null, { timeoutMs: 'soon' as never }),
  },
  'an invalid header': {
    error: FAILED,
    run: ({ client }) => readAll(client.service(Stock).busyStream(null, { headers: { a: 1 as never } })),
  },
  'an invalid filter': {
    error: FAILED,
    run: ({ client }) =>
      client
        .service(Stock)
        .busy(null, { filter: '((' })
        .catch((error) => Promise.reject(RpcError.from(error))),
  },
  'an aborted call': {
    error: BUSY,
    run: ({ client }) => client.service(Stock).busy(null, { signal: AbortSignal.abort(busyError()) }),
  },
  'a forbidden write': {
    error: FAILED,
    run: ({ client }) => client.metadata.put('k', 'v'),
  },
  'a forbidden lock': { error: FAILED, run: ({ client }) => client.metadata.lock('k') },
  'a forbidden watch': {
    error: FAILED,
    run: async ({ client }) => await readAll(await client.metadata.watch({ prefix: 'k' })),
  },
  'a forbidden job': {
    error: FAILED,
    run: ({ client }) => jobs(client).service(Missing).get(null),
  },
  'an invalid job id': {
    error: FAILED,
    run: ({ client }) =>
      jobs(client)
        .service(Stock)
        .busy.get({} as never),
  },
} satisfies Record<string, Failure>;

/** Errors that a handler creates to reject its own call. */
export const REJECTIONS = {
  'its own retryable error': { error: BUSY, run: () => Promise.reject(busyError()) },
} satisfies Record<string, Failure>;

/** Has an effect, and then fails. */
export async function fail({ id, failure }: Order, context: Context): Promise<null> {
  await context.client.service(Stock).record(id);
  await { ...FAILURES, ...REJECTIONS }[failure].run(context);
  return null;
}

export const shop = implement(Shop, {
  unary: fail,
  queued: fail,
  batchItem: (orders, context) =>
    Promise.all(orders.map((order) => fail(order, context).catch((error: Error) => error))),
  wholeBatch: (orders, context) => Promise.all(orders.map((order) => fail(order, context))),
  async *serverStream(order, context) {
    yield await fail(order, context);
  },
  async clientStream(orders, context) {
    for await (const order of orders) await fail(order, context);
    return null;
  },
  async *bidiStream(orders, context) {
    for await (const order of orders) yield await fail(order, context);
  },
});

export function busyError(): RpcError {
  return new RpcError('UNAVAILABLE', 'try later', { retryable: true, maybeExecuted: false });
}

export async function readAll(messages: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of messages);
}
