import { siblingEntry } from '../flotilla/entries.js';
import { benchTransport } from '../flotilla/transport.js';
import { chunksOf, countBytes, countMessages } from './chunks.js';
import { getImage, type Image, putImage, type Receipt } from './images.js';
import { handleOrder, type Message, type Order } from './order.js';
import { HOST, type Member, RUNNERS, SLOTS, type Stack } from './stack.js';
import { tokenSource } from './token-source.js';
import { type Token, tokenOf, tokensOf } from './tokens.js';

/** Flotilla from its package, with default options except for the transport. */
export const stack: Stack = {
  async startHub({ id, tls, entry }) {
    const { Director } = await load(entry);
    const director = await Director.start({ id, listen: `${HOST}:0`, tls, transport: benchTransport() });
    return { port: director.address.port, pid: process.pid };
  },

  async startWorker(member) {
    const { id, tls, entry, hubPort } = member;
    const { Worker, implement, Orders, Files, Media } = await load(entry);
    const orders = implement(Orders, { echo: handleOrder, limited: handleOrder });
    const files = implement(Files, { upload: countBytes, download: chunksOf });
    const media = implement(Media, {
      put: putImage,
      get: getImage,
      tokens: (stream) => tokenSource.open(stream),
      replies: tokensOf,
      requests: countMessages,
      async *chat(tokens) {
        yield* tokens;
      },
    });
    // One worker serves all but the orders, so that a single round warms up every process that is measured.
    const services = id === 'worker-1' ? [orders, files, media] : [orders];
    await Worker.start({
      id,
      listen: `${HOST}:0`,
      join: [`${HOST}:${hubPort}`],
      tls,
      transport: benchTransport(),
      services: member.pools ? [...services, ...(await poolsOf(entry))] : services,
      interceptors: await interceptorsOf(member),
    });
    return undefined;
  },

  async startClient(member) {
    const { Orders, Files, Media, Threads, Processes } = await load(member.entry);
    const client = await connect(member);
    const orders = client.service(Orders);
    const files = client.service(Files);
    const media = client.service(Media);
    return {
      echo: (order) => orders.echo(order),
      echoes: {
        limited: orders.limited,
        threads: client.service(Threads).echo,
        processes: client.service(Processes).echo,
      },
      upload: (sizeBytes) => files.upload(chunksOf(sizeBytes)),
      download: (sizeBytes) => countBytes(files.download(sizeBytes)),
      images: { put: (image) => media.put(image), get: (name) => media.get(name) },
      async openTokens(stream, onToken) {
        for await (const token of media.tokens(stream)) onToken(token);
      },
      replies: (count) => countMessages(media.replies(count)),
      requests: (count) => media.requests(tokensOf(count)),
      pingPong: (count) => pingPong(media.chat, count),
    };
  },
};

export async function connect(member: Member) {
  const { tls, entry, hubPort } = member;
  const { ClusterClient } = await load(entry);
  const interceptors = await interceptorsOf(member);
  return ClusterClient.connect({ directors: [`${HOST}:${hubPort}`], tls, transport: benchTransport(), interceptors });
}

async function pingPong(chat: (tokens: AsyncIterable<Token>) => AsyncIterable<Token>, count: number): Promise<number> {
  let onEcho = (): void => {};
  async function* tokens(): AsyncGenerator<Token> {
    for (let index = 0; index < count; index++) {
      const echoed = new Promise<void>((resolve) => {
        onEcho = resolve;
      });
      yield tokenOf(index);
      await echoed;
    }
  }
  let echoes = 0;
  for await (const _ of chat(tokens())) {
    echoes++;
    onEcho();
  }
  return echoes;
}

async function poolsOf(entry: string) {
  const { inThreads, inProcesses, Threads, Processes } = await load(entry);
  // The runners inherit the environment.
  process.env.FLOTILLA_BENCH_ENTRY = entry;
  const module = new URL('./pool-handlers.js', import.meta.url);
  return [inThreads(Threads, module, { threads: RUNNERS }), inProcesses(Processes, module, { processes: RUNNERS })];
}

/** With `tracing`, every span is recorded, batched and then discarded. */
async function interceptorsOf({ tracing: isTraced, entry }: Member) {
  if (!isTraced) return [];
  const { BatchSpanProcessor, NodeTracerProvider } = await import('@opentelemetry/sdk-trace-node');
  const processor = new BatchSpanProcessor({ export: (_spans, done) => done({ code: 0 }), shutdown: async () => {} });
  new NodeTracerProvider({ spanProcessors: [processor] }).register();
  const { tracing }: typeof import('../../../src/tracing/index.js') = await import(siblingEntry(entry, 'tracing'));
  return [tracing()];
}

/** The exports of the package, and the services that are defined with it. */
export async function load(entry: string) {
  const flotilla: typeof import('../../../src/index.js') = await import(entry);
  const Orders = flotilla.defineService('bench', {
    // The one-call process calls this method too.
    echo: flotilla.unary<Order, Order>({ idempotent: true }),
    limited: flotilla.unary<Message, Message>({ concurrency: SLOTS }),
  });
  const Threads = flotilla.defineService('threads', { echo: flotilla.unary<Message, Message>() });
  const Processes = flotilla.defineService('processes', { echo: flotilla.unary<Message, Message>() });
  const Files = flotilla.defineService('files', {
    upload: flotilla.clientStream<Uint8Array, number>(),
    download: flotilla.serverStream<number, Uint8Array>(),
  });
  const Media = flotilla.defineService('media', {
    put: flotilla.unary<Image, Receipt>(),
    get: flotilla.unary<string, Image>(),
    tokens: flotilla.serverStream<number, Token>(),
    replies: flotilla.serverStream<number, Token>(),
    requests: flotilla.clientStream<Token, number>(),
    chat: flotilla.bidiStream<Token, Token>(),
  });
  return { Orders, Threads, Processes, Files, Media, ...flotilla };
}
