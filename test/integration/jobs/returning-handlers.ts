import * as v from 'valibot';
import { bidiStream, defineService, implement, serverStream } from '../../../src/index.js';

export const Reports = defineService('reports', {
  build: serverStream<unknown, unknown>(),
  buildNow: serverStream<unknown, unknown>(),
  checked: serverStream({ input: v.any(), output: v.pipe(v.string(), v.trim()) }),
  total: bidiStream<number, number>(),
  counter: serverStream<void, number>(),
});

export const reports = implement(Reports, {
  async *build(result) {
    yield '50 %';
    return result;
  },
  *buildNow(result) {
    yield '50 %';
    return result;
  },
  async *checked(result) {
    yield '50 %';
    return result;
  },
  async *total(numbers) {
    let total = 0;
    for await (const number of numbers) {
      total += number;
      yield number;
    }
    return total;
  },
  counter() {
    let value = 0;
    return { [Symbol.iterator]: () => ({ next: () => ({ value: ++value, done: value > 2 }) }) };
  },
});
