import { defineService, implement, unary } from '../../../src/index.js';

export const Threaded = defineService('threaded', { run: unary<void, void>() });
export const Forked = defineService('forked', { run: unary<void, void>() });

export const threaded = implement(Threaded, { run: () => fail('threaded.run') });
export const forked = implement(Forked, { run: () => fail('forked.run') });

export function fail(method: string): never {
  throw new Error(`${method} has no database`, { cause: new Error('postgres://ada:secret@db is down') });
}
