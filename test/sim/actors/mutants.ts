import { Activation } from '../../../src/actors/activation.js';
import { ActorHandle } from '../../../src/actors/actor-handle.js';
import { DeadlockDetector } from '../../../src/actors/deadlocks.js';
import { Shard } from '../../../src/actors/shard.js';
import { ShardMembership } from '../../../src/actors/shard-membership.js';
import { SuspendAwareClock } from '../../../src/base/time/suspend-aware-clock.js';
import { Histories } from '../../../src/metadata/client/history.js';
import { Metadata, MetadataLease } from '../../../src/metadata/index.js';
import { ServerCall } from '../../../src/rpc/server/server-call.js';
import { Membership } from '../../../src/shards/index.js';
import { type Mutant, replace, replaceGetter } from '../mutation.js';
import { Database } from './journal.js';
import { simulateLiveness } from './liveness.js';
import { simulateNewHistory } from './new-history.js';

interface ActorMutant extends Mutant {
  /** Those that can expose the mutation, in the order in which they are tried. */
  readonly seeds: readonly number[];
  /** Default: `simulateActors`. */
  readonly simulate?: (seed: number) => Promise<unknown>;
}

export const MUTANTS: readonly ActorMutant[] = [
  {
    name: 'save to the metadata without fencing',
    breaks: /is not linearizable/,
    seeds: every(10, 9),
    install() {
      const { txn } = Metadata.prototype;
      return replace(
        Metadata.prototype,
        'txn',
        function unfenced(this: Metadata, ...[transaction, options]: Parameters<typeof txn>) {
          const isSave = transaction.do?.some((operation) => 'put' in operation && operation.put.includes('/state/'));
          return txn.call(this, isSave ? { do: transaction.do } : transaction, options);
        },
      );
    },
  },
  {
    name: 'save to a store that ignores tokens',
    breaks: /is not linearizable/,
    seeds: every(2, 2),
    install: () => replace(Database.prototype, 'checksTokens', () => false),
  },
  {
    name: 'keep their token after a save with an unknown outcome',
    breaks: /is not linearizable/,
    seeds: every(2, 2),
    install: () => replace(Shard.prototype, 'taint', () => undefined),
  },
  {
    name: 'answer after their lease may have ended',
    breaks: /is not linearizable/,
    seeds: every(5, 1),
    install() {
      const restores = [
        replaceGetter(MetadataLease.prototype, 'isHeld', () => true),
        replace(MetadataLease.prototype, 'lose', () => undefined),
      ];
      return () => {
        for (const restore of restores) restore();
      };
    },
  },
  {
    name: 'do not count a suspend against their lease',
    breaks: /is not linearizable/,
    seeds: every(5, 1),
    install: () => replace(SuspendAwareClock.prototype, 'suspendedMs', () => 0),
  },
  {
    name: 'keep the changes of a failed call',
    breaks: /is not linearizable/,
    seeds: every(5, 5),
    install() {
      const { close } = ActorHandle;
      return replace(ActorHandle, 'close', (handle: ActorHandle) => close(handle, true));
    },
  },
  {
    name: 'ignore the version of their state',
    breaks: /is not linearizable/,
    seeds: every(5, 5),
    install: () => replace(Activation.prototype, 'migrate', (state: unknown) => state),
  },
  {
    name: 'stay at a worker that lacks their code',
    seeds: every(5, 5),
    breaks: /waiting for the owner|newer code/,
    install: () => replace(ShardMembership.prototype, 'require', () => false),
  },
  {
    name: 'move without waiting for their streams',
    seeds: every(5, 5),
    breaks: /was deactivated: it has moved/,
    install: () => replace(Shard.prototype, 'hold', () => undefined),
  },
  {
    name: 'hold a slot for each waiting call',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    breaks: /alongside a backlog/,
    install: () => replace(ServerCall.prototype, 'setWaiting', () => undefined),
  },
  {
    name: 'stay in a deadlock',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    breaks: /deadlocks ended/,
    install: () => replace(DeadlockDetector.prototype, 'arm', () => undefined),
  },
  {
    name: 'wait for their lost lease to expire',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    breaks: /after an outage/,
    install: () => replace(Membership.prototype, 'deleteStale', () => undefined),
  },
  {
    name: 'save their former state over a restored one',
    seeds: every(4, 1),
    simulate: simulateNewHistory,
    breaks: /has kept .* from the former history/,
    install: () => replace(Histories.prototype, 'startNew', () => undefined),
  },
  {
    name: 'answer reads from the former history',
    seeds: every(4, 3),
    simulate: simulateNewHistory,
    breaks: /is not linearizable/,
    install: () => replace(Histories.prototype, 'startNew', () => undefined),
  },
  {
    name: 'do not rejoin in a new history',
    seeds: every(4, 1),
    simulate: simulateNewHistory,
    breaks: /does not answer in the new history/,
    install() {
      const { run } = Membership.prototype;
      return replace(Membership.prototype, 'run', async function (this: Membership, onSettled: () => void) {
        await run.call(this, onSettled).catch(() => undefined);
        if (this.lease.lost.aborted) await new Promise(() => undefined);
      });
    },
  },
];

function every(step: number, first: number): number[] {
  return Array.from({ length: 40 }, (_, index) => first + index * step);
}
