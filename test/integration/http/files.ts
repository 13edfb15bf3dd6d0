import { createHash } from 'node:crypto';
import { clientStream, defineService, implement, serverStream, unchecked, withRequest } from '../../../src/index.js';

export interface Received {
  readonly sha256: string;
  /** The length of each message. */
  readonly sizes: number[];
}

export const Files = defineService('files', {
  put: clientStream<Uint8Array | string, Received>(),
  putAs: withRequest(clientStream<Uint8Array, Received & { request: unknown }>(), unchecked<unknown>()),
  /** Sends a chunk of each size, which is filled with its index. */
  get: serverStream<number[], Uint8Array>(),
});

export const files = implement(Files, {
  put: receive,
  putAs: async ({ request, messages }) => ({ request, ...(await receive(messages)) }),
  get: (sizes) => sizes.map((size, index) => Buffer.alloc(size, index)),
});

export function sha256Of(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

async function receive(messages: AsyncIterable<Uint8Array | string>): Promise<Received> {
  const hash = createHash('sha256');
  const sizes: number[] = [];
  for await (const message of messages) {
    hash.update(message);
    sizes.push(message.length);
  }
  return { sha256: hash.digest('hex'), sizes };
}
