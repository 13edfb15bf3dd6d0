import { PassThrough } from 'node:stream';
import { echoClient } from '../flotilla/client.js';
import type { MessageStream, TlsMaterial, TransferClient } from '../types.js';

/** Connects with one bidirectional stream for everything. The server answers its messages in order. */
export async function connect(port: number, tls: TlsMaterial): Promise<TransferClient> {
  const client = await echoClient(port, tls, 'streams');
  const requests = new PassThrough({ objectMode: true });
  const replies = client.mixed(requests, { timeoutMs: 0, priority: 'data' })[Symbol.asyncIterator]();
  let last: Promise<unknown> = Promise.resolve();
  const exchange = (request: Buffer): Promise<unknown> => {
    requests.write(request);
    last = last.then(() => replies.next());
    return last;
  };
  const transfer = (request: Buffer, onAnswer: () => void): MessageStream => {
    const stopping = new AbortController();
    const repeat = async (): Promise<void> => {
      for (; !stopping.signal.aborted; onAnswer()) await exchange(request);
    };
    const ended = Promise.all(Array.from({ length: IN_FLIGHT }, repeat)).then(() => undefined);
    return { ended, stop: () => stopping.abort() };
  };
  return {
    echo: ({ length }) => exchange(requestOf(length, length)),
    upload: (bytes, onMessage) => {
      const message = requestOf(bytes, SHORT_BYTES);
      return transfer(message, () => onMessage(message));
    },
    openStream: (bytes, onMessage) => {
      const message = Buffer.alloc(bytes);
      return transfer(requestOf(SHORT_BYTES, bytes), () => onMessage(message));
    },
  };
}

function requestOf(bytes: number, replyBytes: number): Buffer {
  const request = Buffer.alloc(bytes, 0x61);
  request.writeUInt32LE(replyBytes);
  return request;
}

/** The number of transfer messages in flight, as in the upload with node:http2. */
const IN_FLIGHT = 2;
const SHORT_BYTES = 8;
