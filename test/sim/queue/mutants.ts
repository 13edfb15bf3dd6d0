import { Rotation, type RpcError } from '../../../src/base/index.js';
import { CallLoop } from '../../../src/client/calls/call-loop.js';
import { KeyShares } from '../../../src/client/calls/queue/key-shares.js';
import { QueueEntry } from '../../../src/client/calls/queue/subqueue.js';
import type { RemoteWorker } from '../../../src/client/workers/remote-worker.js';
import { ANY_SLOT, SLOT_HEADER, type SlotRequest } from '../../../src/rpc/index.js';
import { ConnectionCalls } from '../../../src/rpc/server/connection-calls.js';
import { MethodCapacity } from '../../../src/rpc/server/method-slots.js';
import type { ServedMethod } from '../../../src/rpc/server/method-table.js';
import type { ServerCall } from '../../../src/rpc/server/server-call.js';
import { SlotDemands } from '../../../src/rpc/server/slot-demands.js';
import { SlotGrants } from '../../../src/rpc/server/slot-grants.js';
import { UnaryCalls } from '../../../src/rpc/server/unary-calls.js';
import { readCallHead } from '../../../src/rpc/wire/head-reader.js';
import { type Mutant, replace } from '../mutation.js';

export const QUEUE_MUTANTS: readonly Mutant[] = [
  {
    name: 'frees the slot of a cancelled call while its handler runs',
    breaks: /limits hold/,
    install: () =>
      around(ConnectionCalls, 'cancel', (calls: ConnectionCalls, proceed, callId: number) => {
        const { watched } = calls as unknown as { watched: Map<number, { call: ServerCall }> };
        const call = watched.get(callId)?.call;
        proceed();
        if (call !== undefined) calls.finish(call);
      }),
  },
  {
    name: 'keeps slots reserved for a paused client',
    breaks: /nothing starves/,
    install: () => {
      const restores = ['expire', 'remove'].map((name) => around(SlotGrants, name, () => undefined));
      return () => {
        for (const restore of restores) restore();
      };
    },
  },
  {
    name: 'ignores how long the calls of a client have waited',
    breaks: /order holds/,
    install: () =>
      around(SlotGrants, 'onRequest', (_grants, proceed, _client: unknown, request: SlotRequest) => {
        request.waitedMs = 0;
        proceed();
      }),
  },
  {
    name: 'serves the certificate that began to wait first',
    breaks: /shares hold/,
    install: () =>
      around(
        SlotDemands,
        'firstOf',
        (_demands, proceed, _pool: unknown, waiters: Map<unknown, { position: number }>) => {
          for (const [at, waiter] of [...waiters.values()].entries()) waiter.position = at;
          return proceed();
        },
      ),
  },
  {
    name: 'serves the newest call first',
    breaks: /order holds/,
    install: () => around(QueueEntry, 'precedes', (_entry, proceed) => !proceed()),
  },
  {
    name: 'queues a call again whose worker was lost',
    breaks: /nothing runs twice/,
    install: () =>
      around(CallLoop, 'onFailure', (loop: CallLoop, proceed, error: RpcError, worker: RemoteWorker) => {
        const isLost = error.reason === 'CONNECTION_LOST' || error.reason === 'CLOSED';
        loop.failedAt = isLost ? [worker] : loop.failedAt;
        if (isLost) loop.start();
        else proceed();
      }),
  },
];

export const SHORT_CALL_MUTANTS: readonly Mutant[] = [
  {
    name: 'trusts a client that a vacated slot is still free',
    breaks: /limits hold/,
    install: () =>
      around(UnaryCalls, 'onRequest', (_unary, proceed, ...request: Parameters<UnaryCalls['onRequest']>) => {
        const [_lane, flags, _callId, ...frame] = request;
        if (readCallHead(flags, ...frame).headers?.[SLOT_HEADER] !== ANY_SLOT) return proceed();
        // Only the first question, that of the admission, gets the wrong answer.
        const restore = replace(MethodCapacity.prototype, 'isFreeFor', () => {
          restore();
          return true;
        });
        proceed();
        return restore();
      }),
  },
];

export const TENANT_MUTANTS: readonly Mutant[] = [
  {
    name: 'serves a key until it has no more calls',
    breaks: /keys alternate/,
    install: () => around(Rotation, 'markServed', () => undefined),
  },
  {
    name: 'alternates between keys only within each client',
    breaks: /keys alternate/,
    install: () =>
      around(SlotGrants, 'onRequest', (grants, proceed, _client: unknown, request: SlotRequest) => {
        const { find } = grants as unknown as { find(method: string): ServedMethod };
        if (find(request.method).definition.concurrencyPerKey === undefined) request.keys = undefined;
        proceed();
      }),
  },
  {
    name: 'limits a key only in clients',
    breaks: /key limits hold/,
    install: () => around(MethodCapacity, 'allowsKey', () => true),
  },
  {
    name: 'limits a key only in workers',
    breaks: /key limits hold/,
    install: () => around(KeyShares, 'countRunning', () => undefined),
  },
];

/** Wraps a method of a class, also a private one. `proceed` calls the original with the same arguments. */
export function around<Self extends object>(
  { prototype }: { readonly prototype: Self },
  name: string,
  wrapper: (self: Self, proceed: () => unknown, ...values: never[]) => unknown,
): () => void {
  const original = Reflect.get(prototype, name) as (...values: never[]) => unknown;
  return replace(prototype, name, function wrapped(this: Self, ...values: never[]) {
    return wrapper(this, () => original.apply(this, values), ...values);
  });
}
