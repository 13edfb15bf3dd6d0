/** Makes the outer calls of `nested-failures.ts`, and checks how often their handlers run. */
import { expect } from 'chai';
import { implementActor } from '../../src/actors/index.js';
import type { RpcCode, RpcReason } from '../../src/base/index.js';
import { type ClusterClient, type Implementation, implement, RpcError } from '../../src/index.js';
import { Account, busyError, FAILURES, type Order, REJECTIONS, readAll, Shop, Stock } from './nested-failures.js';

export type OuterCall = (client: ClusterClient, order: Order) => Promise<unknown>;

export const SHOP_CALLS = {
  'a unary handler': (client, order) => client.service(Shop).unary(order),
  'a queued handler': (client, order) => client.service(Shop).queued(order),
  'an item of a batch': (client, order) => client.service(Shop).batchItem(order),
  'a whole batch': (client, order) => client.service(Shop).wholeBatch(order),
  'a server stream': (client, order) => readAll(client.service(Shop).serverStream(order)),
  'a client stream': (client, order) => client.service(Shop).clientStream([order]),
  'a bidirectional stream': (client, order) => readAll(client.service(Shop).bidiStream([order])),
} satisfies Record<string, OuterCall>;

/** What the handlers need, apart from the permissions of actors. */
export const NESTED_PERMISSIONS = ['call:stock.*', 'call:account.*'];

/** Serves the nested calls, and counts the runs of the outer handlers. */
export class NestedOutcomes {
  private readonly runs = new Map<string, number>();
  private lastId = 0;

  readonly services: readonly Implementation[] = [
    implement(Stock, {
      record: (id) => {
        this.runs.set(id, (this.runs.get(id) ?? 0) + 1);
        return null;
      },
      busy: reject,
      secret: (_, { peer }) => {
        peer.demand('secret');
        return null;
      },
      checked: () => null,
      busyStream: reject,
      busyUpload: reject,
    }),
    implementActor(Account, {
      state: () => 0,
      store: { load: disconnect, save: disconnect },
      handlers: { credit: () => null },
    }),
  ];

  /** Makes one call, which must fail. */
  async of(call: (order: Order) => Promise<unknown>, failure: Order['failure']): Promise<Outcome> {
    const id = String(++this.lastId);
    const error = await call({ id, failure }).then(
      () => expect.fail(`${failure} has not failed the call`),
      RpcError.from,
    );
    return { runs: this.runs.get(id) ?? 0, code: error.code, reason: error.reason, maybeExecuted: error.maybeExecuted };
  }

  /** Checks that each failure of an operation reaches the caller after one run, with `maybeExecuted`. */
  async expectOneRun(call: (order: Order) => Promise<unknown>, failures = NESTED, isRelayed = false): Promise<void> {
    const actual: Record<string, Outcome> = {};
    const expected: Record<string, Outcome> = {};
    for (const failure of failures) {
      const { error } = FAILURES[failure];
      const [code, reason] = isRelayed ? relayed(error) : error;
      actual[failure] = await this.of(call, failure);
      expected[failure] = { runs: 1, code, reason, maybeExecuted: true };
    }
    expect(actual).to.deep.equal(expected);
  }

  /** Checks that the handler's own rejections reach the caller unchanged, and that the retryable one runs `runs` times. */
  async expectRejections(call: (order: Order) => Promise<unknown>, runs: number): Promise<void> {
    for (const failure of Object.keys(REJECTIONS) as (keyof typeof REJECTIONS)[]) {
      const [code, reason] = REJECTIONS[failure].error;
      const expected = { runs: code === 'UNAVAILABLE' ? runs : 1, code, reason, maybeExecuted: false };
      expect(await this.of(call, failure), failure).to.deep.equal(expected);
    }
  }
}

interface Outcome extends Pick<RpcError, 'code' | 'reason' | 'maybeExecuted'> {
  readonly runs: number;
}

const NESTED = Object.keys(FAILURES) as readonly (keyof typeof FAILURES)[];

/** What a second handler makes of an error that it passes on. */
function relayed([code, reason]: readonly [RpcCode, RpcReason]): readonly [RpcCode, RpcReason] {
  if (reason === 'INPUT_INVALID' || code === 'PERMISSION_DENIED') return ['INTERNAL', 'HANDLER_FAILED'];
  return [code, reason === 'HANDLER_FAILED' ? 'APPLICATION' : reason];
}

function reject(): never {
  throw busyError();
}

function disconnect(): Promise<never> {
  return Promise.reject(new Error('connect ECONNREFUSED'));
}
