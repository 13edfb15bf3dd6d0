import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { createParser } from 'eventsource-parser';
import { Pool } from 'undici';
import { chunksOf } from './chunks.js';
import { echoThrough } from './fastify.js';
import { type Client, HOST, type Member } from './stack.js';

/** As long as a small JWT. */
export const AUTHORIZATION = `Bearer ${'x'.repeat(180)}`;

/** The HTTP client of every front. Behind the proxy, it uses the paths of the system `https`. */
export function startClient({ front, frontPort }: Member): Client {
  const pool = new Pool(`http://${HOST}:${frontPort}`);
  const authorization = AUTHORIZATION;
  const isProxy = front === 'proxy';
  return {
    echoes: { front: echoThrough(pool, '/bench/echo', { authorization }) },
    async upload(sizeBytes) {
      const { body } = await pool.request({
        method: 'POST',
        path: isProxy ? '/bytes' : '/files/upload',
        headers: { authorization, 'content-type': 'application/octet-stream', 'content-length': String(sizeBytes) },
        body: Readable.from(chunksOf(sizeBytes)),
      });
      return Number(await body.text());
    },
    async openTokens(stream, onToken) {
      const { body, statusCode } = await pool.request({
        headers: { authorization, 'content-type': 'application/json', accept: 'text/event-stream' },
        ...(isProxy
          ? { method: 'GET', path: `/tokens/${stream}` }
          : { method: 'POST', path: '/media/tokens', body: String(stream) }),
      });
      if (statusCode !== 200) throw new Error(await body.text());
      // The gateway ends a stream with a named event.
      const parser = createParser({ onEvent: ({ event, data }) => event === undefined && onToken(JSON.parse(data)) });
      await finished(body.on('data', (bytes: Buffer) => parser.feed(bytes.toString())));
    },
  };
}
