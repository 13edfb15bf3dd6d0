import { Activation } from '../../../src/actors/activation.js';
import { DeadlockDetector } from '../../../src/actors/deadlocks.js';
import { Shard } from '../../../src/actors/shard.js';
import { ShardMembership } from '../../../src/actors/shard-membership.js';
import { ActorState } from '../../../src/actors/state/actor-state.js';
import { Metadata, MetadataLease } from '../../../src/metadata/index.js';
import { ServerCall } from '../../../src/rpc/server/connection-calls.js';
import type { Mutant } from '../whole/mutants.js';
import { Database } from './journal.js';
import { simulateLiveness } from './liveness.js';

interface ActorMutant extends Mutant {
  /** Those that can expose the mutation, in the order in which they are tried. */
  readonly seeds: readonly number[];
  /** Default: `simulateActors`, and a broken history. */
  readonly simulate?: (seed: number) => Promise<unknown>;
  readonly violation?: RegExp;
}

export const MUTANTS: readonly ActorMutant[] = [
  {
    name: 'save to the metadata without fencing',
    seeds: every(10, 9),
    install() {
      const { txn } = Metadata.prototype;
      return replace(Metadata.prototype, 'txn', {
        value(this: Metadata, ...[transaction, options]: Parameters<typeof txn>) {
          const isSave = transaction.do?.some((operation) => 'put' in operation && operation.put.includes('/state/'));
          return txn.call(this, isSave ? { do: transaction.do } : transaction, options);
        },
      });
    },
  },
  {
    name: 'save to a store that ignores tokens',
    seeds: every(2, 2),
    install: () => replace(Database.prototype, 'checksTokens', { value: () => false }),
  },
  {
    name: 'keep their token after a save with an unknown outcome',
    seeds: every(2, 2),
    install: () => replace(Shard.prototype, 'taint', { value: () => undefined }),
  },
  {
    name: 'answer after their lease may have ended',
    seeds: every(5, 1),
    install() {
      const restores = [
        replace(MetadataLease.prototype, 'isHeld', { get: () => true }),
        replace(MetadataLease.prototype, 'lose', { value: () => undefined }),
      ];
      return () => {
        for (const restore of restores) restore();
      };
    },
  },
  {
    name: 'keep the changes of a failed call',
    seeds: every(5, 5),
    install: () => replace(ActorState.prototype, 'begin', { value: () => undefined }),
  },
  {
    name: 'ignore the version of their state',
    seeds: every(5, 5),
    install: () => replace(Activation.prototype, 'migrate', { value: (state: unknown) => state }),
  },
  {
    name: 'stay at a worker that lacks their code',
    seeds: every(5, 5),
    violation: /waiting for the owner|newer code/,
    install: () => replace(ShardMembership.prototype, 'require', { value: () => false }),
  },
  {
    name: 'move without waiting for their streams',
    seeds: every(5, 5),
    violation: /was deactivated: it has moved/,
    install: () => replace(Shard.prototype, 'hold', { value: () => undefined }),
  },
  {
    name: 'hold a slot for each waiting call',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    violation: /alongside a backlog/,
    install: () => replace(ServerCall.prototype, 'setWaiting', { value: () => undefined }),
  },
  {
    name: 'stay in a deadlock',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    violation: /deadlocks ended/,
    install: () => replace(DeadlockDetector.prototype, 'arm', { value: () => undefined }),
  },
  {
    name: 'wait for their lost lease to expire',
    seeds: every(1, 1),
    simulate: simulateLiveness,
    violation: /after an outage/,
    install: () => replace(ShardMembership.prototype, 'staleRecords', { value: () => [] }),
  },
];

function every(step: number, first: number): number[] {
  return Array.from({ length: 40 }, (_, index) => first + index * step);
}

function replace(prototype: object, name: string, by: PropertyDescriptor): () => void {
  const original = Object.getOwnPropertyDescriptor(prototype, name);
  if (original === undefined) throw new Error(`there is no ${name} to replace`);
  Object.defineProperty(prototype, name, by);
  return () => void Object.defineProperty(prototype, name, original);
}
