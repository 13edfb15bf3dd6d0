import { bidiStream, clientStream, defineService, type Handlers, serverStream, unary } from '../../../src/rpc/index.js';
import { makeStreamMessage } from '../stream-message.js';

export const Echo = defineService('bench', {
  echo: unary<Uint8Array, Uint8Array>({ idempotent: true }),
  stream: serverStream<{ messageBytes: number }, Uint8Array>(),
  /** Returns the number of messages. */
  sink: clientStream<Uint8Array, number>(),
  /** Answers each message with a message whose size is in its first 4 bytes. */
  mixed: bidiStream<Buffer, Buffer>(),
});

export const echoHandlers: Handlers<typeof Echo.methods> = {
  echo: (payload) => payload,
  stream: function* ({ messageBytes }) {
    for (;;) yield makeStreamMessage(messageBytes);
  },
  mixed: async function* (messages) {
    for await (const message of messages) yield makeStreamMessage(message.readUInt32LE(0));
  },
  sink: async (messages) => {
    let count = 0;
    for await (const _message of messages) count += 1;
    return count;
  },
};
