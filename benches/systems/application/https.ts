import { once } from 'node:events';
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import { Agent, createServer, request as httpsRequest } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { chunksOf, countBytes } from './chunks.js';
import { HOST, KEEP_ALIVE_MS, type Stack } from './stack.js';

/** Streams as plain HTTP/1.1 bodies on one persistent connection. `content-length` avoids chunked encoding. */
export const stack: Stack = {
  async startWorker({ tls }) {
    const server = createServer({ requestCert: true, keepAliveTimeout: KEEP_ALIVE_MS, ...tls }, serve);
    await once(server.listen(0, HOST), 'listening');
    return (server.address() as AddressInfo).port;
  },

  async startClient({ tls, workerPorts }) {
    const target = { host: HOST, port: workerPorts[0], agent: new Agent({ keepAlive: true, ...tls }) };
    return {
      async upload(sizeBytes) {
        const request = httpsRequest({ method: 'POST', headers: { 'content-length': sizeBytes }, ...target });
        const [response] = await Promise.all([responseTo(request), pipeline(chunksOf(sizeBytes), request)]);
        return Number(await text(response));
      },
      async download(sizeBytes) {
        const request = httpsRequest({ path: `/${sizeBytes}`, ...target }).end();
        return countBytes(await responseTo(request));
      },
    };
  },
};

async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
  if (request.method === 'POST') {
    response.end(String(await countBytes(request)));
    return;
  }
  const sizeBytes = Number(request.url?.slice(1));
  response.setHeader('content-length', sizeBytes);
  await pipeline(chunksOf(sizeBytes), response);
}

async function responseTo(request: ClientRequest): Promise<IncomingMessage> {
  const [response] = await once(request, 'response');
  return response;
}
