/** A WebSocket session that continues while the workers are replaced. */
import { pipeline } from 'node:stream/promises';
import { createWebSocketStream, type WebSocket } from 'ws';
import { getClient } from './client.js';
import { Media } from './service.js';

// ANCHOR: session
export async function serveSession(socket: WebSocket): Promise<void> {
  const closed = new AbortController();
  socket.once('close', () => closed.abort());
  const stream = createWebSocketStream(socket, { readableObjectMode: true, decodeStrings: false });
  await pipeline(captions(stream[Symbol.asyncIterator](), closed.signal), stream);
}

async function* captions(phrases: AsyncIterator<string>, signal: AbortSignal) {
  const media = (await getClient()).service(Media);
  // These are promises, so a read that outlasts its call reaches the next call.
  const unanswered: Promise<IteratorResult<string>>[] = [];
  async function* input() {
    const resend = [...unanswered];
    for (;;) {
      let read = resend.shift();
      if (read === undefined) {
        read = phrases.next();
        unanswered.push(read);
      }
      const { done, value } = await read;
      if (done) return;
      yield value;
    }
  }
  while (!signal.aborted) {
    for await (const caption of media.captions(input(), { signal, waitForReady: true })) {
      void unanswered.shift();
      yield caption;
    }
  }
}
// ANCHOR_END: session
