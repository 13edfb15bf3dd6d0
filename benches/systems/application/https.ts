import { once } from 'node:events';
import type { ClientRequest, IncomingMessage, ServerResponse } from 'node:http';
import { Agent, createServer, request as httpsRequest, type RequestOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { finished, pipeline } from 'node:stream/promises';
import { createSecureContext } from 'node:tls';
import { chunksOf, countBytes } from './chunks.js';
import { getImage, type ImageCalls, putImage } from './images.js';
import { type Client, HOST, KEEP_ALIVE_MS, type Stack } from './stack.js';
import { tokenSource } from './token-source.js';
import type { OpenTokens } from './tokens.js';

/**
 * Plain HTTP/1.1 on persistent connections, one for each concurrent request. Streams and images are raw bodies, whose
 * `content-length` avoids chunked encoding. Tokens are server-sent events (SSE).
 */
export const stack: Stack = {
  async startWorker({ tls }) {
    const server = createServer({ requestCert: true, keepAliveTimeout: KEEP_ALIVE_MS, ...tls }, serve);
    await once(server.listen(0, HOST), 'listening');
    return (server.address() as AddressInfo).port;
  },

  async startClient({ tls, workerPorts }) {
    // An agent that has the certificates as options concatenates them into a pool key for every request.
    const secureContext = createSecureContext(tls);
    const target = (): RequestOptions => ({
      host: HOST,
      port: workerPorts[0],
      agent: new Agent({ keepAlive: true, maxFreeSockets: Number.POSITIVE_INFINITY, secureContext }),
    });
    return { ...transfers(target()), images: imageCalls(target()), openTokens: tokenStreams(target()) };
  },
};

/** Handles `METHOD /FOLDER/ARGUMENT`. */
type Route = (argument: string, request: IncomingMessage, response: ServerResponse) => Promise<void>;

const ROUTES: Readonly<Record<string, Route>> = {
  async 'POST bytes'(_argument, request, response) {
    response.end(String(await countBytes(request)));
  },
  async 'GET bytes'(sizeBytes, _request, response) {
    response.setHeader('content-length', sizeBytes);
    await pipeline(chunksOf(Number(sizeBytes)), response);
  },
  async 'PUT images'(name, request, response) {
    response.end(JSON.stringify(await putImage({ name, data: await bodyOf(request) })));
  },
  async 'GET images'(requested, _request, response) {
    const { name, data } = await getImage(requested);
    response.writeHead(200, { 'content-length': data.length, 'image-name': name }).end(data);
  },
  async 'GET tokens'(stream, _request, response) {
    response.setHeader('content-type', 'text/event-stream');
    for await (const token of tokenSource.open(Number(stream))) response.write(`data: ${JSON.stringify(token)}\n\n`);
    response.end();
  },
};

function serve(request: IncomingMessage, response: ServerResponse): void {
  const [, folder, argument = ''] = (request.url ?? '').split('/');
  const route = ROUTES[`${request.method} ${folder}`];
  if (route === undefined) response.writeHead(404).end();
  else void route(argument, request, response);
}

function transfers(target: RequestOptions): Pick<Client, 'upload' | 'download'> {
  return {
    async upload(sizeBytes) {
      const headers = { 'content-length': sizeBytes };
      const request = httpsRequest({ method: 'POST', path: '/bytes', headers, ...target });
      const [response] = await Promise.all([responseTo(request), pipeline(chunksOf(sizeBytes), request)]);
      return Number(await text(response));
    },
    async download(sizeBytes) {
      const request = httpsRequest({ path: `/bytes/${sizeBytes}`, ...target }).end();
      return countBytes(await responseTo(request));
    },
  };
}

function imageCalls(target: RequestOptions): ImageCalls {
  return {
    async put({ name, data }) {
      const headers = { 'content-length': data.length };
      const request = httpsRequest({ method: 'PUT', path: `/images/${name}`, headers, ...target }).end(data);
      return JSON.parse(String(await bodyOf(await responseTo(request))));
    },
    async get(name) {
      const response = await responseTo(httpsRequest({ path: `/images/${name}`, ...target }).end());
      return { name: String(response.headers['image-name']), data: await bodyOf(response) };
    },
  };
}

function tokenStreams(target: RequestOptions): OpenTokens {
  return async (stream, onToken) => {
    const response = await responseTo(httpsRequest({ path: `/tokens/${stream}`, ...target }).end());
    let incomplete = '';
    response.setEncoding('utf8').on('data', (received: string) => {
      const events = (incomplete + received).split('\n\n');
      incomplete = events.pop() ?? '';
      for (const event of events) onToken(JSON.parse(event.slice('data: '.length)));
    });
    await finished(response);
  };
}

async function responseTo(request: ClientRequest): Promise<IncomingMessage> {
  const [response] = await once(request, 'response');
  return response;
}

/** The body as one buffer, as the other systems deliver it. `buffer` of `node:stream/consumers` would copy it twice. */
function bodyOf(message: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const parts: Buffer[] = [];
    message.on('data', (part: Buffer) => parts.push(part));
    message.on('end', () => resolve(Buffer.concat(parts)));
    message.on('error', reject);
  });
}
