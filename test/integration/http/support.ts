import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  createGateway,
  type FetchHandler,
  type GatewayOptions,
  toNodeListener,
  userOf,
} from '../../../src/http/index.js';
import {
  bidiStream,
  type CallContext,
  Cluster,
  type ClusterClient,
  clientStream,
  defineService,
  implement,
  type RpcCode,
  RpcError,
  serverStream,
  silentLogger,
  unary,
} from '../../../src/index.js';

export const Web = defineService('test.web', {
  echo: unary<unknown, unknown>(),
  about: unary<unknown, { user?: string | undefined; headers: object; remainingMs?: number | undefined }>(),
  fail: unary<{ code?: RpcCode }, never>(),
  login: unary<{ fails?: boolean; padding?: string }, void>(),
  nested: unary<'about' | 'denied', unknown>(),
  hang: unary<unknown, never>(),
  count: serverStream<{ to: number; after?: 'hang' | 'fail' }, { n: number }>({ idempotent: true }),
  /** Sends one number, and is then interrupted, until it has sent 3. */
  steps: serverStream<number, number>({ idempotent: true, resume: (_, last) => last }),
  flood: serverStream<unknown, string>(),
  collect: clientStream<unknown, { items: unknown[] }>(),
  size: clientStream<Uint8Array, number>(),
  both: bidiStream<unknown, unknown>(),
});
export const Hidden = defineService('hidden', { secret: unary<unknown, string>() });

type Adapter = 'node:http' | 'Fetch';

/** Defines a suite once for each of the gateway's adapters. */
export function describeAdapters(title: string, define: (site: Site) => void): void {
  for (const adapter of ['node:http', 'Fetch'] as const)
    describe(`${title} (${adapter})`, () => define(new Site(adapter)));
}

/** Hides a gateway and its bodies from `toNodeListener`, which then uses only `Request`, `Response` and their streams. */
function throughFetch(gateway: FetchHandler): FetchHandler {
  return async (request) => {
    const response = await gateway(request);
    return new Response(response.body?.pipeThrough(new TransformStream()), response);
  };
}

/** A cluster of one worker, gateways in front of it, and what its handlers have seen. */
export class Site {
  cluster!: Cluster;
  client!: ClusterClient;
  /** The contexts of all calls that have reached a handler, and the number of messages that `flood` has produced. */
  readonly calls: CallContext[] = [];
  flooded = 0;
  /** The uploads that `collect` has read to their end. */
  completed = 0;
  readonly adapter: Adapter;
  private readonly servers: Server[] = [];

  constructor(adapter: Adapter = 'node:http') {
    this.adapter = adapter;
  }

  async start(): Promise<void> {
    const hidden = implement(Hidden, { secret: () => 'secret' });
    this.cluster = await Cluster.local({ workers: 1, services: [this.web(), hidden], logger: silentLogger });
    this.client = await this.cluster.client();
  }

  /** Serves a gateway, and returns its URL. */
  gateway(options: Partial<GatewayOptions> = {}, client = this.client): Promise<string> {
    const gateway = createGateway(client, { services: [Web], logger: silentLogger, ...options });
    return this.listen(toNodeListener(this.adapter === 'Fetch' ? throughFetch(gateway) : gateway));
  }

  async listen(listener: RequestListener): Promise<string> {
    // A busy machine must not make the server close a connection that the client is about to reuse.
    const server = createServer({ keepAliveTimeout: 0 }, listener).listen(0, '127.0.0.1');
    this.servers.push(server);
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  /** Breaks all HTTP connections. */
  disconnect(): void {
    for (const server of this.servers) server.closeAllConnections();
  }

  async close(): Promise<void> {
    for (const server of this.servers) server.close().closeAllConnections();
    await this.cluster.close();
  }

  private web() {
    const seen = (context: CallContext): CallContext => {
      this.calls.push(context);
      context.setHeader('x-public', 'yes');
      context.setHeader('x-private', 'no');
      return context;
    };
    const hang = async ({ signal }: CallContext): Promise<never> => {
      if (!signal.aborted) await once(signal, 'abort');
      throw signal.reason;
    };
    const site = this;
    return implement(Web, {
      echo: (input, context) => seen(context) && input,
      about: (_, context) => ({
        user: userOf(seen(context)),
        headers: context.headers,
        remainingMs: context.remainingMs(),
      }),
      fail: ({ code }, context) => {
        context.setHeader('set-cookie', 'a=1');
        context.setHeader('cache-control', 'public');
        if (code === undefined) throw new Error('the password is hunter2');
        throw new RpcError(code, 'as requested', { details: { id: 7n }, retryAfterMs: 1_500 });
      },
      login({ fails }, context) {
        for (const cookie of ['a=1; HttpOnly', 'b=2', 'c=3']) context.setHeader('Set-Cookie', cookie);
        if (fails === true) throw new RpcError('UNAUTHENTICATED', 'the session has expired');
      },
      nested: (what, { client }) =>
        what === 'about' ? client.service(Web).about({}) : client.service(Hidden).secret({}),
      hang: (_, context) => hang(seen(context)),
      async *count({ to, after }, context) {
        seen(context);
        for (let n = 1; n <= to; n++) yield { n };
        if (after === 'fail') throw new RpcError('ABORTED', 'as requested');
        if (after === 'hang') await hang(context);
      },
      *steps(after) {
        yield after + 1;
        if (after < 2) throw new RpcError('UNAVAILABLE', 'as requested');
      },
      *flood(_, context) {
        for (seen(context); ; site.flooded++) yield 'x'.repeat(65_536);
      },
      async collect(inputs, context) {
        seen(context);
        const items: unknown[] = [];
        for await (const item of inputs) items.push(item);
        site.completed += 1;
        return { items };
      },
      async size(chunks, context) {
        if (seen(context).headers['x-stall'] !== undefined) await hang(context);
        let bytes = 0;
        for await (const chunk of chunks) bytes += chunk.length;
        return bytes;
      },
      both: (inputs) => inputs,
    });
  }
}

export function post(url: string, body: RequestInit['body'] = '{}', headers: object = {}): Promise<Response> {
  const init = { method: 'POST', body, duplex: 'half' } as const;
  return fetch(url, { ...init, headers: { 'content-type': 'application/json', ...headers } });
}

export async function all<T>(messages: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const message of messages) list.push(message);
  return list;
}

export function failure(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    (value) => Promise.reject(new Error(`the call succeeded with ${JSON.stringify(value)}`)),
    (error: unknown) => error,
  );
}
