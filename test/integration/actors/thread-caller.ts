import { defineActor } from '../../../src/actors/index.js';
import { defineService, implement, unary } from '../../../src/index.js';

export const Counter = defineActor('counter', { add: unary<number, number>() });
export const Caller = defineService('caller', { add: unary<string, number>() });
export const caller = implement(Caller, { add: (key, { client }) => Counter.at(client, key).add(1) });
