import { Shard } from '../../../src/actors/shard.js';
import { Metadata, MetadataLease } from '../../../src/metadata/index.js';
import type { Mutant } from '../whole/mutants.js';
import { Database } from './journal.js';

/** `seeds` are those that can expose the mutation, in the order in which they are tried. */
export const MUTANTS: readonly (Mutant & { readonly seeds: readonly number[] })[] = [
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
