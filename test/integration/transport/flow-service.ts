import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
  unchecked,
  withRequest,
} from '../../../src/rpc/index.js';

export const KiB = 1024;
export const MiB = 1024 * KiB;

export interface Shape {
  readonly count: number;
  readonly bytes: number;
}

const BYTES = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value: unknown) => (value instanceof Uint8Array ? { value } : { issues: [{ message: 'not bytes' }] }),
  },
} as const;

export const Media = defineService('media', {
  /** With the header `fails`, it throws after its last chunk. */
  download: serverStream<Shape, Uint8Array>(),
  /** With the header `stops`, it returns after that many chunks. */
  echo: bidiStream<Uint8Array, Uint8Array>({ input: BYTES }),
  /** Sends chunks until its call ends, and reads no input. */
  flood: bidiStream<Uint8Array, Uint8Array>({ input: BYTES }),
  /** Returns the number of chunks. With the header `waits`, it waits for `proceed` after that many (0 or 1). */
  upload: clientStream<Uint8Array, number>(),
  uploadNamed: withRequest(clientStream<Uint8Array, number>(), unchecked<string>()),
  get: unary<number, Uint8Array>(),
  /** Like `get`, after `proceed`. */
  getLater: unary<number, Uint8Array>(),
  put: unary<Uint8Array, number>(),
});

export function mediaService() {
  const gate = Promise.withResolvers<void>();
  const state = { produced: 0, ended: 0, paused: 0, proceed: () => gate.resolve() };
  const service = implement(Media, {
    async *echo(input, { headers }) {
      let count = 0;
      for await (const chunk of input) {
        yield chunk;
        if (++count === Number(headers.stops)) return;
      }
    },
    async *flood() {
      try {
        yield* chunks({ count: 1e9, bytes: 64 * KiB });
      } finally {
        state.ended += 1;
      }
    },
    *download(shape, { headers }) {
      try {
        yield* chunks(shape, state);
        if (headers.fails !== undefined) throw new RpcError('DATA_LOSS', 'the rest is missing');
      } finally {
        state.ended += 1;
      }
    },
    async upload(input, { headers }) {
      const rest = headers.waits === '1' ? await pauseAfterFirst(input) : () => countChecked(input);
      if (headers.waits !== undefined) {
        state.paused += 1;
        await gate.promise;
      }
      return await rest();
    },
    uploadNamed: ({ messages }) => countChecked(messages),
    get: (bytes) => Buffer.alloc(bytes),
    getLater: (bytes) => gate.promise.then(() => Buffer.alloc(bytes)),
    put: ({ length }) => length,
  });
  return { service, state };
}

/** Each chunk is filled with its position. They share one buffer, so a chunk that is sent too late is wrong. */
export function* chunks({ count, bytes }: Shape, state = { produced: 0 }): Generator<Uint8Array> {
  const buffer = Buffer.alloc(bytes);
  for (let at = 0; at < count; at += 1) {
    state.produced += bytes;
    yield buffer.fill(at);
  }
}

/** Reads {@link chunks} from a position on, and returns the position of their end. */
export async function countChecked(input: AsyncIterable<Uint8Array>, from = 0): Promise<number> {
  let at = from;
  for await (const chunk of input) {
    const isIntact = chunk[0] === at % 256 && Buffer.compare(chunk.subarray(1), chunk.subarray(0, -1)) === 0;
    if (!isIntact) expect.fail(`chunk ${at} is damaged`);
    at += 1;
  }
  return at;
}

/** Reads the first chunk, and returns the function that reads the rest. */
export async function pauseAfterFirst(input: AsyncIterable<Uint8Array>): Promise<() => Promise<number>> {
  const iterator = input[Symbol.asyncIterator]();
  await iterator.next();
  return () => countChecked({ [Symbol.asyncIterator]: () => iterator }, 1);
}

export function times<T>(count: number, run: (at: number) => Promise<T>): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, at) => run(at)));
}
