import type { ConnectionCalls } from './connection-calls.js';
import type { MethodTable } from './method-table.js';

/** The calls that closing a server would cut, as log fields. */
export interface UnfinishedCalls {
  readonly calls: number;
  /** The number of calls of the methods that have the most. */
  readonly methods: Readonly<Record<string, number>>;
}

/** Counts the running handlers, and the calls that wait for theirs or for their replies to be sent. */
export function unfinishedCalls(table: MethodTable, connections: Iterable<ConnectionCalls>): UnfinishedCalls {
  const counts = new Map(table.all.map(({ name, handlers }) => [name, handlers.running]));
  for (const connection of connections) {
    for (const method of connection.waitingMethods()) counts.set(method, (counts.get(method) ?? 0) + 1);
  }
  const ranked = [...counts].filter(([, count]) => count > 0).sort(([, first], [, second]) => second - first);
  return {
    calls: ranked.reduce((sum, [, count]) => sum + count, 0),
    methods: Object.fromEntries(ranked.slice(0, METHODS_MAX)),
  };
}

const METHODS_MAX = 10;
