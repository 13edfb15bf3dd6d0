import { setTimeout as sleep } from 'node:timers/promises';
import { implement } from 'flotilla-rpc';
import { Model } from './definitions.js';

/** Answers each input with itself and the size of its batch. */
export const model = implement(Model, {
  embed: (inputs) =>
    sleep(
      300,
      inputs.map((input) => Float32Array.of(input, inputs.length)),
    ),
});
