/** A service whose uploads fail, and calls to it that every kind of caller makes. Pools load this module too. */
import { Readable } from 'node:stream';
import * as v from 'valibot';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  RpcError,
  reopenable,
  unary,
  withErrors,
} from '../../../src/index.js';
import type { Messages } from '../../../src/rpc/index.js';

export const Rows = defineService('rows', {
  /** Counts the rows. The rows `busy` and `wrong` fail it, the former with a retryable error. */
  count: withErrors(clientStream<string, number>(), { UNAVAILABLE: v.object({ row: v.string() }) }),
  echo: bidiStream<string, string>(),
});

export const Relay = defineService('relay', {
  /** Returns {@link outcomesOf} its nested calls. */
  outcomes: unary<null, Record<string, string>>(),
  /** Uploads a generator to no worker, and passes the error on. */
  passOn: unary<null, number>(),
});

export const rows = implement(Rows, {
  count: async (input) => (await Array.fromAsync(checked(input))).length,
  echo: checked,
});

export const relay = implement(Relay, {
  outcomes: (_, { client }) => outcomesOf(client.service(Rows), NOWHERE),
  passOn: (_, { client }) => client.service(Rows).count(convert(['a']), NOWHERE),
});

export const NOWHERE = { filter: 'zone=none' };

async function* checked(input: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const row of input) {
    if (row === 'busy') throw new RpcError('UNAVAILABLE', 'busy', { retryable: true, details: { row } });
    if (row === 'wrong') throw new RpcError('NOT_FOUND', 'wrong');
    yield row;
  }
}

export async function* convert(source: Messages): AsyncGenerator<string> {
  for await (const row of source) yield String(row);
}

const ONE_SHOT: Record<string, (list: string[]) => Messages> = {
  generator: convert,
  'Iterator.map': (list) => list.values().map(String),
  'Node.js stream': (list) => Readable.from(list),
  'web stream': (list) => ReadableStream.from(list),
  'async iterable': (list) => ({ [Symbol.asyncIterator]: () => convert(list) }),
};
const REPEATABLE: typeof ONE_SHOT = {
  array: (list) => list,
  Set: (list) => new Set(list),
  reopenable: (list) => reopenable(() => convert(list)),
};

interface RowsClient<Options> {
  count(input: never, options?: Options): Promise<number>;
  echo(input: never, options?: Options): AsyncIterable<string>;
}

/** Makes both calls with each kind of input, which begins with the row `busy`, and describes their errors. */
export async function outcomesOf<Options>(client: RowsClient<Options>, options?: Options) {
  const outcomes: Record<string, string> = {};
  for (const [name, open] of Object.entries({ ...ONE_SHOT, ...REPEATABLE })) {
    const input = () => open(['busy', 'a']) as never;
    outcomes[`count ${name}`] = await client.count(input(), options).then(String, summaryOf);
    outcomes[`echo ${name}`] = await Array.fromAsync(client.echo(input(), options)).then(String, summaryOf);
  }
  return outcomes;
}

/** What {@link outcomesOf} returns if each call fails with a retryable `UNAVAILABLE`. */
export function expectedOutcomes(reason: string, maybeExecuted: boolean): Record<string, string> {
  const original = { code: 'UNAVAILABLE', reason, retryable: true, maybeExecuted };
  const consumed = { ...original, reason: 'INPUT_CONSUMED', retryable: false, cause: original };
  const entries = Object.keys({ ...ONE_SHOT, ...REPEATABLE }).flatMap((name) =>
    ['count', 'echo'].map((method) => [`${method} ${name}`, summaryOf(name in ONE_SHOT ? consumed : original)]),
  );
  return Object.fromEntries(entries);
}

export function summaryOf(error: unknown): string {
  const { code, reason, retryable, maybeExecuted, cause } = error as RpcError;
  const own = `${code} ${reason} retryable=${retryable} maybeExecuted=${maybeExecuted}`;
  return reason === 'INPUT_CONSUMED' ? `${own}, caused by ${summaryOf(cause)}` : own;
}
