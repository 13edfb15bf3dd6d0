/** Handlers that show what they receive and return, in a pool and outside one. */
import { inspect } from 'node:util';
import * as v from 'valibot';
import { LIMITS } from '../../../src/base/index.js';
import { bidiStream, defineService, implement, serverStream, unary } from '../../../src/index.js';

export const Messages = defineService('messages', {
  echo: unary<unknown, unknown>(),
  describe: unary<unknown, string>(),
  bufferBytes: unary<Buffer, number>(),
  output: unary<keyof typeof OUTPUTS, unknown>(),
  outputs: serverStream<keyof typeof OUTPUTS, unknown>(),
  text: unary<number, { text: string }>(),
  chat: bidiStream<unknown, unknown>(),
  link: unary({
    input: v.pipe(
      v.string(),
      v.transform((text) => ({ url: new URL(text) })),
    ),
  }),
  stripped: unary({ output: v.object({ id: v.number() }) }),
  counted: serverStream<{ from: number }, { n: number }>({ resume: (_, { n }) => ({ from: n + 1 }) }),
});

class Row {
  readonly id = 1;
  readonly tags = new Set(['a']);
}

class Secret {
  readonly #value = 1;

  get value(): number {
    return this.#value;
  }
}

export const OUTPUTS = {
  instances: () => [new Row(), new Row()],
  toJson: () => ({ url: new URL('https://a.example/'), own: { toJSON: () => 5 } }),
  withoutPrototype: () => Object.assign(Object.create(null), { a: 1 }),
  holes: () => new Array(2),
  sharedMemory: () => ({ bytes: Buffer.from(new SharedArrayBuffer(2)) }),
  privateFields: () => ({ secret: new Secret() }),
  function: () => ({ run: () => 1 }),
  invalidDate: () => [new Date(Number.NaN)],
  tooManyValues: () => new Array(LIMITS.messageElementsMax).fill(0),
};

export const messages = implement(Messages, {
  echo: (input) => input,
  describe: (input) => inspect(input, { depth: null, maxArrayLength: 20, maxStringLength: 100 }),
  bufferBytes: ({ buffer }) => buffer.byteLength,
  output: (name) => OUTPUTS[name](),
  async *outputs(name) {
    yield 'first';
    yield OUTPUTS[name]();
  },
  text: (length) => ({ text: 'x'.repeat(length) }),
  async *chat(inputs) {
    yield* inputs;
  },
  link: (input) => input,
  stripped: () => ({ id: 1, internal: true }),
  async *counted({ from }) {
    yield { n: from };
  },
});
