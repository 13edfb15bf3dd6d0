/** Entry point of each process of the `gateway` suite. Its role depends on the first request. */
import { once } from 'node:events';
import { createServer, get, type RequestListener, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createParser } from 'eventsource-parser';
import { forEachConcurrently } from '../../../src/base/index.js';
import { createGateway, SERVER_OPTIONS, toNodeListener } from '../../../src/http/index.js';
import {
  ClusterClient,
  Director,
  defineService,
  formatAddress,
  implement,
  serverStream,
  unary,
  Worker,
} from '../../../src/index.js';
import { cpuUs, serveRequests } from '../../harness/child.js';
import type { Member } from '../actors/node-process.js';
import { benchTransport, useTransportOf } from '../flotilla/transport.js';

const Feed = defineService('feed', {
  publish: unary<string, void>(),
  follow: serverStream<number, number>({ idempotent: true, resume: (_, last) => last }),
});

function implementFeed() {
  let latest = 1;
  let changed = Promise.withResolvers<void>();
  return implement(Feed, {
    publish() {
      latest += 1;
      changed.resolve();
      changed = Promise.withResolvers();
    },
    async *follow(after) {
      for (let next = after + 1; ; next++) {
        if (next > latest) await changed.promise;
        yield next;
      }
    },
  });
}

/** The same feed in one process, with nothing but `node:http`. */
function bareFeed(): RequestListener {
  const responses: ServerResponse[] = [];
  let latest = 1;
  const send = (response: ServerResponse): boolean => response.write(`data: ${latest}\nid: ${latest}\n\n`);
  return (request, response) => {
    if (request.method === 'GET') {
      responses.push(response.setHeader('content-type', 'text/event-stream'));
      send(response);
      return;
    }
    request.resume().once('end', () => {
      latest += 1;
      responses.forEach(send);
      response.end();
    });
  };
}

async function listen(listener: RequestListener): Promise<string> {
  const server = createServer(SERVER_OPTIONS, listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

let subscribers = 0;
let onEvent = (): void => undefined;

/** Resolves at the first event. A gap, a repeat or an interruption ends the process. */
function subscribe(url: string): Promise<void> {
  return new Promise((resolve) => {
    let expected = 1;
    const parser = createParser({
      onEvent({ data }) {
        if (data !== String(expected++)) throw new Error(`unexpected event ${data}`);
        resolve();
        onEvent();
      },
    });
    get(`${url}/feed/follow?message=0`, { headers: { accept: 'text/event-stream' } }, (response) =>
      response.setEncoding('utf8').on('data', (text: string) => parser.feed(text)),
    );
  });
}

serveRequests({
  useTransportOf,
  startDirector: async ({ id, tls }: Member) => {
    const director = await Director.start({ id, listen: '127.0.0.1:0', tls, transport: benchTransport() });
    return formatAddress(director.address);
  },
  startWorker: async ({ id, tls, director }: Member) => {
    const services = [implementFeed()];
    await Worker.start({ id, listen: '127.0.0.1:0', join: [director], tls, transport: benchTransport(), services });
  },
  startGateway: async ({ tls, director }: Member) => {
    const client = await ClusterClient.connect({ directors: [director], tls, transport: benchTransport() });
    return await listen(toNodeListener(createGateway(client, { services: [Feed] })));
  },
  startBare: () => listen(bareFeed()),
  subscribe: async ({ url, count }: { url: string; count: number }) => {
    subscribers += count;
    await forEachConcurrently(Array<string>(count).fill(url), 256, subscribe);
  },
  /** Publishes with a call that is large enough to need a stream, and resolves when all subscribers have the event. */
  publish: async (url: string) => {
    const { promise, resolve } = Promise.withResolvers<void>();
    let missing = subscribers;
    onEvent = () => --missing === 0 && resolve();
    const body = JSON.stringify('x'.repeat(100_000));
    const response = await fetch(`${url}/feed/publish`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    });
    if (!response.ok) throw new Error(await response.text());
    await promise;
  },
  cpuUs,
  rssBytes: () => process.memoryUsage.rss(),
});
