import { defineService, implement, serverStream, unary } from '../../../src/index.js';
import { definePartitioned, implementPartitioned } from '../../../src/partitions/index.js';

export const Shelves = definePartitioned(
  'shelves',
  { number: unary<unknown, number>(), twice: serverStream<null, number>() },
  { count: 4 },
);

export const shelves = implementPartitioned(Shelves, {
  open: ({ number }) => number,
  leaseMs: '30s',
  handlers: {
    number: (number) => number,
    async *twice(number) {
      yield* [number, number];
    },
  },
});

export const Front = defineService('front', {
  one: unary<number, number>(),
  stream: unary<number, number[]>(),
  all: unary<unknown, unknown[]>(),
});

export const front = implement(Front, {
  one: (partition, { client }) => Shelves.at(client, { partition }).number(null),
  stream: (partition, { client }) => Array.fromAsync(Shelves.at(client, { partition }).twice(null)),
  all: async (_, { client }) =>
    (await Shelves.all(client).number(null)).map((result) => (result.ok ? result.value : result.error.message)),
});
